using Patroni.Raft.StateMachine.Bootstrap;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Failsafe;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Slots;
using Patroni.Raft.StateMachine.Stalls;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Decisions;

/// <summary>Routine proposals: they never wait for an action or for SQL, so that a hung PostgreSQL does not lose the lease by itself.</summary>
public static class RoutineProposals
{
    private const long ClaimIntervalMs = 5_000;
    private const long DoubtIntervalMs = 100;

    /// <summary>Whether this node renews a lease at all: then time says when, else only a change of the world can bring a renewal.</summary>
    public static bool Renews(NodeView view)
    {
        if (!view.StateIsCurrent || view.State.Lease is not { } lease || lease.Holder != view.Self || view.Memory.Lease.Keeper.Released?.Epoch == lease.Epoch
            || lease.Epoch.Generation != view.State.Generation || DiskDecisions.LetsLeaseExpire(view)) return false;
        // Before its first renewal a leadership permits nothing: not to write, not to change the topology, not to be given on.
        return view.Memory.Lease.Keeper.RenewedEpoch == lease.Epoch || view.Observed.Failsafe.Promise is not { } promise
            || promise.Epoch >= lease.Epoch || !FailsafeRules.IsPromised(view);
    }

    /// <summary>The renewal that is due, or null.</summary>
    public static RenewLeader? Renewal(NodeView view, RoutineMemory memory)
    {
        if (!Renews(view) || view.State.Lease is not { } lease) return null;
        DynamicConfiguration settings = view.State.Settings;
        bool first = memory.ProposedEpoch != lease.Epoch;
        // In pause a lease needs no renewals while something runs that may write; an instance that is stopped needs no such protection.
        bool unbounded = (settings.Pause && view.Server is not ServerStopped) || ClusterStopDecisions.KeepsLease(view);
        bool knowsIdleness = view.State.FeatureLevel >= FeatureLevels.IdleLeaseLevel;
        bool isParked = knowsIdleness && ClusterStopDecisions.KeepsLease(view);
        // What was proposed before the clock may have stood still proves nothing; the pause is for clocks that are set again and again.
        bool doubted = memory.RenewedAtMs < view.LeaseDoubtedSinceMs && view.NowMs - memory.RenewedAtMs >= DoubtIntervalMs;
        // The last one did not get into the log, and nobody tries it any more: there may be a quorum again.
        bool isLost = view.Observed.Raft.Timers.LeaseAtMs < memory.RenewedAtMs && view.NowMs - memory.RenewedAtMs > settings.RetryTimeoutMs;
        long ttlMs = AgentRestartDecisions.TtlMs(view);
        // The renewal interval suits the configured ttl. A lease from before ttl was raised may end sooner.
        bool hasTerms = unbounded == lease.Unbounded && isParked == lease.IsParked
            && (ttlMs == lease.TtlMs || (ttlMs == settings.TtlMs && ttlMs < lease.TtlMs));
        bool isAsked = view.Memory.Sync.Absence?.NeedsRenewal(view.NowMs, memory.RenewedAtMs) == true;
        if (!first && !doubted && !isLost && !isAsked
            && view.NowMs - memory.RenewedAtMs < settings.RenewalIntervalMs && hasTerms) return null;
        Lsn last = view.Server switch
        {
            PrimaryServer primary => primary.WriteLsn,
            StandbyServer standby when view.State.IsStandbyCluster => standby.ReachedLsn,
            _ => lease.KnownLsn,
        };
        return new(lease.Epoch, view.Self, ttlMs, unbounded, last, SlotPositions.Of(view, lease))
        {
            LastRenewalIndex = lease.LastRenewalIndex,
            IsParked = isParked,
            ServedUnixMs = knowsIdleness && view.Memory.Lease.Service is { IsServing: false } down ? down.ServedUnixMs : null,
        };
    }

    /// <summary>
    /// The report that is due, or null. Positions and progress that moved are reported every loop_wait, anything else at once, and all at least three times in
    /// a ttl, except on an idle non-voter.
    /// </summary>
    public static TouchMember? Touch(NodeView view, RoutineMemory memory)
    {
        if (!view.State.Peers.TryGetValue(view.Self, out Peer? peer) || peer.Kind != PeerKind.Data) return null;
        DynamicConfiguration settings = view.State.Settings;
        view.State.Members.TryGetValue(view.Self, out Member? known);
        var touch = TouchMember.At(view.State.FeatureLevel, view.Self, view.Report);
        MemberReport report = ForRules(touch.Report);
        if (view.Observed.Raft.UnderWay.OfType<TouchMember>().Any(sent => ForRules(sent.Report) == report)) return null;
        if (known is null || known.Presence != MemberPresence.Alive) return touch;
        long age = view.NowMs - memory.TouchedAtMs;
        // The reports of many non-voters would compete with the entries of a failover.
        if (view.State.Leadership is Vacant or Elected && !NonVoterRules.TakesPartInElections(view.State, peer) && age < settings.TtlMs / 3) return null;
        if (IsPositionAwaited(view, known) || HasCaughtUp(view, known) || HasReplayNews(view, known)) return touch;
        MemberReport recorded = ForRules(known.Report);
        if (report == recorded) return age >= NonVoterRules.RepeatMs(view.State, known) ? touch : null;
        bool onlyPositions = WithPositionsOf(report, recorded) == recorded;
        return !onlyPositions || age >= settings.LoopWaitMs ? touch : null;
    }

