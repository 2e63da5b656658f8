using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Stalls;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Decisions;

/// <summary>A question of a node, and what follows from it.</summary>
/// <param name="When">When it has an answer, for the documentation.</param>
/// <param name="Decide">The decision; null when the next row is asked.</param>
public sealed record NodeRow(string When, Func<NodeView, Decision?> Decide);

/// <summary>
/// What one node does next. Pure: the same view gives the same decision. Order matters and is the order of danger: data of another
/// cluster, a writable instance without a lease, remnants of processes, then the running action, then what the cluster's phase asks for.
/// </summary>
public static partial class NodeDecisions
{
    /// <summary>Names the leadership, vacancy or claim in force; results of actions count only within the same one.</summary>
    public static string ContextOf(ClusterState state) => state.Leadership switch
    {
        Initializing initializing => $"claim {initializing.Claim.ClaimIndex}",
        Vacant vacant => $"vacancy {vacant.Vacancy.Id}",
        Elected elected => $"epoch {elected.Lease.Epoch}",
        Led led => $"epoch {led.Lease.Epoch}",
        _ => "",
    };

    /// <summary>What a node asks itself, in the order of danger. The first row that has an answer decides, and the last ones always have one.</summary>
    public static ImmutableArray<NodeRow> Table { get; } =
    [
        new("The node's name or address conflicts with a registered node.", Unregistrable),
        new("Another host uses the data directory.", TakenDirectory),
        new("The data directory belongs to another cluster.", ForeignData),
        new("PostgreSQL may accept writes without a lease, or processes outlived the postmaster.", Fencing),
        new("An operation, such as a start or a clone, is in progress.", Busy),
        new("The agent has not caught up with the Raft log yet.", NotCurrent),
        new("The agent is shutting down and has no quorum to release its lease.", Unheard),
        new("The agent is releasing its lease.", Releasing),
        new("A disk is full, failing or hung.", DiskTrouble),
        new("The data went back in time.", WhenReverted),
        new("The local primary runs but does not serve clients.", WhenStalled),
        new("The agent is shutting down.", static view => LeaveSetFirst(view, Shutdown(view))),
        new("The member is manually fenced.", static view => LeaveSetFirst(view, Fenced(view))),
        new("The member is a synchronous standby, and the primary is down.", Pledge),
        new("An operator requested a restart or a re-clone.", static view => LeaveSetFirst(view, Requested(view))),
        new("Poolers are paused for a switchover from this member.", StayDown),
        new("The cluster is a standby cluster.", InStandbyCluster),
        new("The cluster is not initialized.", static view => view.State.Leadership is Uninitialized ? WhenUninitialized(view) : null),
        new("A member is initializing the cluster.",
            static view => view.State.Leadership is Initializing { Claim: var claim } ? WhenInitializing(view, claim) : null),
        new("The cluster has no leader.", static view => view.State.Leadership is Vacant { Vacancy: var vacancy } ? WhenVacant(view, vacancy) : null),
        new("The member is the primary, and its lease expired without a quorum.", WithoutQuorum),
        new("The member is the leader.", static view => view.State.Leader == view.Self ? WhenLeading(view) : null),
        new("Another member is the leader.", WhenFollowing),
    ];

    /// <summary>Decides.</summary>
    public static Decision Decide(NodeView view)
    {
        if (view.Kind == PeerKind.Witness) return OfWitness(view);
        foreach (NodeRow row in Table)
            if (row.Decide(view) is { } decision) return decision;
        throw new InvalidOperationException($"No row of {nameof(Table)} handles the phase {view.State.Leadership.Phase}.");
    }

    /// <summary>There is nothing to do under a leader, which may be this node.</summary>
    private static Decision AtRest(NodeName self, NodeName leader) => self == leader
        ? Decision.Wait(NodeRule.LeaderSteady, $"no action. I am ({self}), the leader with the lock")
        : Decision.Wait(NodeRule.FollowSteady, $"no action. I am ({self}), a secondary, and following a leader ({leader})");

    /// <summary>Why this node may not be a part of the cluster, as far as it knows; null when it may.</summary>
    public static RegistrationRefusal? RefusalOf(NodeView view) =>
        view.StateIsCurrent && view.RaftAddress.Length > 0
            ? RegistrationRules.Of(view.State, view.Self, view.RaftAddress, view.Kind)
            : null;

