using System.CommandLine;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.StateMachine.Operations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Command = System.CommandLine.Command;

namespace Patroni.Raft.Cli.Verbs;

/// <summary><c>dr status</c>: both sites, how far apart they are, and what a promotion now would lose. Also <c>dr rebuild</c>.</summary>
internal static class SiteVerbs
{
    public static void AddTo(RootCommand root, ClientOptionSet client, Terminal terminal)
    {
        var name = ClusterVerb.ClusterName();
        var status = new Command("status",
            "Show the replication lag of a standby cluster, and the data that a promotion would lose") { name };
        status.SetAction(async (parsed, stop) =>
        {
            var (cluster, view) = await ClusterVerb.OpenAsync(client, parsed, parsed.GetValue(name), stop);
            using var opened = cluster;
            if (view.Leader is not { } leader) throw new CliException($"Cluster {view.Scope} has no leader. Run 'explain' for the reason.");
            var (site, denial) = await SiteStatus.AskAsync(cluster, leader, stop);
            if (site is null)
                throw new CliException(denial ?? $"The leader {ClusterView.Name(leader)} did not report its status. Check its agent log.");
            var divergence = ClusterView.Problems(leader).FirstOrDefault(static problem => problem.Code == ProblemCodes.RemoteDiverged)?.Message;
            foreach (var line in Lines(view.Scope, site, divergence)) terminal.Output.WriteLine(line);
            return 0;
        });
        root.Subcommands.Add(new Command("dr", "Inspect or rebuild a standby cluster for disaster recovery") { status, Rebuild(client, terminal) });
    }

    private static Command Rebuild(ClientOptionSet client, Terminal terminal)
    {
        var (name, force, check) = (ClusterVerb.ClusterName(), ClusterVerb.Force(), OperationDisplay.Check());
        var command = new Command("rebuild", "Delete the data of a standby cluster, and clone it again from the remote primary") { name, force, check };
        command.SetAction(async (parsed, stop) =>
        {
            var (cluster, view) = await ClusterVerb.OpenAsync(client, parsed, parsed.GetValue(name), stop);
            using var opened = cluster;
            return await OperationDisplay.StartAsync(cluster, view, RebuildParameters.Kind, new(), OperationParameters.Default.RebuildParameters,
                new(parsed.GetValue(check), parsed.GetValue(force), $"delete the data of every member of {view.Scope}", "rebuild"), terminal, stop)
                is { } operation ? await OperationDisplay.WaitAsync(new(cluster), operation, terminal, stop) : 0;
        });
        return command;
    }

    private static IEnumerable<string> Lines(string scope, SiteStatus site, string? divergence)
    {
        var here = $"This cluster:   {site.Name}, timeline {site.Timeline}, WAL up to {site.Position}"
            + (site.Replayed.IsValid && site.Replayed < site.Position ? $", replayed up to {site.Replayed}" : "");
        if (site.Follows != "remote")
        {
            yield return site.Follows == "demoting"
                ? $"{scope} is being demoted to a standby cluster, and still has its own primary."
                : $"{scope} is not a standby cluster. It has its own primary.";
            yield return here;
            yield break;
        }

        yield return $"{scope} is a standby cluster.";
        yield return here;
        if (site.Token is { } token) yield return $"Demoted with token {token}";
        switch (site.Remote)
        {
            case { Address.Length: > 0 } remote when remote.SystemIdentifier != site.SystemIdentifier:
                yield return $"Remote cluster: {remote.Address} has a different system identifier "
                    + $"({remote.SystemIdentifier}), so replication is impossible. Check standby_cluster.host.";
                break;
            case { Address.Length: > 0 } remote:
                var behind = Lsn.Lag(site.Position, remote.Position);
                yield return $"Remote cluster: {remote.Address}, {(remote.IsWritable ? "primary" : "standby")}, "
                    + $"timeline {remote.Timeline}, WAL up to {remote.Position}";
                if (divergence is not null)
                {
                    yield return "The clusters have diverged. A promotion now would lose every commit that the remote cluster has made since.";
                    yield return $"{site.Name}: {divergence}.";
                    break;
                }

                yield return remote.IsWritable
                    ? $"A promotion now would lose {behind} bytes of WAL and all later writes on the remote primary. "
                        + "To avoid data loss, run demote-cluster there first, then promote-cluster --token here."
                    : remote.Refusal.Length > 0
                    ? "A remote server may still accept writes. "
                        + $"Its status query failed ({remote.Refusal}). A promotion now would lose its unreplicated and "
                        + "future writes."
                    : $"A promotion now would lose {(behind == 0 ? "none" : $"{behind} bytes")} of the remote cluster's WAL.";
                if (!remote.IsWritable && site.Token is { } own && DemotionToken.Parse(own) is { } end)
                {
                    yield return end.IsExceededBy(new((uint)remote.Timeline), remote.Position)
                        ? $"The remote cluster has diverged: it has WAL on timeline {remote.Timeline} that this cluster "
                            + "never wrote. Promote the cluster that has the data to keep, then run 'dr rebuild' on the other cluster."
                        : remote.Timeline >= end.Timeline.Value && remote.Position > end.ShutdownLsn
                        ? "The remote cluster has all commits that this cluster acknowledged."
                        : "The remote cluster does not yet have all commits that this cluster acknowledged. "
                            + "Promote the remote cluster with --token, which waits for the missing WAL.";
                }
                break;
            default:
                yield return $"Remote cluster: unreachable ({site.Remote?.Problem})";
                yield return "A promotion now would lose any commits that were not replicated to this cluster. "
                    + "The amount is unknown.";
                break;
        }
    }
}
