using Patroni.Raft.StateMachine.Actions;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Lease;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.Replicas;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.DataSafety;

/// <summary>
/// Handles data whose WAL differs from the cluster's on the same timeline. PostgreSQL and pg_rewind compare only
/// timelines and positions, so such data must not stream, confirm commits or count in an election.
/// </summary>
public static class DivergedDataRules
{
    /// <summary>
    /// Whether the cluster's timeline is this node's own, or the cluster has none. Whatever the data has written then
    /// continues the cluster's WAL.
    /// </summary>
    public static bool OwnsTimeline(ClusterState state, NodeName self) =>
        state.LatestPromotion is not { } latest || (latest.Node == self && !state.IsStandbyCluster);

    /// <summary>Why the member's data is diverged, or null.</summary>
    internal static string? Reason(NodeObservation world) => world.Data switch
    {
        not PresentData => null,
        _ when world.State.LatestPromotion is null => null,
        PresentData { OutsideChange: OutsideChange.WalReset } when IsWalReset(world) =>
            "pg_resetwal has discarded this member's WAL, so its data may lack commits",
        PresentData { OutsideChange: OutsideChange.ReplacedRunningServer } when !IsAccepted(world) =>
            "this member's data directory is a copy that replaced the directory of a running server, so it may be corrupt",
        _ when OwnsTimeline(world.State, world.Self) => null,
        PresentData { OutsideChange: OutsideChange.RanAsPrimary } when !IsAccepted(world) =>
            "this member's data has run as a primary without an election, so its WAL differs from the cluster's",
        PresentData data when world.State.Members.GetValueOrDefault(world.Self)?.DivergedData == data.Incarnation
            && !IsAccepted(world) =>
            "a member with diverged data was promoted, so this member's WAL differs from the cluster's",
        _ => null,
    };

    /// <summary>The problem of such a member, or null.</summary>
    internal static MemberProblem? Problem(NodeObservation world) => Reason(world) is { } reason
        ? new(IsWalReset(world) ? ProblemCodes.WalReset : ProblemCodes.Diverged, reason)
        : null;

    /// <summary>Why the member stays out of the election, or null. PostgreSQL refuses recovery after pg_resetwal.</summary>
    internal static string? WhyDeclines(NodeView view) =>
        Reason(view.Observed) is not { } reason ? null
        : IsWalReset(view.Observed) ? $"{reason}; to keep this data, see data.wal-reset in docs/problems.md"
        : view.State.FeatureLevel >= FeatureLevels.EvidenceLevel && Fitness.AcceptsDataLoss(view.State, view.Self) ? null
        : $"{reason}; the member must be re-cloned from a leader";

    /// <summary>Ends replication, also in a pause, and gives up a lease. The rules of a replica then repair it.</summary>
    internal static Decision? Withdraw(NodeView view)
    {
        if (Reason(view.Observed) is not { } reason || ServerFacts.RunsAsPrimary(view.Server)) return null;
        if (view.Server is StandbyServer { Upstream: not null } && !RetryRules.FailedHere(view, ActionKind.Follow))
            return CommonDecisions.Detach(NodeRule.FollowDetach, $"disconnecting replication, because {reason}");
        if (view.State.Lease is not { } lease || lease.Holder != view.Self) return null;
        return view.State.Settings.Pause ? RepairDecisions.InPause(reason)
            : view.Server is ServerStopped ? LeaseDecisions.Release(view, lease, VacancyReason.StartFailed, reason)
            : Decision.Do(NodeRule.RevertedFence, $"{reason}; killing PostgreSQL", new Fence());
    }

    /// <summary>
    /// Keeps a copy of the primary stopped while it has more WAL than the leader, because it would confirm commits that
    /// it has not received. The copy is not set aside, because the leader's known position may be a renewal behind.
    /// </summary>
    internal static Decision? AwaitLeader(NodeView view, Led led, PresentData data) =>
        data is { IsStandby: false, ShutDownCleanly: true } && data.Timeline == led.Promotion.Timeline
        && view.State.Upgrade is null && led.Lease.KnownLsn.IsValid && data.ControlLsn >= led.Lease.KnownLsn
            ? Decision.Wait(NodeRule.FollowUnrecorded,
                $"this member's data last ran as a primary up to {data.ControlLsn}, beyond the known WAL of "
                + $"{led.Lease.Holder}. If this copy was started by hand, {RepairDecisions.HowToReclone(view)}")
            : null;

    /// <summary>Whether a node was elected with diverged data after the last recorded promotion.</summary>
    internal static bool WasElected(ClusterState state, NodeName node) => ElectionsOf(state, node)
        .Any(elected => state.LatestPromotion is not { } latest || elected.Epoch > latest.Epoch);

    /// <summary>A server that an operator has started since then has a new control file.</summary>
    private static bool IsWalReset(NodeObservation world) =>
        world is { Data: PresentData { OutsideChange: OutsideChange.WalReset }, Server: ServerStopped };

    private static bool IsAccepted(NodeObservation world) => world.State.Lease is { } lease
        && lease.Holder == world.Self && ElectionsOf(world.State, world.Self).Any(elected => elected.Epoch == lease.Epoch);

    private static IEnumerable<LeaderElected> ElectionsOf(ClusterState state, NodeName node) =>
        state.Events.Select(static record => record.Event).OfType<LeaderElected>()
            .Where(elected => elected.Winner == node && elected.Continuity == DataContinuity.Diverged);
}