    /// <summary>A voter without PostgreSQL has nothing to decide but whether it can go on.</summary>
    private static Decision OfWitness(NodeView view) =>
        view.Disks.Raft.State == DiskState.Hung
            // As a node with PostgreSQL does: a Raft leader that cannot write keeps its followers waiting.
            ? Decision.Do(NodeRule.DiskEnd, $"{view.Disks.Raft.Reason}; the witness exits so that it does not block the Raft group", new EndAgent(true))
            : RefusalOf(view) is { } refusal ? Decision.Do(refusal.Rule, refusal.Reason, new EndAgent(true))
            : Decision.Wait(NodeRule.WitnessSteady, $"no action. I am ({view.Self}), a witness");

    private static Decision? Unregistrable(NodeView view) => RefusalOf(view) is { } refusal
        ? Decision.Do(refusal.Rule, refusal.Reason, view.MayBeWritable ? new Fence() : new EndAgent(true))
        : null;

    private static Decision? ForeignData(NodeView view)
    {
        if (!view.StateIsCurrent || view.State.SystemIdentifier == 0
            || view.Data is not PresentData data || data.SystemIdentifier == view.State.SystemIdentifier) return null;
        // Its claim expired before it was done, and another node was quicker.
        if (data.IsUnused && view.Server is ServerStopped)
        {
            if (view.IsBusy || view.ShutdownRequested) return null;
            return TooSoon(view, ActionKind.RemoveData)
                ? Decision.Wait(NodeRule.InitSuperseded, $"clearing the data directory failed: {WhyLater(view, ActionKind.RemoveData)}")
                : Decision.Do(NodeRule.InitSuperseded,
                    $"another member bootstrapped the cluster first (system identifier {view.State.SystemIdentifier}); clearing the unused local data directory "
                        + $"(system identifier {data.SystemIdentifier})",
                    new RunAction(new RemoveDataAction(PermitFor(view, DataDefect.OwnLeftovers, "another node created the cluster"))));
        }
        return Decision.Do(NodeRule.DataForeign,
            $"system ID mismatch: the data directory has system identifier {data.SystemIdentifier}, but the cluster has {view.State.SystemIdentifier}; correct "
                + "postgresql.data_dir, or move the directory away and start the agent again to clone this member",
            new EndAgent(true));
    }

    /// <summary>No instance may commit without a lease; remnants may never outlive their postmaster.</summary>
    private static Decision? Fencing(NodeView view)
    {
        // While an action runs, initdb, pg_rewind and their children are processes of the instance too.
        if (view.Server is ServerRemnants remnants && !view.IsBusy)
            return Decision.Do(NodeRule.FenceRemnants, $"the postmaster has exited; killing its remaining processes ({remnants.Count})", new Fence());
        if (!view.MayBeWritable || view.Server is ServerStopped && !view.IsBusy) return null;
        if (MayBeWritableNow(view)) return null;
        string reason = view.Lease is null
            ? "killing PostgreSQL (automatic fencing): it may accept writes, but this member holds no lease"
            : $"killing PostgreSQL (automatic fencing): it may accept writes, but the lease of epoch {view.Lease.Epoch} is no longer valid";
        return view.RunningAction is null
            ? Decision.Do(NodeRule.FenceNoLease, reason, new Fence())
            : Decision.Do(NodeRule.FenceNoLease, reason, new CancelAction(), new Fence());
    }

    private static bool MayBeWritableNow(NodeView view)
    {
        // Nobody leads, and this node has proposed nothing by which it could have come to lead without knowing it.
        if (view.Lease is not { } held) return view.StateIsCurrent && view.State.Leadership is Uninitialized or Initializing;
        if (!held.Permits(view.NowMs)) return false;
        return !view.StateIsCurrent || view.State.Leadership switch
        {
            Initializing { Claim: var claim } => claim.Node == view.Self && held.Epoch == LeaseKeeper.EpochOf(view.State, claim),
            _ => view.State.Lease is { } lease && lease.Holder == view.Self && lease.Epoch == held.Epoch,
        };
    }

    /// <summary>
    /// Whether this data is not the cluster's: of another system, or there is no cluster yet. What people run with it is theirs. It is not armed, not fenced
    /// and not stopped, unless this node has proposed to adopt it.
    /// </summary>
    public static bool IsStranger(ClusterState state, DataView data) => data is PresentData present && present.SystemIdentifier != state.SystemIdentifier;

