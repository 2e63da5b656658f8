using Patroni.Raft.StateMachine.Archiving;
using Patroni.Raft.StateMachine.Assessment;
using Patroni.Raft.StateMachine.DataSafety;
using Patroni.Raft.StateMachine.Lease;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Primary;
using Patroni.Raft.StateMachine.Replicas;
using Patroni.Raft.StateMachine.Slots;
using Patroni.Raft.StateMachine.Space;
using Patroni.Raft.StateMachine.Stalls;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Synchronous;
using Patroni.Raft.StateMachine.Tls;
using Patroni.Raft.StateMachine.Upgrades;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Node;

/// <summary>
/// What a node reports of itself: the driver gives what only it knows (addresses, versions, positions), the rest follows from what the node sees and remembers.
/// </summary>
internal static class NodeReport
{
    /// <summary>The driver's report with the identity of the data, which the verdict needs.</summary>
    public static MemberReport OfData(NodeObservation world, ServerView server, NodeMemory known)
    {
        var data = world.Data as PresentData;
        MemberReport? earlier = Earlier(world);
        return world.Report with
        {
            Incarnation = data?.Incarnation ?? earlier?.Incarnation ?? default,
            SystemIdentifier = data?.SystemIdentifier ?? earlier?.SystemIdentifier ?? 0,
            Role = earlier?.Role ?? RoleIn(world.State, world.Self, RoleOf(server, world.Data)),
            Timeline = earlier is not null && IsBeingRenamed(world) ? earlier.Timeline : world.Report.Timeline,
            Origin = known.Actions.Origin,
        };
    }

    /// <summary>Completes the report of <see cref="OfData"/>.</summary>
    public static MemberReport Of(NodeView view)
    {
        (NodeObservation world, ServerView server, NodeMemory known) = (view.Observed, view.Server, view.Memory);
        MemberReport place = world.Postgres.ListensAsBefore && world.State.Members.GetValueOrDefault(world.Self)?.Report is { Host.Length: > 0 } told
            ? told
            : world.Report;
        return PlannedStops.Announce(view.Report, world, known) with
        {
            UsesArchive = RestoreCommandRules.UsesArchive(world),
            LibcVersion = CollationRules.LibcVersion(world.State, world.Self, world.Postgres.Collations),
            Host = place.Host,
            Port = place.Port,
            State = StateOf(world, server, known),
            ReplicationState = ReplicationOf(view),
            Findings = Findings(view),
            MayNotConfirm = !world.Report.Tags.NoSync
                && (known.Sync.LeavingSinceMs is not null || view.Verdict.Revokes(DataUse.Confirm) is not null),
            IsDelayed = world.Server is StandbyServer { AppliesLate: true },
            Libraries = CollationRules.Libraries(world.State, world.Self, world.Postgres.Collations),
            ClaimsCopyTurn = known.Slots.ClaimsCopyTurn,
            HasUnreadyFeeds = FeedSlots.AreUnready(world, known.Slots.Copies),
            RejectedBy = [.. RehearsalRules.RejectedBy(world.Postgres.Rehearsals.Failures)],
            Flushed = Flushed(view),
            IsReverted = Earlier(world)?.IsReverted ?? view.Verdict.Has(DataFinding.Reverted),
            CannotReachLeader = StallRules.CannotReachLeader(world, world.Postgres.PortProbe),
            CannotReachRemote = RemoteOutage.CannotReachRemote(world),
            FeatureLevel = FeatureLevels.SupportedFeatureLevel,
        };
    }

    /// <summary>Until the data can be read, the last report describes it. Another incarnation would mean that it was replaced.</summary>
    private static MemberReport? Earlier(NodeObservation world) =>
        UnreadDataRules.IsAwaited(world) || IsBeingRenamed(world) ? world.State.Members.GetValueOrDefault(world.Self)?.Report : null;

    /// <summary>A change of the major version takes the data directory away for a moment.</summary>
    private static bool IsBeingRenamed(NodeObservation world) => world.Data is not PresentData
        && (world.Upgrade.Stage == UpgradeStage.Switching || world.Action.Running == ActionKind.ChangeVersion);

