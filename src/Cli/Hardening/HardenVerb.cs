using System.CommandLine;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Setup;
using Patroni.Raft.Cli.Verbs;

namespace Patroni.Raft.Cli.Hardening;

/// <summary>The options of <c>harden</c>.</summary>
internal static class HardenVerb
{
    public static void AddTo(RootCommand root, ClientOptionSet client, Terminal terminal)
    {
        Argument<string?> name = ClusterVerb.ClusterName();
        Option<bool> check = new("--check") { Description = "Only list the differences, and what clients will notice" };
        Option<bool> force = new("--force") { Description = "Agree to the replication, the timings and required TLS" };
        Option<bool> rejectPlain = new("--reject-plain") { Description = "Require TLS even if clients are connected without it" };
        var command = new Command("harden", "Bring a running cluster to the profile of init") { name, check, force, rejectPlain };
        root.Subcommands.Add(command);
        command.SetAction(async (parsed, stop) =>
        {
            if (parsed.GetValue(check)) SetupOptions.Refuse(parsed, "with --check", force, rejectPlain);
            await ClusterVerb.CheckNameAsync(client, parsed, parsed.GetValue(name), stop);
            using var hardening = new ClusterHardening(client, parsed, parsed.GetValue(rejectPlain), terminal);
            return await (parsed.GetValue(check) ? hardening.CheckAsync(stop) : hardening.RunAsync(parsed.GetValue(force), stop));
        });
    }
}
