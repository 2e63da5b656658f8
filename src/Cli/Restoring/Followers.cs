using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Restoring;

/// <summary>
/// The other members after the cluster went back: each has more than its primary. Their agents rewind them; who cannot be rewound is copied anew.
/// </summary>
internal static class Followers
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(500);

    /// <summary>Returns when all members that report follow the new timeline.</summary>
    /// <exception cref="CliException">Another node leads, with the former data.</exception>
    public static async Task SeeThemFollowAsync(ClusterClient cluster, string primary, uint timeline, Terminal terminal, CancellationToken cancellation)
    {
        var copied = new HashSet<string>(StringComparer.Ordinal);
        var told = "";
        while (true)
        {
            var view = await cluster.ReadAsync(cancellation);
            if (view.Leader is { } leader && ClusterView.Name(leader) != primary)
            {
                throw new CliException($"{ClusterView.Name(leader)} was elected leader during the restore and has the "
                    + "previous data, not the restored data. Check 'list'.");
            }

            var waiting = view.Members.Where(member => !IsOn(member, timeline, ClusterView.Name(member) == primary)).ToList();
            if (waiting.Count == 0 && view.Leader is not null)
            {
                foreach (var absent in view.All.Where(static member => ClusterView.AbsentSince(member) is not null).Select(ClusterView.Name))
                {
                    terminal.Output.WriteLine(
                        $"{absent} is not reporting and will be rewound when it returns. "
                            + "If 'list' then shows that the rewind failed, run: "
                            + $"patroni-raft reinit {view.Scope} {absent} --from-leader");
                }

                return;
            }

            var names = string.Join(", ", waiting.Select(ClusterView.Name));
            if (names != told)
            {
                terminal.Output.WriteLine($"Waiting for {names} ...");
                told = names;
            }

            foreach (var member in waiting.Where(member => ClusterView.Name(member) != primary && !copied.Contains(ClusterView.Name(member))))
            {
                if (ClusterView.Api(member) is { } api && await IsStuckAsync(cluster, api, cancellation))
                {
                    static SettingScalar Yes() => new("true", SettingScalarKind.Boolean);
                    var answer = await cluster.Api.ChangeOnlyAsync(api, HttpMethod.Post, "/reinitialize",
                        SettingMap.Empty.With("force", Yes()).With("from_leader", Yes()), cancellation);
                    if (answer.IsSuccess && copied.Add(ClusterView.Name(member)))
                    {
                        terminal.Output.WriteLine($"{ClusterView.Name(member)} cannot be rewound and is being re-cloned.");
                    }
                }
            }

            await Task.Delay(Pause, cancellation);
        }
    }

    private static bool IsOn(ClusterMember member, uint timeline, bool isPrimary) =>
        member.Timeline == timeline
        && (isPrimary ? member.State == "running" : member.State is "streaming" or "in archive recovery");

    /// <summary>Whether its agent leaves it to people.</summary>
    private static async Task<bool> IsStuckAsync(ClusterClient cluster, Uri api, CancellationToken cancellation) =>
        (await cluster.Api.TryGetAsync(api, "/patroni", cancellation))?.Json is SettingMap status
        && SettingReader.Text(status.Section("raft")["rule"]) is "rejoin.rewind-failed" or "rejoin.diverged";
}
