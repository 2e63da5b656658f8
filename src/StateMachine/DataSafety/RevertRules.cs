using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.DataSafety;

/// <summary>Detects data that went back in time, by comparing the WAL on disk with the positions that the Raft log remembers.</summary>
public static class RevertRules
{
    /// <summary>The position that this member is known to have had and no longer has, or null.</summary>
    /// <param name="world">The node's view.</param>
    public static WalPosition? Missing(NodeObservation world)
    {
        ClusterState state = world.State;
        if (world.MayMixData || DivergedDataRules.Reason(world) is not null) return null;
        if (HandRestoreRules.Find(world) is { } restore) return restore.Reached;
        // A standby cluster fetches missing WAL from its remote primary again. The check applies when the cluster is promoted.
        if (!world.StateIsCurrent || state.IsStandbyCluster || world.Data is not PresentData { WalEnd: { } end } data
            || data.SystemIdentifier != state.SystemIdentifier) return null;
        if (state.Members.GetValueOrDefault(world.Self)?.HighWater is not { } own) return null;
        if (own.IsMissedBy(end)) return own.Position;
        // A primary sends only flushed WAL, so it had everything that a standby received on its timeline. A running primary is not judged by this, because a
        // standby's report can be newer than the last look at the primary.
        if (state.Leadership is Elected || state.LatestPromotion is not { } latest || latest.Node != world.Self
            || !(data.IsStandby || world.Server is ServerStopped)) return null;
        // The same holds during a start: the server may be sending new WAL while the last look still shows it stopped.
        if (world.IsBusy && !data.IsStandby && state.Leader == world.Self) return null;
        foreach ((_, Member member) in state.Members)
        {
            if (member.HighWater?.Position is { } received && received.Timeline == latest.Timeline && end.IsBefore(received)) return received;
        }
        return null;
    }

    /// <summary>
    /// A leader that was found reverted stays so until its files have been read at rest again. In pause an operator may start it, and its new WAL would hide
    /// the revert.
    /// </summary>
    internal static WalPosition? StillMissing(NodeObservation world, (Epoch Epoch, WalPosition Missing)? before) =>
        before is { } known && world.State.Lease?.Epoch == known.Epoch && world is not { Server: ServerStopped, Data: PresentData { WalEnd: not null } }
            ? known.Missing
            : null;

    /// <summary>
    /// The flushed position that the member reports, or null. Only PostgreSQL's own answer counts, and only for WAL of the recorded timelines.
    /// </summary>
    internal static WalPosition? Flushed(NodeObservation world, ServerView server)
    {
        ClusterState state = world.State;
        if (state.FeatureLevel < FeatureLevels.DataSafetyLevel || world.Data is not PresentData data || state.LatestPromotion is not { } latest
            || data.SystemIdentifier != state.SystemIdentifier || DivergedDataRules.Reason(world) is not null) return null;
        return server switch
        {
            PrimaryServer primary when latest.Node == world.Self && primary.Timeline == latest.Timeline => data.WalEnd,
            StandbyServer { EndOfWal.IsValid: true } standby when WalOrigin.IsOfKnownOrigin(state, world.Directory.FollowMark, data, server) =>
                new(standby.Timeline, standby.ReachedLsn),
            _ => null,
        };
    }

    /// <summary>
    /// Whether the last recorded promotion was this member's and its data directory is from before that promotion. Only the winner of an election writes a
    /// promotion mark, so a primary that was created or adopted is not judged.
    /// </summary>
    internal static bool LacksOwnPromotion(NodeView view) =>
        view.State is { IsStandbyCluster: false, LatestPromotion: { ForkLsn.IsValid: true } latest } && latest.Node == view.Self
        && (view.Observed.Directory.PromotionMark is not { } mark || mark.Epoch < latest.Epoch)
        && view.State.Events.Any(record => record.Event is LeaderElected elected && elected.Epoch == latest.Epoch);

    /// <summary>Whether the member ran as a primary on reverted data, so that its WAL differs from the cluster's at the same LSNs.</summary>
    internal static bool IsOverwritten(NodeView view) =>
        view.State.Members.GetValueOrDefault(view.Self)?.HighWater is { IsOverwritten: true } mark
        && view.Data is PresentData data && data.Incarnation == mark.Incarnation;

    /// <summary>One sentence about <see cref="NodeView.MissingWal"/>.</summary>
    internal static string Describe(NodeView view, WalPosition missing) => IsOverwritten(view)
        ? $"the data of {view.Self} went back in time: the member had WAL up to {missing}, and then ran as a primary from an earlier position"
        : $"the data of {view.Self} went back in time (restore, snapshot rollback or truncation): the member had WAL up to {missing}, and now has less";
}
