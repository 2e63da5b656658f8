using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Memory;

/// <summary>Since when nobody uses which slot, as this agent saw it: PostgreSQL tells it from version 17 on only.</summary>
public sealed record SlotWatch
{
    /// <summary>Nothing seen yet.</summary>
    public static SlotWatch None { get; } = new();

    private ImmutableSortedDictionary<string, long> IdleSince { get; init; } = ImmutableSortedDictionary.Create<string, long>(StringComparer.Ordinal);

    /// <summary>For how long nobody has used a slot, in milliseconds; 0 for one that is in use.</summary>
    /// <param name="name">Its name.</param>
    /// <param name="nowMs">CLOCK_BOOTTIME milliseconds.</param>
    public long IdleMs(string name, long nowMs) => IdleSince.TryGetValue(name, out long since) ? nowMs - since : 0;

    private bool Leads { get; init; }
    private long LeadsSinceMs { get; init; }
    private ImmutableArray<ReplicationSlot> Served { get; init; } = [];

    /// <summary>Whether somebody has used a slot since this node became the primary.</summary>
    /// <param name="name">Its name.</param>
    public bool WasUsed(string name) => !IdleSince.TryGetValue(name, out long since) || since != LeadsSinceMs;

    /// <summary>Whether a consumer came that far while this node was the primary: its slot is no copy that began after it.</summary>
    /// <param name="name">The slot.</param>
    /// <param name="at">The position.</param>
    public bool WasReached(string name, Lsn at)
    {
        foreach (ReplicationSlot slot in Served) if (slot.Name == name) return slot.RestartLsn >= at;
        return false;
    }

    /// <summary>
    /// Takes note of where consumers are on a primary, and where they had come to when it became a standby: the last of it came with its stop.
    /// </summary>
    public SlotWatch Observe(ServerView server, ImmutableArray<ReplicationSlot> slots, long nowMs) => server switch
    {
        // Nobody could use them before, and who will has the time to come.
        PrimaryServer when !Leads => this with { Leads = true, LeadsSinceMs = nowMs, Served = slots, IdleSince = AllIdleSince(nowMs) },
        PrimaryServer when Served != slots => this with { Served = slots },
        StandbyServer when Leads => this with { Leads = false, Served = [.. slots.Where(slot => Served.Any(before => before.Name == slot.Name))] },
        _ => this,
    };

    /// <summary>Takes note of a look at the slots.</summary>
    public SlotWatch Observe(ImmutableArray<ReplicationSlot> slots, long nowMs)
    {
        ImmutableSortedDictionary<string, long> idle = IdleSince;
        foreach ((string name, _) in IdleSince)
            if (!IsIdle(slots, name)) idle = idle.Remove(name);
        foreach (ReplicationSlot slot in slots)
            if (!slot.Active && !idle.ContainsKey(slot.Name)) idle = idle.Add(slot.Name, nowMs);
        return idle == IdleSince ? this : this with { IdleSince = idle };
    }

    private static bool IsIdle(ImmutableArray<ReplicationSlot> slots, string name)
    {
        foreach (ReplicationSlot slot in slots) if (slot.Name == name && !slot.Active) return true;
        return false;
    }

    private ImmutableSortedDictionary<string, long> AllIdleSince(long nowMs) =>
        IdleSince.SetItems(IdleSince.Keys.Select(name => KeyValuePair.Create(name, nowMs)));
}