    /// <summary>The renewal of the claim to initialize that is due, or null.</summary>
    public static ClaimInitialization? Claim(NodeView view, RoutineMemory memory) =>
        view.NowMs - memory.ClaimedAtMs >= ClaimIntervalMs && view.Observed.Action.Running == ActionKind.Initialize ? BootstrapDecisions.KeepClaim(view) : null;

    /// <summary>The report of what the guard did, or null. It is made again until the history has it.</summary>
    public static ReportFenced? Fenced(NodeView view) =>
        view.Observed.Fencing.Fenced is { } fence && view.StateIsCurrent
        && view.State.Peers.ContainsKey(view.Self) && !view.State.RecordsFence(view.Self, fence.AtUnixMs)
            ? new(view.Self, fence)
            : null;

    /// <summary>What the cluster is to know of the pooler in front of this node, or null when it does.</summary>
    public static TellProxy? Proxy(NodeView view) =>
        view.StateIsCurrent
        && view.State.Members.TryGetValue(view.Self, out Member? self) && (self.ProxyUrl ?? "") != view.Traits.ProxyUrl
            ? new(view.Self, view.Traits.ProxyUrl)
            : null;

    /// <summary>The order to drop this node's scheduled restart when it is done, stale or no longer meant; or null.</summary>
    public static ClearRestart? OverRestart(NodeView view)
    {
        if (!view.StateIsCurrent || !view.State.Members.TryGetValue(view.Self, out Member? self) || self.ScheduledRestart is not { } restart) return null;
        string? why = restart.WhyOver(view.Observed.Postgres.PostmasterStartUnixUs, PlannedStops.ScheduleUnixMs(view), view.State.Settings);
        if (why is null && view.Observed.Postgres.PostmasterStartUnixUs != 0 && !view.IsBusy && !view.State.Settings.Pause && restart.IsDue(view.UnixNowMs)
            && restart.Conditions.WhyNot(view.Report) is { } mismatch)
            why = $"restart conditions are not satisfied: {mismatch}";
        return why is null ? null : new(view.Self, restart.RequestIndex, why);
    }

    /// <summary>Whether the leader has reported since this standby did that its primary is down. Its agent may wait for the standbys' positions.</summary>
    private static bool IsPositionAwaited(NodeView view, Member known) =>
        view.Report.Flushed is not null && view.State.Leadership is Led { Lease.Holder: var holder } && holder != view.Self
        && view.State.Members.GetValueOrDefault(holder) is { Report.State: PostgresState.Crashed or PostgresState.Stopped } leader
        && leader.LastTouchIndex > known.LastTouchIndex;

    /// <summary>Whether a replay backlog has begun or ended, or has changed while a switchover may wait for it.</summary>
    private static bool HasReplayNews(NodeView view, Member known)
    {
        static bool HasBacklog(MemberReport report) => Takeover.ReplayLag(report) >= CandidateOrder.UsualReplayBytes;
        return view.Report.Tags.FailoverPriority > 0 && (HasBacklog(known.Report) != HasBacklog(view.Report)
            || (HasBacklog(view.Report) && view.Report.ReplayLsn != known.Report.ReplayLsn && view.State.Handover?.IsDue(view.UnixNowMs) == true));
    }

    /// <summary>Whether only an outdated report makes this standby look too far behind to take over, as after a WAL segment switch.</summary>
    private static bool HasCaughtUp(NodeView view, Member known) => IsFarBehind(view, known.Report) && !IsFarBehind(view, view.Report);

    /// <summary>Whether this standby seems too far behind by a look that is older than the primary's position.</summary>
    internal static bool NeedsLook(NodeView view, long lookedMs) => lookedMs < view.Observed.Raft.Timers.LeaseAtMs && IsFarBehind(view, view.Report);

    private static bool IsFarBehind(NodeView view, MemberReport report) =>
        view is { Server: StandbyServer { IsStreaming: true }, State.Lease: { } lease }
        && Lsn.Lag(report.ReachedLsn, lease.KnownLsn) > view.State.Settings.MaximumLagOnFailover;

    /// <summary>
    /// Only the text of a refusal tells untrusted WAL from none. That change waits for the next report, so that it does
    /// not compete with the entries of a failover.
    /// </summary>
    private static MemberReport ForRules(MemberReport report) =>
        report.ReplicationState == ReplicationState.Untrusted ? report with { ReplicationState = ReplicationState.None } : report;

    private static MemberReport WithPositionsOf(MemberReport report, MemberReport other) => report with
    {
        WriteLsn = other.WriteLsn,
        ReceiveLsn = other.ReceiveLsn,
        ReplayLsn = other.ReplayLsn,
        Flushed = report.Flushed is null ? null : other.Flushed ?? report.Flushed,
        ActionProgress = other.ActionProgress,
    };
}
