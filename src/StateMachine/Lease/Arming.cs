using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Lease;

/// <summary>Everything that arming looks at.</summary>
public readonly record struct ArmingView
{
    /// <summary>This node.</summary>
    public required NodeName Self { get; init; }
    /// <summary>The replicated state applied here.</summary>
    public required ClusterState State { get; init; }
    /// <summary>Whether that state was current at some time since this agent started.</summary>
    public required bool StateIsCurrent { get; init; }
    /// <summary>
    /// The lease proof: of this life of the agent, or left by an earlier one on this boot of the machine, in its file or in the guard's memory; or null.
    /// </summary>
    public HeldLease? Lease { get; init; }
    /// <summary>The data directory.</summary>
    public required DataView Data { get; init; }
    /// <summary>Whether the directory says durably that this node's agent has managed it (<see cref="DirectoryObservation.IsManaged"/>).</summary>
    public required bool IsManaged { get; init; }
    /// <summary>The processes, looked at after everything that was done here.</summary>
    public required ServerView Server { get; init; }
    /// <summary>The durable mark of the last promotion begun in this data directory, or null.</summary>
    public PromotionMark? Mark { get; init; }
    /// <summary>Whether this life of the agent ordered a promotion since nothing was left the last time.</summary>
    public bool PromotionOrdered { get; init; }
}

/// <summary>
/// Whether what was found running may commit, so that the fence is armed. Beside it everything is armed before it is ordered to become writable. What the
/// cluster has managed needs no quorum to be fenced: a machine that came up again with a PostgreSQL that its init system started, or an agent whose lease file
/// is lost, proves nothing about the present, and another node may lead. That the log said once that people are in charge (pause) is no proof either: only a
/// lease without end is, or a log that is current.
/// </summary>
public static class Arming
{
    /// <summary>Whether an agent begins armed. Something ran under a lease that it finds; until that is seen to be a standby or gone it may write.</summary>
    /// <param name="left">The lease that an earlier life of the agent left on this boot; null for none.</param>
    public static bool BeginsArmed(HeldLease? left) => left is not null;

    /// <summary>Whether a fence disarms without another look. An action that was begun before it may start PostgreSQL after it.</summary>
    /// <param name="isNothingLeft">Whether no process of the instance is left.</param>
    /// <param name="running">The action that runs; null for none.</param>
    public static bool EndsWithFence(bool isNothingLeft, ActionKind? running) => isNothingLeft && running is null;

    /// <summary>Decides after a look that no action and no fence is newer than.</summary>
    public static ArmingChange Decide(ArmingView view)
    {
        if (view.Server is ServerStopped) return ArmingChange.Disarm;
        if (view.Server is StandbyServer)
        {
            // An earlier life of the agent may have ordered a promotion that is still going on.
            bool promotes = view.PromotionOrdered || (view.Lease is { } held && view.Mark?.Epoch == held.Epoch);
            return promotes ? ArmingChange.Keep : ArmingChange.Disarm;
        }
        if (!MayCommit(view)) return ArmingChange.Keep;
        if (!view.StateIsCurrent) return IsOurs(view) ? ArmingChange.Arm : ArmingChange.Keep;
        // What people run while this node has not proposed to adopt it is theirs.
        if (view.Lease is null && ServerFacts.IsStranger(view.State, view.Data)) return ArmingChange.Disarm;
        // As is, in pause, what they promoted by hand and this agent never made writable.
        bool byHand = view.State.Settings.Pause && view.State.Leader != view.Self;
        return byHand ? ArmingChange.Keep : ArmingChange.Arm;
    }

    /// <summary>
    /// Whether what runs must end at once although there is no agent yet that would keep it: the node waits for its group, or was refused by it. Nothing of
    /// the log is known then.
    /// </summary>
    /// <param name="view">What a look found.</param>
    /// <param name="nowMs">Its time, CLOCK_BOOTTIME milliseconds.</param>
    public static bool IsStray(ArmingView view, long nowMs) => Decide(view) == ArmingChange.Arm && view.Lease?.Permits(nowMs) != true;

    /// <summary>
    /// Decides what the data directory must say of itself. It is marked before an adoption is proposed, because whether that was accepted may never be heard
    /// of here, and once the log says that its data are the cluster's. An adoption that came to nothing takes the mark away again.
    /// </summary>
    /// <param name="self">This node.</param>
    /// <param name="state">The replicated state applied here.</param>
    /// <param name="stateIsCurrent">Whether that state was current at some time since this agent started.</param>
    /// <param name="lease">The lease proof, or null.</param>
    /// <param name="data">The data directory.</param>
    public static ManagedMark MarkOf(NodeName self, ClusterState state, bool stateIsCurrent, HeldLease? lease, DataView data)
    {
        if (!stateIsCurrent || data is not PresentData) return ManagedMark.Keep;
        if (!ServerFacts.IsStranger(state, data)) return ManagedMark.Write;
        if (state.Leadership is Initializing { Claim: var claim } && claim.Node == self) return ManagedMark.Write;
        return lease is null ? ManagedMark.Remove : ManagedMark.Keep;
    }

    /// <summary>
    /// One that does not answer is what its files say that it was started as; one that still starts accepts nothing yet, and is looked at again soon.
    /// </summary>
    private static bool MayCommit(ArmingView view) =>
        ServerFacts.RunsAsPrimary(view.Server)
            || (view.Server is ServerUnresponsive or ServerStarting { IsStopping: true } && view.Data is not PresentData { IsStandby: true } && IsOurs(view));

    /// <summary>
    /// Whether the data are the cluster's: the directory says so, a lease was granted for them, or the log said so once, which never changes. Of a directory
    /// that an interrupted work of this agent left unusable nothing else can be true.
    /// </summary>
    private static bool IsOurs(ArmingView view) =>
        view.IsManaged || view.Lease is not null || view.Data is UnfinishedData
            || (view.State.SystemIdentifier != 0 && view.Data is PresentData && !ServerFacts.IsStranger(view.State, view.Data));
}
