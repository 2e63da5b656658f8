using System.CommandLine;
using Patroni.Raft.Agent.Setup;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Parsing;
using Patroni.Raft.Cli.Setup;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Doctor;

/// <summary><c>doctor</c>: the checks of <c>join</c> and the production checklist, on a live cluster.</summary>
internal static class DoctorVerb
{
    public static void AddTo(RootCommand root, ClientOptionSet client, Terminal terminal)
    {
        var format = new Option<string?>("--format", "-f") { Description = "Output format" }.OneOf("pretty", "json");
        var bundle = new Option<string?>("--bundle")
        {
            Description = "Also write an archive for a bug report, without secrets (default: patroni-raft-bundle-TIME.tar.gz)",
            HelpName = "FILE",
            Arity = ArgumentArity.ZeroOrOne,
        };
        Argument<string?> name = Verbs.ClusterVerb.ClusterName();
        var command = new Command("doctor", "Check all nodes, their connections and the production checklist") { name, format, bundle };
        root.Subcommands.Add(command);
        command.SetAction(async (parsed, stop) =>
        {
            using SignedClient cluster = client.OpenSigned(parsed);
            // The configuration knows the name even while the cluster is down.
            if (parsed.GetValue(name) != cluster.Found.Scope) await Verbs.ClusterVerb.CheckNameAsync(client, parsed, parsed.GetValue(name), stop);
            using SupportBundle? archive = parsed.GetResult(bundle) is null ? null : new(parsed.GetValue(bundle));
            Diagnosis diagnosis = await Diagnosis.TakeAsync(cluster, stop);
            int Count(string status) =>
                diagnosis.Findings.Where(finding => finding.ShownStatus() == status).DistinctBy(static finding => finding with { Node = null }).Count();

            if (parsed.GetValue(format) == "json") terminal.Output.WriteLine(SettingJson.Write(ApiJson.ToTree(diagnosis.Findings)));
            else
            {
                foreach (string line in MemberChecks.Lines(diagnosis.Findings)) terminal.Output.WriteLine(line);
                terminal.Output.WriteLine($"{Count(Finding.Ok)} ok, {Count(Finding.Warning)} with a warning, {Count(Finding.Failed)} failed");
            }
            if (archive is not null)
            {
                await archive.WriteAsync(cluster, diagnosis, () => client.Node(parsed, null), stop);
                terminal.Error.WriteLine($"Wrote {archive.Path}. It contains host names, addresses and role names. Read it before you publish it.");
            }
            return Count(Finding.Failed) == 0 ? 0 : 1;
        });
    }
}
