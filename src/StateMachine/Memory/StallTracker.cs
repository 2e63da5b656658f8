using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Memory;

/// <summary>Why a primary that runs may not be serving its clients.</summary>
public enum StallCause
{
    /// <summary>There is no sign of a stall.</summary>
    None,
    /// <summary>The postmaster does not answer new connections from its own host.</summary>
    NotAccepting,
    /// <summary>A shutdown that the agent did not order is waiting for sessions to end.</summary>
    ShuttingDown,
    /// <summary>Clients wait for WAL, and the flush position stands still.</summary>
    WalStuck,
    /// <summary>No standby can open a connection to the primary.</summary>
    Unreachable,
    /// <summary>PostgreSQL crashes again and again.</summary>
    CrashLoop,
    /// <summary>A commit waits for a standby, and a WAL sender sends nothing although its standby is ready for more.</summary>
    SenderStuck,
    /// <summary>Every new connection ends in an error, because the postmaster cannot fork or a shared catalog is damaged.</summary>
    FailingLogins,
    /// <summary>A transaction locks a shared catalog that every login reads.</summary>
    CatalogLocked,
    /// <summary>Commits wait for a standby, and PostgreSQL does not apply the new synchronous_standby_names.</summary>
    SyncNotApplied,
}

/// <summary>What the leader has seen of its own PostgreSQL's service, and for how long. <see cref="Stalls.StallRules"/> says what follows from it.</summary>
public sealed record StallTracker
{
    /// <summary>The period in which crashes are counted.</summary>
    internal const long CrashWindowMs = 60_000;

    /// <summary>Between two turns further apart, this machine may have stood still.</summary>
    private const long LongestGapMs = 2_000;

    /// <summary>Nothing has been seen.</summary>
    public static StallTracker None { get; } = new();

    /// <summary>The present sign of a stall.</summary>
    public StallCause Cause { get; private init; }

    /// <summary>For how long there has been such a sign without a break.</summary>
    public long StalledMs { get; private init; }

    /// <summary>Whether the cause may concern only some connections, so that each statement of a client restarts the timeout.</summary>
    internal bool SparesOpenSessions => Cause is StallCause.Unreachable or StallCause.FailingLogins;

    /// <summary>Whether clients were served since the standbys lost contact, or since new connections began to fail.</summary>
    public bool ServesClients { get; private init; }

    /// <summary>The flush position after the last commit since the standbys lost contact. A failover needs a standby that has it.</summary>
    internal Lsn CommitLsn { get; private init; }

    /// <summary>The crashes within <see cref="CrashWindowMs"/>, CLOCK_BOOTTIME milliseconds.</summary>
    internal ImmutableList<long> CrashesMs { get; private init; } = [];

    /// <summary>When the present series of crashes began, Unix milliseconds.</summary>
    internal long FirstCrashUnixMs { get; private init; }

    private Epoch Epoch { get; init; }
    private long SeenMs { get; init; }
    private PrimaryServer? LastLook { get; init; }
    private long LookedMs { get; init; }
    private bool IsWalStuck { get; init; }
    private bool IsCommitStuck { get; init; }
    private bool IsSenderStuck { get; init; }

    /// <summary>The flush position at which a commit was seen waiting. It stays until a standby has confirmed it.</summary>
    private Lsn AwaitedLsn { get; init; }

    /// <summary>Whether <see cref="AwaitedLsn"/> is from an earlier look. The client may have cancelled its wait since.</summary>
    private bool IsCommitUnconfirmed { get; init; }

    private long? UnreachableSinceMs { get; init; }
    private PrimaryActivity? Baseline { get; init; }
    private int Run { get; init; }
    private int? SharedMemoryId { get; init; }

