using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Memory;

/// <summary>
/// What the primary knows while every standby of the synchronous set is disconnected, silent or leaving. All times are
/// CLOCK_BOOTTIME milliseconds.
/// </summary>
/// <param name="SinceMs">When this began.</param>
public sealed record AbsenceTracker(long SinceMs)
{
    /// <summary>A shorter absence is usual after a promotion, and is not investigated.</summary>
    internal const long InvestigatedFromMs = 500;

    /// <summary>A renewal that takes longer suggests that the primary itself has no network.</summary>
    private const long LateRenewalMs = 1_000;

    /// <summary>Whether no standby of the set has confirmed WAL since PostgreSQL was started or promoted.</summary>
    public bool IsAfterStart { get; init; }

    /// <summary>Whether an agent has restarted the primary or a standby of the set during the absence.</summary>
    public bool IsRestart { get; init; }

    /// <summary>When a standby of the set was last seen on its way back from a planned stop; 0 if never.</summary>
    public long ReturningMs { get; init; }

    /// <summary>When the lease was first renewed during the absence; null before that.</summary>
    public long? QuorumSinceMs { get; init; }

    /// <summary>Whether a renewal was late during the absence.</summary>
    public bool WasCutOff { get; init; }

    /// <summary>The last attempt to reach each standby's host.</summary>
    public ImmutableSortedDictionary<NodeName, Contact> Contacts { get; init; } =
        ImmutableSortedDictionary<NodeName, Contact>.Empty;

    /// <summary>Whether the primary must renew its lease now, to find out whether it is cut off itself.</summary>
    internal bool NeedsRenewal(long nowMs, long proposedMs) =>
        nowMs >= SinceMs + InvestigatedFromMs && proposedMs < SinceMs + InvestigatedFromMs;

    /// <summary>Whether the last attempt has failed, although the primary had a quorum when it began.</summary>
    internal bool IsUnreached(NodeName node) =>
        Contacts.GetValueOrDefault(node) is { Kind: not ContactKind.Accepted } failed && failed.BeganMs >= QuorumSinceMs;

    /// <summary>
    /// Whether the member is starting or about to start, after a clean stop that its agent has outlived. After a restart,
    /// a running standby counts too, because it connects only when it has replayed the WAL that it has. A major
    /// upgrade restarts all members.
    /// </summary>
    internal bool IsReturning(ClusterState state, Member member, long nowMs) =>
        (IsAfterStart || IsRestart) && member.Presence == MemberPresence.Alive
        && !(IsUnreached(member.Name) && nowMs - SinceMs >= StandbyPulse.SilenceMs)
        && member.Report.CanBeSynchronous && !WasReplacedUnplanned(state, member) && !CannotStart(member.Report)
        && member.Report.State switch
        {
            PostgresState.Stopping or PostgresState.Stopped or PostgresState.Starting or PostgresState.Restarting => true,
            PostgresState.Running => IsRestart || member.Report.Role == PostgresRole.Primary || IsUpgradeStart(state),
            _ => false,
        };

    private static bool IsUpgradeStart(ClusterState state) =>
        state.Upgrade is { } upgrade && state.Operation?.Id == upgrade.Id && state.Lineage.Length <= 1;

    private static bool HasOldVersion(ClusterState state, Member member) =>
        member.Report.SystemIdentifier == state.Upgrade?.OtherSystem;

    private static bool IsRestarting(Member member) =>
        member is { Presence: MemberPresence.Alive, Report.State: PostgresState.Restarting };

    private static bool CannotStart(MemberReport report) => report.DiskTrouble.Length > 0
        || report.Findings.Has(NodeRule.FollowStartFailed.Id);

    /// <summary>Such a former primary has shut down with its agent, or needs crash recovery and a rewind first.</summary>
    private static bool WasReplacedUnplanned(ClusterState state, Member member) =>
        member.Report.Timeline < state.LatestPromotion?.Timeline && !HasOldVersion(state, member)
        && state.Evidence.Vacancies.LastOrDefault() is { } vacancy && vacancy.FormerHolder == member.Name
        && vacancy is not { Reason: VacancyReason.Switchover or VacancyReason.Failover, ShutdownLsn.IsValid: true };

    /// <summary>The result after a look; null while a standby of the set confirms WAL and stays.</summary>
    internal static AbsenceTracker? Observe(AbsenceTracker? known, NodeObservation world,
        ImmutableSortedDictionary<NodeName, StandbyPulse> pulses, long proposedMs)
    {
        ClusterState state = world.State;
        if (state.Leader != world.Self || state.Sync.Standbys.Length <= state.Sync.Quorum) return null;
        if (world.Action is { Running: ActionKind.Restart }) return new(world.NowMs) { IsAfterStart = true, IsRestart = true };
        // A look from before the restart still shows the standby's old connection.
        if (world.Server is ServerUnresponsive or ServerRefusing || (known is { IsRestart: true } && world.Action.IsOutdated))
            return known;
        if (world.Server is not PrimaryServer)
            return new(world.NowMs) { IsAfterStart = true, IsRestart = known is { IsRestart: true } };
        Member[] members = [.. state.Sync.Standbys.Select(one => state.Members.GetValueOrDefault(one.Node)).OfType<Member>()];
        bool Confirms(Member member) => pulses.GetValueOrDefault(member.Name)?.SilentMs < StandbyPulse.TriedFromMs;
        // A standby that has just connected may not have reported its start yet.
        if (members.Any(member => Confirms(member) && Fitness.WhyUnable(member) is null)) return null;

        AbsenceTracker next = known ?? new(world.NowMs - members.Select(SilentMs).DefaultIfEmpty().Min());
        long renewedMs = world.Raft.Timers.LeaseAtMs, askedMs = next.SinceMs + InvestigatedFromMs;
        bool isLate = world.NowMs - renewedMs > state.Settings.RenewalIntervalMs + LateRenewalMs
            || (proposedMs > renewedMs && world.NowMs - proposedMs > LateRenewalMs);
        next = next with
        {
            QuorumSinceMs = next.QuorumSinceMs ?? (renewedMs >= askedMs ? renewedMs : null),
            IsRestart = next.IsRestart || members.Any(IsRestarting),
            WasCutOff = next.WasCutOff || isLate,
            Contacts = next.Contacts.SetItems(world.Sync.Contacts.Select(static one => KeyValuePair.Create(one.Node, one))),
        };
        return members.Any(member => next.IsReturning(state, member, world.NowMs))
            ? next with { ReturningMs = world.NowMs }
            : next;

        long SilentMs(Member member) => pulses.GetValueOrDefault(member.Name)?.SilentMs ?? 0;
    }
}
