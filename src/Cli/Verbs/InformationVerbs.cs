using System.CommandLine;
using System.Globalization;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Output;
using Patroni.Raft.Cli.Parsing;
using Patroni.Raft.StateMachine.Configuration;
using Command = System.CommandLine.Command;

namespace Patroni.Raft.Cli.Verbs;

/// <summary><c>history</c> and <c>version</c>, and the registration of <c>dsn</c>.</summary>
internal static class InformationVerbs
{
    public static void AddTo(RootCommand root, ClientOptionSet client, Terminal terminal)
    {
        root.Subcommands.Add(History(client, terminal));
        root.Subcommands.Add(VersionOf(client, terminal));
        root.Subcommands.Add(new DsnVerb(client, terminal).Create());
    }

    /// <summary>15.18 for 150018, 9.6.2 for 90602.</summary>
    internal static string PostgresVersion(long number) => number < 100_000
        ? string.Create(CultureInfo.InvariantCulture, $"{number / 10_000}.{number / 100 % 100}.{number % 100}")
        : string.Create(CultureInfo.InvariantCulture, $"{number / 10_000}.{number % 10_000}");

    private static Command History(ClientOptionSet client, Terminal terminal)
    {
        var name = ClusterVerb.ClusterName();
        var format = ListVerbs.FormatOption();
        var command = new Command("history", "Show the history of failovers/switchovers") { name, ClusterVerb.Group(), format };
        command.SetAction(async (parsed, stop) =>
        {
            var (cluster, _) = await ClusterVerb.OpenAsync(client, parsed, parsed.GetValue(name), stop);
            using var opened = cluster;
            var history = (await cluster.Api.GetAsync("/history", stop)).Require<IReadOnlyList<HistoryRow>>();
            terminal.Output.Write(HistoryTable.Render(history, parsed.GetValue(format)!));
            return 0;
        });
        return command;
    }

    private static Command VersionOf(ClientOptionSet client, Terminal terminal)
    {
        var name = ClusterVerb.ClusterName();
        var members = ClusterVerb.MemberNames();
        var command = new Command("version", "Output version of patronictl command or a running Patroni instance") { name, members, ClusterVerb.Group() };
        command.SetAction(async (parsed, stop) =>
        {
            terminal.Output.WriteLine("patronictl version " + ProgramVersion.Current);
            if (parsed.GetValue(name) is not { } wantedCluster)
            {
                return 0; // Only a cluster that is named is asked, as in patronictl.
            }

            terminal.Output.WriteLine();
            var (cluster, view) = await ClusterVerb.OpenAsync(client, parsed, wantedCluster, stop);
            using var opened = cluster;
            var wanted = parsed.GetValue(members) ?? [];
            var asked = view.Members.Where(m => ClusterView.Api(m) is not null && (wanted.Length == 0 || wanted.Contains(m.Name))).ToList();
            var replies = await Task.WhenAll(asked.Select(m => cluster.AskStatusAsync(m, stop)));
            foreach (var (member, reply) in asked.Zip(replies))
            {
                var status = reply.As<StatusResponse>();
                // Scripts read the line in patronictl's format.
                var agent = terminal.IsInteractive && status?.Raft?.Version is { Length: > 0 } own ? $" (patroni-raft {own})" : "";
                terminal.Output.WriteLine($"{member.Name}: {Versions(status, reply.Denial)}{agent}");
            }

            return 0;
        });
        return command;
    }

    private static string Versions(StatusResponse? status, string? denial)
    {
        var postgres = status?.ServerVersion is { } number and > 0 ? " PostgreSQL " + PostgresVersion(number) : "";
        return status is null ? $"failed to get version: {denial ?? "no response"}" : $"Patroni {status.Patroni?.Version}{postgres}";
    }
}
