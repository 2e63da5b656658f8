using System.Collections.Immutable;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Instance;
using Patroni.Raft.Agent.Setup;
using Patroni.Raft.Linux;
using Patroni.Raft.Raft;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Node;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.Replicas;
using Patroni.Raft.StateMachine.Slots;
using Patroni.Raft.StateMachine.Stalls;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Synchronous;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Node;

/// <summary>What people see of the turns: the snapshot from which the API answers, and a line in the log for what is new. Written by the loop alone.</summary>
internal sealed partial class NodeStatus(NodeParts parts, Voter voter, ILogger log, NodeSnapshot? former)
{
    private const long DoubtToldMs = 60_000;
    private readonly IncidentTracker incidents = new();
    private long groupSeenMs = BootClock.NowMs;
    private NodeRule? lastRule;
    private LogLevel? loggedLevel;
    private string lastRefusal = "";
    private string? lastStall;
    private PostgresRole lastRole;
    private bool wasInDoubt;
    private long? doubtToldMs;
    private ImmutableArray<string> notWaitingTold = [];
    private TaskCompletionSource? awaited;
    private volatile NodeSnapshot snapshot = former ?? new()
    {
        Self = voter.Self,
        Scope = voter.Configuration.Current.Scope,
        State = ClusterState.Empty,
        Report = new(),
        LastTurnMs = voter.StartedMs,
        Raft = new("follower", 0, 0, 0, "", 0, 0),
    };

    /// <summary>The node as of the last turn.</summary>
    public NodeSnapshot Snapshot => snapshot;

    /// <summary>Since when the node decides by the same rule, CLOCK_BOOTTIME milliseconds.</summary>
    public long RuleSinceMs { get; private set; }

    /// <summary>Logs a decision that is new, before what follows from it.</summary>
    public void Tell(Decision decision, NodeView view, bool isInDoubt)
    {
        // Clocks that are set again and again are one trouble, not a line each.
        if (isInDoubt && !wasInDoubt && !(view.NowMs - doubtToldMs < DoubtToldMs))
        {
            doubtToldMs = view.NowMs;
            LogDoubt();
        }
        wasInDoubt = isInDoubt;
        string refusal = (view.Server as ServerRefusing)?.Reason ?? "";
        if (refusal != lastRefusal && refusal.Length > 0) LogTrouble(refusal);
        lastRefusal = refusal;
        if (incidents.Next(view) is { } incident) LogTrouble(incident);
        if (decision.Rule != lastRule) (lastRule, RuleSinceMs, loggedLevel) = (decision.Rule, view.NowMs, null);
        LogLevel level = LogPolicy.OfDecision(decision.Rule, view.NowMs - RuleSinceMs);
        if (level == loggedLevel) return;
        loggedLevel = level;
        LogDecision(level, decision.Reason, decision.Rule);
    }

    /// <summary>Completes after the next turn. Thread-safe.</summary>
    public Task NextSnapshotAsync()
    {
        var created = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        return (Interlocked.CompareExchange(ref awaited, created, null) ?? created).Task;
    }