    /// <summary>The flushed position, or null. Only PostgreSQL's own answer counts, and only for WAL of the recorded timelines.</summary>
    private static WalPosition? Flushed(NodeView view)
    {
        if (view.Data is not PresentData data || data.SystemIdentifier != view.State.SystemIdentifier
            || view.Verdict.Revokes(DataUse.Report) is not null) return null;
        return view.Server switch
        {
            PrimaryServer => data.WalEnd,
            StandbyServer { EndOfWal.IsValid: true } standby => new(standby.Timeline, standby.ReachedLsn),
            _ => null,
        };
    }

    private static ProblemList Findings(NodeView view)
    {
        NodeObservation world = view.Observed;
        // A node without either declines elections: whoever hands leadership over must know that before the primary stops.
        bool isUnprotected = world.Report.WatchdogFailed || FencingDecisions.WhyUnguarded(world) is not null;
        return world.Report.Findings
            .With(FindingKind.Problem, Problems(view).Items)
            .With(FindingKind.NotChecked, NotChecked(world))
            .With(FindingKind.Unfit, MemberReport.Unfitness(view.Memory.Disks.Reason, isUnprotected));
    }

    /// <summary>Several checks can have the same cause, so equal messages are kept.</summary>
    private static MemberProblem[] NotChecked(NodeObservation world) =>
    [
        .. world.Report.Findings.OfKind(FindingKind.NotChecked).Items,
        .. CollationRules.NotChecked(world.Postgres.Collations),
        .. world.Postgres.Rehearsals.NotChecked.DistinctBy(static check => check.Code)
            .Select(static check => new MemberProblem(check.Code, check.Message)),
    ];

    /// <summary>The urgent problems precede those of the driver, which can last for days.</summary>
    private static ProblemList Problems(NodeView view)
    {
        (NodeObservation world, NodeMemory known) = (view.Observed, view.Memory);
        return ProblemList.Of(
        [
            view.Verdict.Find(DataFinding.Restored)?.Problem,
            LostWalDecisions.Problem(view),
            .. known.Problems.Items,
            .. view.Verdict.Defects.Select(static defect => defect.Problem),
            known.Disks.IsTroubled ? new(ProblemCodes.Disk, known.Disks.Reason) : null,
            SyncKeeper.WhyBlocked(known.Sync.Progress, view.Server, view.NowMs) is { } blocked
                ? new(ProblemCodes.CommitsBlocked, blocked)
                : null,
            FencingDecisions.WhyUnguarded(world) is { } unguarded ? new(ProblemCodes.NoGuard, unguarded) : null,
            .. world.Report.Problems.Items,
            LowSpace.Of(world, known.Disks.Data)?.Problem(world.State),
            known.Task?.Problem(world),
            known.Replication.Stream?.Problem(world),
            UpgradeJobs.Problem(world),
            Watchdog(world),
            known.Wait?.Problem(world),
            BacklogRules.Gap(world),
            BacklogRules.Backlog(world),
            CollationRules.Problem(world.State, world.Self, world.Postgres.Collations),
            RecoveryTargetRules.Problem(world),
            world.State.Leader == world.Self ? ProxyRules.Problem(world.State) : null,
            .. RehearsalRules.Problems(world.Postgres.Rehearsals.Failures),
            new(ProblemCodes.Slot, SlotRules.Trouble(world, known.Disks.Data)),
        ]);
    }

    private static MemberProblem? Watchdog(NodeObservation world) =>
        world.Fencing.WatchdogProblem is { } problem ? new(ProblemCodes.Watchdog, $"this member cannot be promoted until its watchdog works: {problem}") : null;

    /// <summary>What waits for a restart receives, and is neither a candidate nor a source.</summary>
    private static ReplicationState ReplicationOf(NodeView view)
    {
        if (view.Server is not StandbyServer { LowLimits: "" } standby) return ReplicationState.None;
        bool restores = view.Traits.RestoresFromArchive;
        return view.Verdict.Revokes(DataUse.Relay) switch
        {
            null when standby.IsStreaming => ReplicationState.Streaming,
            null when restores => ReplicationState.Archive,
            // Only with nostream does archive recovery make a member an upstream for others.
            { } defect when restores && defect.Finding == DataFinding.Unchecked && !view.Traits.NoStream => ReplicationState.Archive,
            _ => standby.IsStreaming ? ReplicationState.Untrusted : ReplicationState.None,
        };
    }

