using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Memory;

/// <summary>
/// Everything that one decision reads: the observation, the memory, and the values that the core derives from both in each turn. Only the core builds it.
/// </summary>
public sealed record NodeView
{
    /// <summary>What the driver observed, unchanged.</summary>
    public required NodeObservation Observed { get; init; }
    /// <summary>What the core remembers, including this observation.</summary>
    public required NodeMemory Memory { get; init; }

    /// <summary>The processes, with the upstream of a standby as the core knows it.</summary>
    public required ServerView Server { get; init; }
    /// <summary>
    /// Whether anything of the instance may commit: launched as primary, promoted, or simply not known to be a standby. Declared intent,
    /// not observation: it is true from before the launch until an empty scan.
    /// </summary>
    public required bool MayBeWritable { get; init; }
    /// <summary>The member's complete report.</summary>
    public required MemberReport Report { get; init; }
    /// <summary>The direct request of an operator, or else the request of the running operation.</summary>
    public required RequestObservation Request { get; init; }
    /// <summary>The task of the running operation from which <see cref="Request"/> comes; null for a direct request.</summary>
    public MemberTask? RequestedBy { get; init; }
    /// <summary>The lease proof, or null.</summary>
    public HeldLease? Lease { get; init; }
    /// <summary>From when on a renewal is free of doubt, or 0; see <see cref="LeaseKeeper.DoubtedSinceMs"/>.</summary>
    public long LeaseDoubtedSinceMs { get; init; }
    /// <summary>
    /// Whether <see cref="Server"/> was looked at before the open vacancy was known here: the last WAL of a primary that stopped, which comes with its
    /// stop, is then missing from it (<see cref="ExpiryTimers.IsBeforeVacancy"/>).
    /// </summary>
    public bool SeenBeforeVacancy { get; init; }
    /// <summary>The result of <see cref="DataSafety.RevertRules.Missing"/>. Rules read it through <see cref="Verdict"/>.</summary>
    public WalPosition? MissingWal { get; init; }
    /// <summary>What is wrong with this member's data, and what it may therefore do.</summary>
    public DataVerdict Verdict { get; init; } = DataVerdict.Sound;
    /// <summary>
    /// While this agent has not seen its primary run: a standby whose WAL position it has not learned yet, and since when it waits, in CLOCK_BOOTTIME
    /// milliseconds. Null otherwise.
    /// </summary>
    public (NodeName First, long SinceMs)? UnheardStandbys { get; init; }
    /// <summary>Whether the newest report of this node in the log is of this life of the agent.</summary>
    public bool HasReported { get; init; }
    /// <summary>Whether this life of the agent pointed the standby to nobody, and PostgreSQL has taken it.</summary>
    public bool IsDetached => Memory.Replication.Upstream is { Name: null, IsBeingSet: false };
    /// <summary>Whether this life of the agent started the standby without an upstream, and has given it none since.</summary>
    public bool WasStartedDetached => Memory.Replication.Upstream is { Name: null, IsBeingSet: false, IsFromStart: true };
    /// <summary>When this node applied its own newest report, CLOCK_BOOTTIME milliseconds.</summary>
    public long ReportedAtMs { get; init; }
    /// <summary>How the observation changes the arming of the fence.</summary>
    internal ArmingChange Arming { get; init; }
    /// <summary>How the observation changes the mark of a managed data directory.</summary>
    internal ManagedMark ManagedMark { get; init; }

    /// <inheritdoc cref="NodeObservation.Self"/>
    public NodeName Self => Observed.Self;
    /// <inheritdoc cref="NodeObservation.State"/>
    public ClusterState State => Observed.State;
    /// <inheritdoc cref="NodeObservation.StateIsCurrent"/>
    public bool StateIsCurrent => Observed.StateIsCurrent;
    /// <inheritdoc cref="NodeObservation.NowMs"/>
    public long NowMs => Observed.NowMs;
    /// <inheritdoc cref="NodeObservation.UnixNowMs"/>
    public long UnixNowMs => Observed.UnixNowMs;
    /// <inheritdoc cref="NodeObservation.Data"/>
    public DataView Data => Observed.Data;
    /// <inheritdoc cref="NodeObservation.Traits"/>
    public NodeTraits Traits => Observed.Traits;
    /// <inheritdoc cref="NodeObservation.IsBusy"/>
    public bool IsBusy => Observed.IsBusy;
}