    /// <summary>Makes the snapshot, after what was decided is done or begun.</summary>
    public void Publish(NodeOutput output, NodeMemory known, Observation seen, int serverVersion)
    {
        (NodeView view, Decision decided) = (output.View!, output.Decision!);
        long now = view.NowMs;
        RaftStatus figures = voter.Raft.GetStatus();
        LeaseKeeper lease = known.Lease.Keeper;
        string? stall = StallRules.Note(view);
        if (figures.Leader is not null) groupSeenMs = now;
        snapshot = new()
        {
            Self = voter.Self,
            Scope = voter.Configuration.Current.Scope,
            State = view.State,
            Report = view.Report,
            Postgres = seen.Status,
            Refusal = (seen.Server as ServerRefusing)?.Reason ?? "",
            ServerVersion = serverVersion,
            LeaseAtMs = view.Observed.Raft.Timers.LeaseAtMs,
            LeaseDeadlineMs = lease.Held?.FenceStartMs,
            FailsafeIsActive = view.Observed.Failsafe.Promise is not null || lease.Held is { ByPromises: true } carried && carried.Permits(now),
            Promise = view.Observed.Failsafe.Promise,
            LeaseIsInDoubt = lease.IsInDoubt,
            LeaseEpoch = lease.Held?.Epoch ?? default,
            LastTurnMs = now,
            DcsLastSeenUnixSeconds = figures.Leader is null ? snapshot.DcsLastSeenUnixSeconds : view.UnixNowMs / 1000,
            GroupSilentMs = now - groupSeenMs,
            IsLagUnknown = ReplicaLag.IsUnknown(view, now - groupSeenMs),
            ArchiveWaiting = seen.ArchiveWaiting,
            ArchivingFails = seen.ArchivingFails,
            ArchiveBacklog = view.Observed.Archive.Due,
            DataDisk = known.Disks.Data,
            StoredWalEnd = (view.Data as PresentData)?.WalEnd?.Lsn ?? default,
            Slots = view.Server is ServerStopped ? SlotPlan.OfStored(view) : output.Effects.OfType<MaintainSlots>().FirstOrDefault()?.Plan ?? SlotPlan.Of(view),
            Vip = parts.Addresses.View(now),
            CertificateTrouble = voter.Certificates.Trouble,
            ClientAddress = ClientAddresses.SingleOf(voter.Configuration.Current, view.Report.Port, view.State),
            Site = SiteView.Of(view, seen.Status),
            Rule = decided.Rule,
            Reason = decided.Reason,
            ActionProgress = parts.Actions.Progress is { Length: > 0 } progress ? progress : view.Report.ActionProgress,
            RunningAction = parts.Actions.Running?.Kind,
            Raft = RaftViews.Of(figures),
            IsReplaying = !view.Observed.HasCaughtUp,
            IsRemoved = voter.Raft.IsRemoved,
            Upstream = (view.Server as StandbyServer)?.Upstream,
            Synchronous = SyncView.Of(known.Sync.Progress, now, view.UnixNowMs, seen.Status),
            IsStalled = StallRules.IsDown(view),
            Stall = stall is null ? StallCause.None : StallRules.ReportedCause(view),
            Log = voter.Backlog(),
        };
        Interlocked.Exchange(ref awaited, null)?.SetResult();
        if (stall is not null && stall != lastStall) LogTrouble(stall);
        lastStall = stall;
        // The temporary server of a bootstrap has no role in the cluster. A former primary reports its role while it is stopped.
        if (view.Report.Role != lastRole && view.Observed.Action.Running != ActionKind.Initialize
            && (view.Report.Role != PostgresRole.Primary || view.Server is PrimaryServer))
        {
            LogRole(NameText.Words(view.Report.Role));
            lastRole = view.Report.Role;
        }
        if (seen.Status is not null && snapshot.Synchronous is { NotWaiting: var exempt } && !exempt.SequenceEqual(notWaitingTold))
        {
            if (!exempt.IsEmpty) LogNotWaiting(string.Join("; ", exempt));
            notWaitingTold = exempt;
        }
    }

    [LoggerMessage(Level = LogLevel.Warning,
        Message =
            "The system clock jumped forward: the time was changed, or this machine was suspended. The agent must renew "
                + "its lease now, and stops PostgreSQL early if there is no quorum")]
    private partial void LogDoubt();

    [LoggerMessage(Level = LogLevel.Warning, Message = "{Reason}")]
    private partial void LogTrouble(string reason);

    [LoggerMessage(Message = "{Reason} [{Rule}]")]
    private partial void LogDecision(LogLevel level, string reason, string rule);

    [LoggerMessage(Level = LogLevel.Warning, Message = "synchronous_commit is off or local for {Who}. These commits do "
        + "not wait for a standby, so a failover can lose them despite synchronous_mode")]
    private partial void LogNotWaiting(string who);

    [LoggerMessage(Level = LogLevel.Information, Message = "PostgreSQL's role is now {Role}")]
    private partial void LogRole(string role);
}
