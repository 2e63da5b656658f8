using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Memory;

/// <summary>When a node last proposed its routine commands; CLOCK_BOOTTIME milliseconds, 0 for never.</summary>
/// <param name="RenewedAtMs">Last renewal proposed.</param>
/// <param name="ProposedEpoch">Under which epoch.</param>
/// <param name="TouchedAtMs">Last report proposed.</param>
/// <param name="ClaimedAtMs">Last renewal of the claim proposed.</param>
public sealed record RoutineMemory(long RenewedAtMs, Epoch ProposedEpoch, long TouchedAtMs, long ClaimedAtMs)
{
    /// <summary>Nothing proposed yet.</summary>
    public static RoutineMemory Empty { get; } = new(0, default, 0, 0);

    /// <summary>When the last probe of another host was ordered.</summary>
    public long ProbedAtMs { get; init; }
}