    private static Decision? Busy(NodeView view)
    {
        if (view.RunningAction is not { } action)
            return view.IsOutdated ? Decision.Wait(NodeRule.ActionLookAgain, "checking the state of PostgreSQL after the last operation") : null;
        if (action == ActionKind.Initialize && !(view.State.Leadership is Initializing { Claim: var claim } && claim.Node == view.Self) && view.StateIsCurrent)
            return Decision.Do(NodeRule.InitClaimLost, "cancelling the bootstrap, because this member no longer holds the initialization claim", new CancelAction());
        if (action is ActionKind.Clone && view.ShutdownRequested)
            return Decision.Do(NodeRule.ShutdownCancel, "the agent is shutting down; cancelling the clone, which starts again at the next agent start", new CancelAction());
        if (action == ActionKind.StartPrimary && FailOverFromStart(view) is { } failover) return failover;
        if (StartsReadOnlyInVain(view))
            return Decision.Do(NodeRule.QuorumBack, "the quorum is back; no longer waiting for the read-only start", new CancelAction());
        // Nothing ends a copy from a machine that stands still: its connections live, and nothing comes. What it had is of the past by now.
        if (view is { CopiedLeader: { } source, StateIsCurrent: true, State.Leadership: Led led } && led.Lease.Holder != source)
            return Decision.Do(NodeRule.ActionSourceLost, $"cancelling the {action} operation that copies data from {source}, because {led.Lease.Holder} is now the leader", new CancelAction());
        return Decision.Wait(NodeRule.ActionRunning, $"the {action} operation is in progress");
    }

    /// <summary>Why a node does nothing that operators ask of it before it has heard from its group.</summary>
    public const string WhyNotCurrent = "this node has not reached a quorum of the Raft group since it started";

    private static Decision? NotCurrent(NodeView view) =>
        view.StateIsCurrent ? null
        : view.ShutdownRequested ? StopThenEnd(view, NodeRule.ShutdownNotCurrent, "the agent is shutting down before it has reached the Raft group")
        // Whoever asks would wait, and what this node knows of the cluster may be long over.
        : view.Request == NodeRequest.Restart ? Decision.Do(NodeRule.OperatorRestartRefused, WhyNotCurrent, new RefuseRequest(WhyNotCurrent))
        : view.Request == NodeRequest.Reinitialize ? RefuseClone(WhyNotCurrent)
        : ReceivesUnheard(view)
            ? Detach(
                NodeRule.RaftDetach,
                $"disconnecting replication: this replica receives timeline {NewestTimeline(view.Data, view.Server)} instead of timeline {view.FollowMark!.Timeline}, and cannot reach "
                    + "the Raft group to verify the promotion")
        : Decision.Wait(NodeRule.RaftCatchingUp, "waiting for a quorum of the Raft group");

    /// <summary>
    /// The agent was told to end, PostgreSQL is stopped, and for a ttl the log took neither a renewal nor the release: there is no quorum, and the lease is
    /// over on every clock. Nobody is there whom a release could help. A lease without end stays in the log, and people take it from this node.
    /// </summary>
    private static Decision? Unheard(NodeView view)
    {
        if (view.ShutdownAtMs is not { } toldMs || view.Server is not ServerStopped || view.IsBusy) return null;
        if (view.State.Lease is not { } lease || lease.Holder != view.Self) return null;
        if (view.NowMs - Math.Max(view.LeaseAtMs, toldMs) < Math.Max(lease.TtlMs, view.State.Settings.TtlMs)) return null;
        string rest = lease.Unbounded
            ? $"The lease does not expire. To allow a failover when the quorum is back, run: patroni-raft raft expire {view.Self}"
            : "The lease has expired";
        return Decision.Do(NodeRule.ShutdownUnheard, $"PostgreSQL is stopped; the agent exits without releasing the lease, because the Raft group has no quorum. {rest}",
            new EndAgent(false));
    }

    /// <summary>A release once proposed may be accepted at any time: nothing is started under its epoch any more, it is only proposed again.</summary>
    private static Decision? Releasing(NodeView view) =>
        view.Released is { } release && view.State.Lease is { } lease && lease.Epoch == release.Epoch
            ? Decision.Do(NodeRule.LeaseRelease, release.Detail, new GiveAway(release))
            : null;

