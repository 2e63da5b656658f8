using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Memory;

/// <summary>A wait that this node cannot end safely by itself (<see cref="RuleKind.Dependent"/>).</summary>
/// <param name="Decision">The latest decision to wait.</param>
/// <param name="SinceMs">Since when the node has waited by that rule, CLOCK_BOOTTIME milliseconds.</param>
public sealed record WaitTracker(Decision Decision, long SinceMs)
{
    private const long ShortestLimitMs = 30_000;

    /// <summary>Takes note of a decision; null when it is no such wait.</summary>
    internal static WaitTracker? Observe(WaitTracker? before, Decision decision, long nowMs) =>
        decision.Rule.Kind != RuleKind.Dependent ? null
        : new(decision, before?.Decision.Rule == decision.Rule ? before.SinceMs : nowMs);

    /// <summary>The problem; null while the wait may be a normal one, which includes the expiry of a lease.</summary>
    internal MemberProblem? Problem(NodeObservation world)
    {
        long limitMs = Math.Max(ShortestLimitMs, world.State.Settings.TtlMs);
        return world.NowMs - SinceMs < limitMs ? null : new(ProblemCodes.WaitOverdue,
            $"{Decision.Reason}; this has lasted more than {limitMs / 1000} s: see patroni-raft explain and the agent log");
    }
}