    private static PostgresState StateOf(NodeObservation world, ServerView server, NodeMemory known)
    {
        switch (world.Action.Running)
        {
            case ActionKind.Initialize when world is { Traits.HasCustomBootstrap: true, Action.StartsNewCluster: true }: return PostgresState.BootstrapStarting;
            case ActionKind.Initialize: return Initializing(world);
            case ActionKind.Clone or ActionKind.RemoveData: return PostgresState.CreatingReplica;
            case ActionKind.Restart or ActionKind.CopySlots when world.Action.Interrupts: return PostgresState.Restarting;
            case ActionKind.StartPrimary or ActionKind.StartStandby: return PostgresState.Starting;
            case ActionKind.Stop when world.Action.Interrupts && server is not ServerStopped: return PostgresState.Stopping;
            // The last look is older than the stop that has just ended.
            case null when world.Action is { Interrupts: true, IsOutdated: true } && server is not ServerStopped
                && known.Actions.Last is { Kind: ActionKind.Stop } stop && world.Postgres.LookedMs <= stop.EndedMs:
                return PostgresState.Stopping;
        }
        return server switch
        {
            PrimaryServer or StandbyServer or ServerUnresponsive or ServerRefusing => PostgresState.Running,
            ServerStarting => PostgresState.Starting,
            // What is left may still commit: nobody may take it for stopped.
            ServerRemnants => PostgresState.Stopping,
            _ => StoppedState(world, known),
        };
    }

    private static PostgresState Initializing(NodeObservation world) =>
        world.Traits.HasCustomBootstrap ? PostgresState.CustomBootstrap : PostgresState.Initializing;

    private static PostgresState StoppedState(NodeObservation world, NodeMemory known)
    {
        PostgresState failed = world.Traits.HasCustomBootstrap ? PostgresState.CustomBootstrapFailed : PostgresState.InitdbFailed;
        return world.Data switch
        {
            PresentData { ShutDownCleanly: true } => PostgresState.Stopped,
            PresentData when known.Actions.Last is { Succeeded: false, Kind: ActionKind.StartPrimary or ActionKind.StartStandby } => PostgresState.StartFailed,
            UnusableData when world.Upgrade.Stage >= UpgradeStage.Converting => PostgresState.Stopped,
            _ when IsBeingRenamed(world) => PostgresState.Stopped,
            UnusableData when UnreadDataRules.IsAwaited(world) => PostgresState.Starting,
            // In pause people start and stop it as they like, and by which signal is their business.
            PresentData when world is { StateIsCurrent: true, State.Settings.Pause: true } => PostgresState.Stopped,
            // The control file of a fresh copy is that of a running server.
            PresentData when known.Actions.Last is { Succeeded: true, Kind: ActionKind.Clone or ActionKind.Rewind } => PostgresState.Stopped,
            PresentData { NeverConsistent: true, IsStandby: true } => PostgresState.Stopped,
            // A look at large data takes long, and says nothing about an action that has ended meanwhile.
            PresentData when known.Actions.Last is { Succeeded: true } last && world.Postgres.LookedMs <= last.EndedMs => last.Kind switch
            {
                ActionKind.StartStandby or ActionKind.StartPrimary => PostgresState.Starting,
                ActionKind.RemoveData => PostgresState.CreatingReplica,
                _ => PostgresState.Crashed,
            },
            PresentData => PostgresState.Crashed,
            // The look is from the time when it was under way.
            UnfinishedData { Work: UnfinishedWork.Initialization } when world.Action.IsOutdated => Initializing(world),
            UnfinishedData { Work: UnfinishedWork.Initialization } => failed,
            NoData when world.State.SystemIdentifier == 0 && known.Actions.Attempts.Failed.ContainsKey(ActionKind.Initialize) => failed,
            UnfinishedData => PostgresState.CreatingReplica,
            _ => PostgresState.Uninitialized,
        };
    }

    private static PostgresRole RoleIn(ClusterState state, NodeName self, PostgresRole role) =>
        role == PostgresRole.Replica && state.IsStandbyCluster && state.Leader == self ? PostgresRole.StandbyLeader : role;

    private static PostgresRole RoleOf(ServerView server, DataView data) => server switch
    {
        PrimaryServer => PostgresRole.Primary,
        StandbyServer => PostgresRole.Replica,
        ServerRefusing refusing => refusing.Role,
        _ => data switch
        {
            PresentData { IsStandby: false } => PostgresRole.Primary,
            NoData or UnusableData => PostgresRole.Uninitialized,
            _ => PostgresRole.Replica,
        },
    };
}