    private static Decision? Shutdown(NodeView view)
    {
        if (!view.ShutdownRequested) return null;
        // Whom it would matter to hears nothing: should the stand win all the same, its lease runs out unused.
        bool unheard = view.ShutdownAtMs is { } told && view.NowMs - told >= view.State.Settings.TtlMs;
        if (view.State.Vacancy is { } vacancy && vacancy.Stands.ContainsKey(view.Self) && view.Server is not ServerStopped && !unheard)
            return Decision.Do(NodeRule.ShutdownWithdraw, "the agent is shutting down; withdrawing from the leader election",
                new Propose(new WithdrawFromElection(vacancy.Id, view.Self, "the agent is shutting down")));
        if (view.State.Lease is not { } lease || lease.Holder != view.Self)
            return StopThenEnd(view, NodeRule.ShutdownStandby, "the agent is shutting down");
        // It is never renewed again, so there is nothing to wait for before it is given up.
        if (lease.Epoch.Generation != view.State.Generation) return OfFormerGeneration(view, lease);
        if (view.State.Settings.Pause) return LeaveAlone(view);
        if (view.Server is not ServerStopped && StallRules.Hangs(view))
            return Decision.Do(NodeRule.StallFence, $"the agent is shutting down, and {StallRules.Describe(view)}; killing PostgreSQL, because a clean shutdown would hang", new Fence());
        if (view.Server is not ServerStopped)
            return Decision.Do(NodeRule.ShutdownStopLeader, "the agent is shutting down; stopping PostgreSQL cleanly before releasing the lease",
                new RunAction(new StopAction(true)));
        if (view.RenewedEpoch != lease.Epoch) return FirstRenewal();
        return WidenSetAgain(view, lease) ?? Decision.Do(NodeRule.ShutdownRelease, "the agent is shutting down; releasing the lease now that PostgreSQL has stopped",
            new GiveAway(new ReleaseLeader(lease.Epoch, view.Self, VacancyReason.Shutdown, $"{view.Self} was shut down", ShutdownLsn(view), null)));
    }

    /// <summary>Before a renewal of its own a release could be mistaken for one that an earlier life left on its way.</summary>
    private static Decision FirstRenewal() =>
        Decision.Wait(NodeRule.LeaseFirstRenewal,
            "this member holds the lease; waiting for the first lease renewal before continuing");

    private static Decision StopThenEnd(NodeView view, NodeRule rule, string reason)
    {
        if (view.Server is ServerStopped) return Decision.Do(rule, reason, new EndAgent(false));
        // A standby that an agent of this product started is in a directory that says so.
        bool isPeoples = RunsAsPrimary(view.Server) || (view.Server is StandbyServer && !view.IsManaged);
        if (isPeoples && !view.MayBeWritable && IsStranger(view.State, view.Data))
            return Decision.Do(NodeRule.ShutdownNotAdopted, "the agent is shutting down; PostgreSQL keeps running, because the agent has not adopted it yet", new EndAgent(false));
        return view.State.Settings.Pause && (!view.MayBeWritable || view.Lease is { Unbounded: true })
            ? Decision.Do(NodeRule.PauseLeaveRunning, "the agent is shutting down; PostgreSQL keeps running, because the cluster is paused", new EndAgent(false))
            : Decision.Do(rule, reason, new RunAction(new StopAction(false)));
    }

    /// <summary>
    /// The holder's agent ends in pause: a PostgreSQL that runs goes on without it, once the log says that its lease needs no renewals. One that
    /// people stopped needs no such protection: its lease gets an end first, or nobody could lead again before people take it back.
    /// </summary>
    private static Decision LeaveAlone(NodeView view)
    {
        bool stopped = view.Server is ServerStopped;
        if (stopped ? view.State.Lease is { Unbounded: false } : view.Lease is { Unbounded: true })
            return Decision.Do(NodeRule.PauseLeaveRunning, "the agent is shutting down; PostgreSQL is left unchanged, because the cluster is paused", new EndAgent(false));
        return stopped
            ? Decision.Wait(NodeRule.PauseAwaitBounded, "PostgreSQL is stopped; the agent exits as soon as the Raft log records that the lease can expire again")
            : Decision.Wait(NodeRule.PauseAwaitUnbounded, "the cluster is paused; the agent exits as soon as the Raft log records the lease as non-expiring");
    }

