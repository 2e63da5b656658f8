using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Memory;

/// <summary>
/// Marks the seconds after a leader change, in which the standbys and all clients log in at the new primary. Periodic
/// checks start later, because their logins and processes would prolong the outage.
/// </summary>
public readonly record struct LeaderChangeTracker
{
    /// <summary>How long the checks wait, in milliseconds.</summary>
    public const long SettleMs = 3_000;

    private Epoch? Known { get; init; }

    private long? ChangedMs { get; init; }

    /// <summary>Takes note of the state. The first leader that an agent sees is not a change.</summary>
    public LeaderChangeTracker Observe(ClusterState state, long nowMs) =>
        state.Leadership is Led led && led.Lease.Epoch != Known
            ? new() { Known = led.Lease.Epoch, ChangedMs = Known is null ? null : nowMs }
            : this;

    /// <summary>Whether the latest change is less than <see cref="SettleMs"/> old.</summary>
    public bool IsRecent(long nowMs) => nowMs - ChangedMs < SettleMs;
}
