using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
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

    /// <summary>A server that an operator has started since then has a new control file.</summary>
    private static bool IsWalReset(NodeObservation world) =>
        world is { Data: PresentData { OutsideChange: OutsideChange.WalReset }, Server: ServerStopped };

    private static bool IsAccepted(NodeObservation world) => world.State.Lease is { } lease
        && lease.Holder == world.Self
        && DivergedElections.Of(world.State, world.Self).Any(elected => elected.Epoch == lease.Epoch);
}