    /// <summary>Takes note of one turn.</summary>
    /// <param name="world">The look at the world.</param>
    /// <param name="probe">The latest probe of the leader's port.</param>
    /// <param name="lookedMs">When the look at PostgreSQL began.</param>
    /// <param name="renewedMs">When this node applied the last renewal of the lease.</param>
    /// <param name="namesFail">Whether the attempts to change synchronous_standby_names fail.</param>
    internal StallTracker Observe(NodeObservation world, PortProbe probe, long lookedMs, long renewedMs, bool namesFail = false)
    {
        if (StallLimits.Target(world.State) is not { } target || target.Leader != world.Self) return None;
        // Crashes that leave the window during the stop must not call off the failover.
        if (world.Action.Running is ActionKind.Stop && Cause == StallCause.CrashLoop) return this;
        // A stop or a restart that the agent ordered has limits of its own, and is no crash.
        if (world.Action.Running is ActionKind.Stop or ActionKind.Restart && Cause != StallCause.CrashLoop) return None;
        StallTracker known = Epoch == target.Epoch ? this : None with { Epoch = target.Epoch };
        if (world.Action.Running is null && world.Action.IsOutdated) return known;
        if (world.Action.Running is null or ActionKind.Follow && world.Server is ServerStopped or ServerRemnants)
        {
            // After the fence, the cause is needed for the release.
            bool isOver = known.Cause != StallCause.None && (StallLimits.AwaitsShutdown(world, known) || world.State.Settings.Pause);
            return isOver ? known with { Cause = StallCause.None, StalledMs = 0 } : known;
        }

        if (lookedMs > known.LookedMs) known = known.CountCrashes(world, lookedMs).Looked(world, lookedMs);
        bool isUnreachable = StallLimits.HasQuorum(world, renewedMs) && StallLimits.IsUnreachable(world.State);
        bool isFailing = probe.Epoch == target.Epoch && probe.Answer == PortAnswer.Failed;
        known = isUnreachable || isFailing ? known.WatchClients(world, lookedMs) : known.Reached();
        bool isSilent = probe.Epoch == target.Epoch && probe.Answer == PortAnswer.Silent;
        StallCause cause = world.Server switch
        {
            StandbyServer or ServerUnresponsive or ServerRefusing when world.State.IsStandbyCluster && isSilent => StallCause.NotAccepting,
            _ when world.State.IsStandbyCluster => StallCause.None,
            _ when known.CrashesMs.Count > 0 && known.CrashesMs.Count >= StallLimits.CrashLimit(world, known) => StallCause.CrashLoop,
            not (PrimaryServer or ServerUnresponsive or ServerRefusing or ServerStarting { IsStopping: true }) => StallCause.None,
            _ when isSilent => StallCause.NotAccepting,
            PrimaryServer { IsShuttingDown: true } or ServerStarting => StallCause.ShuttingDown,
            _ when known.IsWalStuck => StallCause.WalStuck,
            _ when isFailing => StallCause.FailingLogins,
            // A postmaster that is too busy to answer its own host says nothing about the network.
            _ when isUnreachable && !probe.IsBusy => StallCause.Unreachable,
            _ when known.IsSenderStuck => StallCause.SenderStuck,
            ServerUnresponsive { LockedBy: not null } => StallCause.CatalogLocked,
            // The cause stays when the load balancer has taken the waiting clients away.
            _ when namesFail && (known.IsCommitStuck || known.Cause == StallCause.SyncNotApplied) => StallCause.SyncNotApplied,
            _ => StallCause.None,
        };
        if (cause == StallCause.None && known.Cause == StallCause.None) return known;
        bool goesOn = cause != StallCause.None && known.Cause != StallCause.None && NeedsOperator(cause) == NeedsOperator(known.Cause);
        long stalledMs = goesOn ? known.StalledMs + Math.Min(world.NowMs - known.SeenMs, LongestGapMs) : 0;
        // The agent first makes a shutdown fast, and fences only if that takes too long. Time in which it may do neither does not count.
        bool isLeftAlone = cause == StallCause.ShuttingDown && StallLimits.WhyNothingIsDone(world) is not null;
        return known with
        {
            Cause = cause,
            StalledMs = isLeftAlone ? Math.Min(stalledMs, StallLimits.ReportAfterMs) : stalledMs,
            SeenMs = world.NowMs,
        };
    }

    /// <summary>Whether a cause only fails the health checks. Its duration must not count towards a failover for another cause.</summary>
    internal static bool NeedsOperator(StallCause cause) => cause is StallCause.CatalogLocked or StallCause.SyncNotApplied;

