using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Stalls;

/// <summary>Recognizes and describes a PostgreSQL that runs but does not respond.</summary>
internal static class HungServer
{
    internal const string HungReason = "PostgreSQL is running but does not respond";

    internal static string Hung(NodeView view, string advice) => view.Server is ServerUnresponsive { LockedBy: not null }
        ? $"{HungReason}, because a shared catalog is locked; end the transaction that holds the lock on the primary"
        // The stall's message says whether a failover is coming.
        : view.Memory.Stall.Cause != StallCause.None ? $"{HungReason}; see the problem {ProblemCodes.Stalled}"
        : $"{HungReason}; {advice}";

    /// <summary>Whether it has not answered for a whole ttl: a busy machine, or a checkpoint, makes it silent for moments.</summary>
    internal static bool IsHung(NodeView view) => view.Server is ServerUnresponsive { SinceMs: var since } && view.NowMs - since > view.State.Settings.TtlMs;
}