    /// <summary>
    /// Location of the shutdown checkpoint, when there is a clean one: whoever has it has everything. A standby writes none, and what its files tell may be
    /// older than what it has. The checkpoint of data that went back in time is not the end of anything.
    /// </summary>
    private static Lsn<CheckpointStart> ShutdownLsn(NodeView view) =>
        view is { MissingWal: null, Data: PresentData { ShutDownCleanly: true, IsStandby: false } data } ? data.ControlLsn.As<CheckpointStart>() : default;

    private static bool FailedHere(NodeView view, ActionKind kind) =>
        view.LastAction is { Succeeded: false } last && last.Kind == kind && last.Context == ContextOf(view.State);

    /// <summary>After a failed action the same is tried again only after a pause, which grows (<see cref="ActionAttempts.PauseMs"/>).</summary>
    private static bool TooSoon(NodeView view, ActionKind kind) =>
        AttemptsOf(view, kind) is { } failed && view.NowMs - failed.EndedMs < PauseMs(view, kind, failed);

    /// <summary>The same, as far as the failures are of the leadership or vacancy in force: under another it may well succeed.</summary>
    private static bool TooSoonHere(NodeView view, ActionKind kind) =>
        TooSoon(view, kind) && AttemptsOf(view, kind)!.Context == ContextOf(view.State);

    /// <summary>What keeps failing here, for operators, also while it is tried once more; null when nothing does.</summary>
    public static string? WhatFails(NodeView view)
    {
        if (!view.AreMarksKnown)
            return "the agent starts no operation, because patroni.raft.promoting or patroni.raft.following in the data directory cannot be read; check the owner and permissions of these files";
        bool runs = view.Server is PrimaryServer or StandbyServer;
        (ActionKind kind, string what)? failing =
            view.State.SystemIdentifier == 0 && AttemptsOf(view, ActionKind.Initialize) is not null ? (ActionKind.Initialize, "the bootstrap failed")
            : view.Data is not PresentData && AttemptsOf(view, ActionKind.Clone) is not null ? (ActionKind.Clone, "cloning failed")
            : runs ? null
            : AttemptsOf(view, ActionKind.Rewind) is not null ? (ActionKind.Rewind, "pg_rewind failed")
            : AttemptsOf(view, ActionKind.StartStandby) is not null ? (ActionKind.StartStandby, "PostgreSQL does not start")
            : null;
        if (view is { Data: UnusableData unusable, Server: ServerStopped, Disks.IsTroubled: false }) return unusable.Reason;
        if (failing is { } found) return $"{found.what}: {WhyLater(view, found.kind)}";
        if (view.MissingWal is { } missing) return WhyNotElectable(view, missing);
        if (WhyStoppedInPause(view) is { } paused) return paused;
        if (IsCutOffFromRemote(view))
            return $"no WAL arrives from the remote primary{(view.RemoteProblem.Length > 0 ? $" ({view.RemoteProblem})" : "")}; check the remote primary and the network";
        return view.Server is StandbyServer && CircleOf(view) is { } circle ? $"the replicatefrom tags form a cycle ({circle}), so this member streams from the leader; correct the tags" : null;
    }

    /// <summary>Why it failed and when it is tried again. The pause, not what is left of it: who reads it sees the same sentence until then.</summary>
    private static string WhyLater(NodeView view, ActionKind kind)
    {
        FailedAttempts failed = AttemptsOf(view, kind)!;
        string times = failed.Count > 1 ? $" ({failed.Count} times in a row)" : "";
        return $"{failed.Reason}{times}; retrying after {PauseMs(view, kind, failed) / 1000d:0.#} s";
    }

    private static long PauseMs(NodeView view, ActionKind kind, FailedAttempts failed) =>
        ActionAttempts.PauseMs(kind, failed.Count, view.State.Settings.LoopWaitMs);

    private static FailedAttempts? AttemptsOf(NodeView view, ActionKind kind)
    {
        FailedAttempts? counted = view.Attempts.Failed.GetValueOrDefault(kind);
        return view.LastAction is { Succeeded: false } last && last.Kind == kind && (counted is null || counted.EndedMs < last.EndedMs)
            ? new((counted?.Count ?? 0) + 1, last.EndedMs, last.Reason, last.Context)
            : counted;
    }
}