    /// <summary>In a fast crash loop the agent's query rarely succeeds, so the shared memory decides where it is known.</summary>
    private StallTracker CountCrashes(NodeObservation world, long lookedMs)
    {
        ImmutableList<long> crashes = CrashesMs.IsEmpty ? CrashesMs : CrashesMs.RemoveAll(atMs => lookedMs - atMs > CrashWindowMs);
        int? memory = world.Server.SharedMemoryId ?? SharedMemoryId;
        int run = world.Server is PrimaryServer { Activity: { } now } ? now.Run : Run;
        bool hasRestarted = SharedMemoryId is null ? Run != 0 && run != 0 && run != Run : memory != SharedMemoryId;
        // In pause the operator restarts PostgreSQL by hand.
        bool hasCrashed = hasRestarted && !world.State.Settings.Pause && !world.State.IsStandbyCluster;
        if (run == Run && memory == SharedMemoryId && crashes == CrashesMs) return this;
        return this with
        {
            Run = run,
            SharedMemoryId = memory,
            FirstCrashUnixMs = hasCrashed && crashes.IsEmpty ? world.UnixNowMs : FirstCrashUnixMs,
            CrashesMs = hasCrashed ? crashes.Add(lookedMs) : crashes,
        };
    }

    private StallTracker Looked(NodeObservation world, long lookedMs)
    {
        if (world.Server is not PrimaryServer { Activity: { } now } server)
            return this with { LookedMs = lookedMs, IsWalStuck = false, IsCommitStuck = false, IsSenderStuck = false };
        bool isCommitStuck = now.WaitsSince(LastLook?.Activity);
        bool isUnconfirmed = AwaitedLsn.IsValid
            && !world.State.Members.Keys.Any(member => ServerFacts.RowOf(server, member)?.FlushLsn >= AwaitedLsn);
        return this with
        {
            LookedMs = lookedMs,
            LastLook = server,
            IsWalStuck = now.WaitsForWal && now.FlushLsn == LastLook?.Activity?.FlushLsn,
            IsCommitStuck = isCommitStuck,
            IsCommitUnconfirmed = isUnconfirmed,
            AwaitedLsn = isUnconfirmed ? AwaitedLsn : now.WaitingXid != 0 ? now.FlushLsn : default,
            IsSenderStuck = isCommitStuck && world.State.Members.Values.Any(member => IsStarved(member, LastLook!, server)),
        };
    }

    /// <summary>
    /// Whether a standby has all that its WAL sender sent, and gets none of the newer WAL. If the standby or the network
    /// hung, the sender would be ahead of it. A stopped sender reads no replies, so the standby's own report counts too.
    /// </summary>
    private static bool IsStarved(Member member, PrimaryServer before, PrimaryServer now) =>
        ServerFacts.RowOf(now, member.Name) is { IsStreaming: true, SentLsn.IsValid: true } row
        && row.SentLsn == ServerFacts.RowOf(before, member.Name)?.SentLsn && row.SentLsn < before.Activity!.FlushLsn
        && (row.FlushLsn >= row.SentLsn || member.Report.ReachedLsn == row.SentLsn);

    private StallTracker Reached() =>
        UnreachableSinceMs is null ? this : this with { UnreachableSinceMs = null, Baseline = null, ServesClients = false, CommitLsn = default };

    /// <summary>
    /// A client that is served while no standby can connect shows that only the replication network is broken. While forks fail, it
    /// shows that the server is overloaded, and a failover would only move the load.
    /// </summary>
    private StallTracker WatchClients(NodeObservation world, long lookedMs)
    {
        if (UnreachableSinceMs is not { } since) return this with { UnreachableSinceMs = world.NowMs };
        if (lookedMs < since || world.Server is not PrimaryServer { Activity: { } now }) return this;
        if (Baseline is not { } before) return this with { Baseline = now };
        // In strict mode this primary cannot continue alone, so statements that wait for no standby do not keep it.
        // Nor do commits whose clients cancel the wait, which would otherwise put off the failover for ever.
        if ((IsCommitStuck || IsCommitUnconfirmed) && StrictRules.NeedsStandby(world.State, world.Self))
            return this with { Baseline = now, ServesClients = false, CommitLsn = default };
        bool commits = now.HasCommitsSince(before);
        if (!commits && now.RemoteStatementUs <= before.RemoteStatementUs) return this;
        return this with
        {
            Baseline = commits ? now : before with { RemoteStatementUs = now.RemoteStatementUs },
            ServesClients = true,
            CommitLsn = commits ? now.FlushLsn : CommitLsn,
            StalledMs = SparesOpenSessions ? 0 : StalledMs,
        };
    }
}
