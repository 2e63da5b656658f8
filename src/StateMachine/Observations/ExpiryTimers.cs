using System.Collections.Immutable;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Observations;

/// <summary>
/// When this node, by its own clock, applied what is subject to expiry (architecture, rule 3). Kept by every node, so that a change of the
/// Raft leader need not restart any clock; after a snapshot install or a restart everything counts from then, never from zero.
/// </summary>
public sealed record ExpiryTimers
{
    /// <summary>Nothing applied yet.</summary>
    public static ExpiryTimers Empty { get; } = new();

    private (Epoch Epoch, long RenewalIndex) Lease { get; init; }
    private (long ClaimIndex, long RenewalIndex) Claim { get; init; }
    private RunningLease? Former { get; init; }
    private VacancyId Vacancy { get; init; }
    private long Fruitless { get; init; }
    private long TtlMs { get; init; }
    private long TtlLoweredAtMs { get; init; }
    private ImmutableSortedDictionary<NodeName, (long Index, long AtMs)> Touches { get; init; } =
        ImmutableSortedDictionary<NodeName, (long, long)>.Empty;

    private ImmutableSortedDictionary<NodeName, long> SetAside { get; init; } = ImmutableSortedDictionary<NodeName, long>.Empty;

    /// <summary>When the lease was acquired or last renewed, milliseconds of this node's clock.</summary>
    public long LeaseAtMs { get; init; }
    /// <summary>When the lease that may still run elsewhere (<see cref="LeaderLease.Former"/>) was renewed last, or later.</summary>
    public long FormerLeaseAtMs { get; init; }
    /// <summary>Since when the lease is parked although the cluster is no longer stopped; otherwise null.</summary>
    public long? HolderAwaitedSinceMs { get; private init; }
    /// <summary>When the claim was made or last renewed.</summary>
    public long ClaimAtMs { get; private init; }
    /// <summary>When the vacancy opened.</summary>
    public long VacancyAtMs { get; init; }
    /// <summary>When the last close of it was fruitless; the opening when none was.</summary>
    public long FruitlessAtMs { get; private init; }

    /// <summary>Whether something that began then, milliseconds of this node's clock, began before this node knew of the open vacancy.</summary>
    public bool IsBeforeVacancy(ClusterState state, long beganMs) => state.Vacancy is not null && beganMs <= VacancyAtMs;

    /// <summary>When a member last reported.</summary>
    public long TouchAtMs(NodeName node) => Touches.TryGetValue(node, out (long Index, long AtMs) touch) ? touch.AtMs : 0;

    /// <summary>From when a member's silence counts. Until ttl was lowered, the member could report less often.</summary>
    public long SilentSinceMs(NodeName node) => Math.Max(TouchAtMs(node), TtlLoweredAtMs);

    /// <summary>When a member was last seen fenced or in maintenance; 0 when it was not. What counts against who is away begins anew then.</summary>
    public long SetAsideAtMs(NodeName node) => SetAside.GetValueOrDefault(node);

    /// <summary>Takes note of an applied state.</summary>
    public ExpiryTimers Observe(ClusterState state, long nowMs)
    {
        ExpiryTimers next = this;
        // Who has not seen its last renewal (an agent that was started since) counts from now.
        if (state.Lease?.Former is { } former && former != Former)
            next = next with { Former = former, FormerLeaseAtMs = Lease == (former.Epoch, former.LastRenewalIndex) ? LeaseAtMs : nowMs };
        if (state.Lease is { } lease && Lease != (lease.Epoch, lease.LastRenewalIndex))
            next = next with { Lease = (lease.Epoch, lease.LastRenewalIndex), LeaseAtMs = nowMs };
        if (state.AwaitsParkedLeader != HolderAwaitedSinceMs.HasValue)
            next = next with { HolderAwaitedSinceMs = state.AwaitsParkedLeader ? nowMs : null };
        if (state.Leadership is Initializing { Claim: var claim } && Claim != (claim.ClaimIndex, claim.LastRenewalIndex))
            next = next with { Claim = (claim.ClaimIndex, claim.LastRenewalIndex), ClaimAtMs = nowMs };
        if (state.Vacancy is { } vacancy)
        {
            if (Vacancy != vacancy.Id)
                next = next with { Vacancy = vacancy.Id, VacancyAtMs = nowMs, Fruitless = vacancy.LastFruitlessIndex, FruitlessAtMs = nowMs };
            else if (Fruitless != vacancy.LastFruitlessIndex)
                next = next with { Fruitless = vacancy.LastFruitlessIndex, FruitlessAtMs = nowMs };
        }
        if (state.Settings.TtlMs is var ttlMs && ttlMs != TtlMs)
            next = next with { TtlMs = ttlMs, TtlLoweredAtMs = ttlMs < TtlMs ? nowMs : TtlLoweredAtMs };
        return next.ObserveTouches(state, nowMs);
    }

    private ExpiryTimers ObserveTouches(ClusterState state, long nowMs)
    {
        ImmutableSortedDictionary<NodeName, (long Index, long AtMs)> touches = Touches;
        ImmutableSortedDictionary<NodeName, long> aside = SetAside;
        foreach (Member member in state.Members.Values)
        {
            if (!touches.TryGetValue(member.Name, out (long Index, long AtMs) touch) || touch.Index != member.LastTouchIndex)
                touches = touches.SetItem(member.Name, (member.LastTouchIndex, nowMs));
            if (member.IsSetAside) aside = aside.SetItem(member.Name, nowMs);
        }
        foreach (NodeName name in touches.Keys)
        {
            if (state.Members.ContainsKey(name)) continue;
            touches = touches.Remove(name);
            aside = aside.Remove(name);
        }
        return touches == Touches && aside == SetAside ? this : this with { Touches = touches, SetAside = aside };
    }
}
