using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Elections;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Decisions;

/// <summary>A command that the Raft leader should propose, with the rule that says so.</summary>
/// <param name="Command">The command.</param>
/// <param name="Rule">Stable rule id.</param>
public sealed record RaftLeaderDuty(Command Command, string Rule);

/// <summary>
/// What only the Raft leader proposes: expiry of leases, claims, members and orders, and the close of elections. Every command names what was
/// observed, and Apply refuses it when that moved.
/// </summary>
public static class RaftLeaderDuties
{
    /// <summary>What to propose now.</summary>
    /// <param name="self">This node, which leads the Raft group.</param>
    /// <param name="state">The applied state.</param>
    /// <param name="clock">This node's notes.</param>
    /// <param name="nowMs">CLOCK_BOOTTIME milliseconds.</param>
    /// <param name="startedMs">When this process started; a start of the whole group gives elections ttl to gather answers.</param>
    /// <param name="promise">What this node promised in failsafe mode, or null.</param>
    /// <param name="unixNowMs">Its wall clock in Unix milliseconds, for times that people wrote; 0 when it is not known.</param>
    /// <param name="held">The lease that this node has proven, or null.</param>
    /// <param name="disconnected">The non-voters that have not asked for the Raft log for a ttl.</param>
    public static ImmutableArray<RaftLeaderDuty> Decide(NodeName self, ClusterState state, ExpiryTimers clock, long nowMs, long startedMs,
        FailsafePromise? promise = null, long unixNowMs = 0, HeldLease? held = null, IReadOnlySet<NodeName>? disconnected = null)
    {
        ImmutableArray<RaftLeaderDuty> duties = [];
        if (state.Lease is { } lease && nowMs >= ExpiryMs(lease, clock, nowMs, promise, held))
            duties = duties.Add(new(new ExpireLeader(lease.Epoch, lease.LastRenewalIndex, false, self), "coordinator.expire-lease"));
        if (state.Leadership is Initializing { Claim: var claim } && nowMs - clock.ClaimAtMs >= claim.TtlMs)
            duties = duties.Add(new(new ExpireInitialization(claim.ClaimIndex, claim.LastRenewalIndex), "coordinator.expire-claim"));
        if (state.Vacancy is { } vacancy && ShouldClose(state, vacancy, clock, nowMs, startedMs, promise))
            duties = duties.Add(new(new CloseElection(vacancy.Id), "coordinator.close-election"));
        foreach ((_, Member member) in state.Members)
        {
            long absenceMs = NonVoterRules.AbsenceMs(state, member, disconnected?.Contains(member.Name) == true);
            if (member.Presence == MemberPresence.Alive && nowMs - clock.SilentSinceMs(member.Name) >= absenceMs)
                duties = duties.Add(new(new ExpireMember(member.Name, member.LastTouchIndex), "coordinator.expire-member"));
            if (IsSlotDue(state, member, nowMs - Math.Max(clock.TouchAtMs(member.Name), clock.SetAsideAtMs(member.Name))))
                duties = duties.Add(new(new ReleaseMemberSlot(member.Name, member.LastTouchIndex), "coordinator.release-slot"));
            foreach ((NodeMode mode, ModeOrder order) in member.Orders)
                if (order.IsOver(unixNowMs)) duties = duties.Add(new(new EndNodeMode(member.Name, mode, order.RequestIndex, true), "coordinator.end-mode"));
        }
        return duties;
    }

    /// <summary>When a lease is expired. The holder of a parked lease relies on it as on any other, so that end is awaited too.</summary>
    private static long ExpiryMs(LeaderLease lease, ExpiryTimers clock, long nowMs, FailsafePromise? promise, HeldLease? held) =>
        !lease.Unbounded ? EndMs(lease, clock, nowMs, promise, held)
        : lease.IsParked && clock.HolderAwaitedSinceMs is { } sinceMs
            ? Math.Max(sinceMs + LeaderLease.ReturnMs, EndMs(lease, clock, nowMs, promise, held))
            : long.MaxValue;

    /// <summary>
    /// When a lease is over. Others may have filled it up by promises while there was no quorum: who gave one waits for its end, and so does the holder itself,
    /// whose renewal is on its way.
    /// </summary>
    private static long EndMs(LeaderLease lease, ExpiryTimers clock, long nowMs, FailsafePromise? promise, HeldLease? held) =>
        promise?.Covers(lease, nowMs) == true ? promise.UntilMs
        : Math.Max(clock.LeaseAtMs + lease.TtlMs, held is { Unbounded: false } own && own.Epoch == lease.Epoch ? own.FenceStartMs : 0);

    /// <summary>Whether WAL was kept for an absent member for long enough, by this node's own clock.</summary>
    private static bool IsSlotDue(ClusterState state, Member member, long absentMs) =>
        member is { Presence: MemberPresence.Silent, IsSlotReleased: false, IsSetAside: false } && state.Settings.Postgresql.UseSlots
        && absentMs >= state.Settings.MemberSlotsTtlMs;

    /// <summary>When <see cref="Decide"/> has something to say at the earliest if nothing else happens, CLOCK_BOOTTIME milliseconds.</summary>
    public static long NextDueMs(
        ClusterState state, ExpiryTimers clock, long nowMs, long startedMs, FailsafePromise? promise = null, HeldLease? held = null)
    {
        long due = nowMs + state.Settings.TtlMs;
        if (state.Lease is { } lease) due = Math.Min(due, ExpiryMs(lease, clock, nowMs, promise, held));
        if (state.Leadership is Initializing { Claim: var claim }) due = Math.Min(due, clock.ClaimAtMs + claim.TtlMs);
        if (state.Vacancy is { } vacancy && IsClosable(state, vacancy)) due = Math.Min(due, CloseDueMs(state, vacancy, clock, startedMs, promise));
        return Math.Max(due, nowMs + 1);
    }

    private static bool ShouldClose(ClusterState state, Vacancy vacancy, ExpiryTimers clock, long nowMs, long startedMs, FailsafePromise? promise) =>
        IsClosable(state, vacancy) && nowMs >= CloseDueMs(state, vacancy, clock, startedMs, promise);

    /// <summary>Whether time can close an election: where nobody stood it has nobody to elect, and in pause only people say who leads.</summary>
    private static bool IsClosable(ClusterState state, Vacancy vacancy) =>
        vacancy.Candidate is not null || !(vacancy.Stands.IsEmpty || state.Settings.Pause);

    private static long CloseDueMs(ClusterState state, Vacancy vacancy, ExpiryTimers clock, long startedMs, FailsafePromise? promise)
    {
        long due = ElectionTimeouts.DueMs(state, vacancy, clock, startedMs);
        // The candidate of an operator promised what this node promised: to close before it may stand would let the request lapse and others in.
        return vacancy.Candidate is not null && promise is { } given && given.Binds(state, due)
            ? given.UntilMs + ElectionTimeouts.UsualMs(state)
            : due;
    }
}
