using System.Diagnostics;
using System.Runtime.InteropServices;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Verbs;

/// <summary>
/// <c>demote-cluster</c> and <c>promote-cluster</c> for agents below feature level 7, which have no operations. A disaster
/// can happen in the middle of an upgrade, so the commands then change the configuration directly.
/// </summary>
internal static class LegacyRoleChange
{
    public static async Task RunAsync(ClusterClient cluster, ClusterView view, RoleChange wish, bool appliesLate, Terminal terminal,
        CancellationToken cancellation)
    {
        if (!wish.IsDemotion) await SitePromotion.PrepareAsync(cluster, wish.Token, wish.Force, appliesLate, wish.Patience, terminal, cancellation);
        // A demotion that is left behind would stop the primary later, when the archive has caught up or the pause is over.
        using var interrupts = new Interrupts(wish.IsDemotion ? [PosixSignal.SIGINT, PosixSignal.SIGTERM, PosixSignal.SIGHUP] : []);
        var body = wish.Demotion?.Patch() ?? SettingMap.Empty.With("standby_cluster", new SettingNull());
        var answer = await cluster.Api.ChangeAsync(ClusterView.Api(view.Leader!), HttpMethod.Patch, "/config", body, cancellation);
        if (answer.Status != 200)
        {
            throw new CliException($"Failed to {wish.Verb}e {view.Scope} cluster: /config PATCH status code={answer.Status}, ({answer.Body.Trim()})");
        }

        var start = Stopwatch.GetTimestamp();
        while (!await wish.ShowProgressAsync(cluster, view.Leader!.Name, terminal, cancellation))
        {
            if (interrupts.Received.IsCompleted || Stopwatch.GetElapsedTime(start) > wish.Patience)
            {
                var waited = interrupts.Received.IsCompleted ? Stopwatch.GetElapsedTime(start) : wish.Patience;
                throw await GiveUpAsync(cluster, view.Scope, wish, waited, cancellation);
            }

            await Task.WhenAny(interrupts.Received, Task.Delay(TimeSpan.FromSeconds(1), cancellation));
            cancellation.ThrowIfCancellationRequested();
        }
    }

    private static async Task<CliException> GiveUpAsync(ClusterClient cluster, string scope, RoleChange wish, TimeSpan waited, CancellationToken cancellation)
    {
        try
        {
            return await TakeBackAsync(cluster, scope, wish, waited, cancellation);
        }
        catch (CliException silence)
        {
            // The nodes go on with what was asked of them, also when nobody here hears of it any more.
            return new($"{silence.Message}\nCluster {scope} may still be {wish.Verb}ed. Run 'dr status' when its nodes are reachable."
                + (wish.IsDemotion ? " To undo the demotion, run 'promote-cluster'." : ""));
        }
    }

    /// <summary>
    /// A demotion that has not come to the stop of the primary is taken back; from there on, and of a promotion, there is nothing to take back.
    /// </summary>
    private static async Task<CliException> TakeBackAsync(ClusterClient cluster, string scope, RoleChange wish, TimeSpan waited, CancellationToken cancellation)
    {
        var (_, version) = await cluster.VersionedConfigAsync(cancellation);
        var view = await cluster.ReadAsync(cancellation);
        var after = $"after {waited.TotalSeconds:0.###} seconds";
        if (wish.IsDemotion && (await SiteStatus.OfAsync(cluster, view.Leader, cancellation))?.Follows == "demoting")
        {
            // Only what was seen: when the primary has stopped in this very moment the configuration has another version.
            var back = await cluster.Api.ChangeAsync(ClusterView.Api(view.Leader!), HttpMethod.Patch, "/config",
                SettingMap.Empty.With("standby_cluster", new SettingNull()), cancellation, version);
            return new($"Cluster {scope} has not stopped its primary {after}. " + (back.Status == 200
                ? "The demotion was cancelled and the configuration was reverted. Check the leader's agent log."
                : $"The demotion could not be cancelled (HTTP {back.Status}) and may still happen. Run 'dr status'."));
        }

        return new($"The configuration of cluster {scope} was changed, but the leader is not a {wish.TargetRole} {after}. "
            + (wish.IsDemotion ? "To undo the demotion, run 'promote-cluster'." : "Check 'list' and the leader's agent log."));
    }
}
