using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Loop;

/// <summary>How often PostgreSQL is looked at.</summary>
public static class ObservationPace
{
    private const long ChangingMs = 50, StoppedMs = 500, ShortestMs = 100;

    /// <summary>No failover waits for a non-voter, and many of them may share a machine with a voter.</summary>
    private const long NonVoterChangingMs = 500;

    /// <summary>Whatever loop_wait is: a login that is refused, or a server that hangs, is told of within five seconds.</summary>
    private const long LongestMs = 4_000;

    /// <summary>
    /// After this time with one answer PostgreSQL waits for what lasts: for people when it does not run, in pause for hours, or as a standby in trouble, which
    /// may have the WAL of hours to apply.
    /// </summary>
    private const long LongRestMs = 10_000;

    /// <summary>
    /// Whether nothing is going on. Each look at what does not run goes through all processes of the machine twice, and each at a standby that receives nothing
    /// through all names in pg_wal.
    /// </summary>
    /// <param name="decision">What the node does now.</param>
    /// <param name="view">What it was decided from.</param>
    /// <param name="sameForMs">For how long it has decided by this rule, in milliseconds.</param>
    public static bool IsSteady(Decision decision, NodeView view, long sameForMs) =>
        decision.IsSteady || (decision.Effects.IsEmpty && !view.IsBusy && sameForMs >= LongRestMs
            && (view.Server is ServerStopped || (view.Server is StandbyServer && decision.IsTrouble)));

    /// <summary>
    /// The process ID of the WAL receiver, if this member may be the candidate of a switchover. That process exits right after the primary's shutdown
    /// checkpoint. A look at that moment lets the candidate stand as soon as the election opens.
    /// </summary>
    public static int? AwaitedReceiver(ClusterState state, NodeName self, WalReceiver? receiver) =>
        state.Handover is { } request && (request.Candidate ?? self) == self && receiver is { IsStreaming: true } ? receiver.Pid : null;

    /// <summary>The pause between two looks.</summary>
    /// <param name="isSteady">Whether nothing is going on.</param>
    /// <param name="isStopped">Whether PostgreSQL does not run; others may start it.</param>
    /// <param name="loopWaitMs">loop_wait in force.</param>
    /// <param name="isNonVoter">Whether this member is a non-voter.</param>
    public static TimeSpan Interval(bool isSteady, bool isStopped, long loopWaitMs, bool isNonVoter = false) => TimeSpan.FromMilliseconds(
        isSteady ? Math.Clamp(loopWaitMs, ShortestMs, isStopped ? StoppedMs : LongestMs) : isNonVoter ? NonVoterChangingMs : ChangingMs);
}
