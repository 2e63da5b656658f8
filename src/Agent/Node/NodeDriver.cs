using Microsoft.Extensions.Logging;
using Patroni.Raft.Agent.Backups;
using Patroni.Raft.Agent.Instance;
using Patroni.Raft.Agent.Loop;
using Patroni.Raft.Agent.Raft;
using Patroni.Raft.Linux;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Node;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Operations;
using Patroni.Raft.StateMachine.Slots;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Agent.Node;

/// <summary>The driver of the core: it shows the core what there is, and has <see cref="NodeParts"/> do what the core says, in that order.</summary>
/// <param name="parts">What observes and acts.</param>
/// <param name="voter">The node.</param>
/// <param name="backups">Runs the backups, and knows their problems.</param>
/// <param name="ended">Gets the exit code, when the core has decided that the agent ends.</param>
/// <param name="former">The last snapshot of the driver that this one replaces, or null.</param>
internal sealed partial class NodeDriver(
    NodeParts parts, Voter voter, BackupManager backups, TaskCompletionSource<int> ended, NodeSnapshot? former) : IDriver
{
    private readonly NodeLook look = new(parts, voter);
    private readonly NodeStatus status = new(parts, voter, parts.Log, former);
    private NodeCore core = new(voter.Self, Proposer.NewNumber(), NodeMemory.Empty);
    private bool wasPaused;

    /// <summary>What the core remembers; for any thread.</summary>
    public NodeMemory State => core.State;

    /// <summary>The node as of the last turn.</summary>
    public NodeSnapshot Snapshot => status.Snapshot;

    public Task NextSnapshotAsync() => status.NextSnapshotAsync();

    /// <summary>Begins with the lease of an earlier life of the agent; before the first turn.</summary>
    public void Inherit(HeldLease left) => core = new(voter.Self, Proposer.NewNumber(), NodeMemory.Empty.Restore(left));

    public void Interrupted() => core.Step(new Interrupted());

    public long? Turn()
    {
        // Another turn could shorten the lease that covers the restart, or begin an action.
        if (voter.Restart.IsGranted) return null;
        long now = BootClock.NowMs;
        AppliedCluster applied = voter.Cluster.Current;
        // Before the mailbox: the core knows of every end that is older than the look.
        if (parts.Looks.Latest is not { } seen) return null;
        while (voter.Mailbox.TryTake(out NodeInput? input)) core.Step(input);
        if (wasPaused && !applied.State.Settings.Pause) parts.Actions.RereadData(seen);
        wasPaused = applied.State.Settings.Pause;
        // Whatever the group does: where a certificate has ended it may have no quorum before a renewed one is taken.
        voter.Certificates.Look();
        voter.Votes.Look(applied, now);
        // The log of an agent that was started again tells the past first. PostgreSQL has long had what was decided since, and must not be given that back.
        if (applied.IsCurrent) Configure(applied.State, seen);

        NodeObservation world = look.Take(applied, seen, core.UpstreamOf(applied.State, seen.Sender), now);
        bool archives = (seen.Status ?? seen.Last)?.Archiver is not null;
        NodeOutput output = core.Step(world with { Report = backups.Monitor.AddProblems(world.Report, archives, voter.Ending) });
        (NodeView view, Decision decision) = (output.View!, output.Decision!);
        status.Tell(decision, view, State.Lease.Keeper.IsInDoubt);
        if (parts.Instance.Group.Length == 0 && voter.Raft.ClusterId != Guid.Empty) parts.Instance.Group = voter.Raft.ClusterId.ToString();
        Carry(output, view);
        parts.Looks.IsSteady = ObservationPace.IsSteady(decision, view, now - status.RuleSinceMs) && !State.Sync.IsChanging;
        parts.Remote.WatchSender(view, seen);
        parts.Looks.AwaitLastWal(view.State, seen);
        status.Publish(output, State, seen, look.ServerVersion);
        backups.Turn(applied, voter.Ending);
        // The answer follows the published snapshot, so that the client's next request sees the result.
        if (parts.Requests.Tracker.IsRestarting && parts.IsFresh(seen)) SettleRestart(Snapshot);
        // The last moment at which the watchdog may be kept alive: the machine then has until the very end of the lease.
        return State.Lease.Keeper.Held is { Unbounded: false } lease && parts.Watchdog.LastKeepAliveMs(lease) is { } last && last > now
            ? Math.Min(output.WakeAtMs, last)
            : output.WakeAtMs;
    }

    private void SettleRestart(NodeSnapshot published) => parts.Requests.Change(requests => requests.Settle(published.Report.State,
        leads: published.State.Leader == published.Self, published.IsPrimary(BootClock.NowMs), answers: published.Postgres is not null, published.Refusal,
        RestartWarnings.Unapplied(published.Report)));

    /// <summary>Brings a changed configuration, dynamic or local, into force when the core lets it: the look of this turn sees the new one.</summary>
    private void Configure(ClusterState state, Observation seen)
    {
        ConfigRead read = parts.Configuration.Read(state, seen, isBusy: !parts.Actions.IsIdleSince(seen));
        if (core.Step(read).Effects is not [TakeConfiguration order]) return;
        parts.Configuration.Take(order, state, seen.Data);
        parts.Awaited.Forget();
        if (order.Step != ConfigurationStep.Files) return;
        var context = new ActionContext(state, seen.Status, default, default);
        parts.Actions.Launch(ActionKind.Follow, null, ActionContexts.ContextOf(state),
            async running => parts.Configuration.Rewritten(await parts.Executor.ReconfigureAsync(order.Upstream, context, running.Token)),
            failure =>
            {
                if (failure is null) parts.Callbacks.Reloaded(State.Callbacks.Told);
            });
    }

    /// <summary>Executes the effects in order. When a required lease is not acknowledged, the core says what remains to be done.</summary>
    private void Carry(NodeOutput output, NodeView view)
    {
        foreach (Effect effect in output.Effects)
        {
            if (effect is not Safeguard safeguard) Execute(effect, view);
            else if (!parts.Fencing.Secure(safeguard))
            {
                Carry(core.Step(new Unheld(output)), view);
                return;
            }
        }
    }

    private void Execute(Effect effect, NodeView view)
    {
        switch (effect)
        {
            case Upkeep upkeep:
                Keep(upkeep, view);
                break;
            case Proposal proposal:
                // A promise may have been given since this turn began.
                if (proposal.Command is StandForElection stand && !parts.Rounds.Given.TryStand(stand.Vacancy)) break;
                voter.Proposer.Post(proposal, TimeSpan.FromMilliseconds(view.State.Settings.RetryTimeoutMs), voter.Mailbox.Wake);
                break;
            case GiveAway release:
                // The next holder takes the addresses at once. Their end here wakes the node.
                if (!parts.Addresses.AreGone(view.NowMs, view.State.Settings.TtlMs)) break;
                // The look may be older than what others started since, so the proof must be recent.
                if ((parts.Instance.Controller.RecentlyStopped ?? parts.Instance.Controller.VerifyStopped()) is { IsCurrent: true })
                    Carry(core.Step(new ProvenStopped(release.Command)), view);
                else parts.Looks.Trigger();
                break;
            case RunAction when parts.Fencing.IsFencing:
                // The fence was begun beside this turn; its end leads to another look.
                break;
            case RunAction run:
                Begin(run, view);
                break;
            case LaunchAction launch:
                Launch(launch, view);
                break;
            case TurnAgain:
                voter.Mailbox.Wake();
                break;
            case CancelAction:
                parts.Actions.Running?.Cancel();
                break;
            case Fence order:
                parts.Fencing.Begin(order, ActionContexts.ContextOf(view.State));
                break;
            case RefuseRequest refusal:
                parts.Requests.Change(requests => requests.Refuse(refusal.Reason, BootClock.NowMs));
                break;
            case RequestCheckpoint:
                parts.Checkpoints.Ask(view.State);
                break;
            case ReadWal:
                if (parts.Looks.Observer.WalFiles.Request()) parts.Looks.Trigger();
                break;
            case PrepareStop order:
                parts.Stops.Begin(order);
                break;
            case RequestFastShutdown:
                parts.Executor.HastenShutdown();
                break;
            case EndAgent end:
                if (!ended.Task.IsCompleted) LogEnding(parts.Log, end.IsError ? "see the reason above" : "shutdown requested");
                ended.TrySetResult(end.IsError ? 1 : 0);
                break;
            case RestartAgent:
                if (!voter.Restart.Grant()) break;
                parts.Watchdog.CoverRestart(view.Lease);
                ended.TrySetResult(0);
                break;
            case RunUpgradeJob job:
                parts.Upgrades.Keep(job.Order, parts.Instance, view.State);
                break;
            case LookAtRemote:
                parts.Remote.Begin();
                break;
            case ReadAcceptedCopy order:
                parts.AcceptedCopy.Read(order.TaskIndex);
                break;
            case SetNames order:
                parts.Names.Set(order, parts.Awaited.Work, parts.Ending);
                break;
            case PreparePoolers order:
                parts.Poolers.Prepare(order.RequestIndex);
                break;
            case PausePoolers order:
                parts.Poolers.Pause(order.Hold, order.OutlastsFailure);
                break;
            case ResumePoolers order:
                parts.Poolers.Resume(order.Hold, order.Poolers);
                break;
            case ForgetDiscarded recorded:
                parts.Looks.Observer.Discarded.Forget(recorded.Wal);
                break;
            case ForgetFence over:
                parts.Guard.Forget(over.Report);
                break;
            default:
                throw new InvalidOperationException($"{effect.GetType().Name} has no executor.");
        }
    }

    private void Keep(Upkeep upkeep, NodeView view)
    {
        switch (upkeep)
        {
            case LookAtRemoteSlots:
                parts.Remote.BeginSlots();
                break;
            case ConfirmName:
                voter.Raft.ConfirmName(voter.Self.Value);
                break;
            case RunCallback due:
                parts.Callbacks.Run(due.Call);
                break;
            case MarkDirectory order:
                parts.Looks.Observer.Want(order.Mark);
                break;
            case RetryUpstream:
                parts.Instance.Controller.Reload();
                break;
            case AnswerStillStarting:
                parts.Requests.Change(static requests => requests.SettleStarting());
                break;
            case AwaitFeedStandbys awaited:
                parts.Awaited.Keep(awaited.Slots, view.Observed.Postgres.PostmasterStartUnixUs);
                break;
            case KeepAddresses addresses:
                parts.Addresses.Turn(addresses.Order, view.NowMs);
                break;
            case AskForPromises order:
                parts.Rounds.Ask(order, view.Report);
                break;
            case ReachHost host:
                parts.Reach.Try(host.Node, view.State);
                break;
            case TendWatchdog:
                parts.Watchdog.Turn(parts.Fencing.IsArmed, State.Lease.Keeper.Held, view.State.Settings);
                break;
            case MaintainSlots slots:
                parts.Slots.Maintain(slots.Plan, view.Observed.Postgres.LookedMs, view.Observed.Postgres.PostmasterStartUnixUs);
                parts.Feeds.Maintain(slots.Plan, view.Observed.Postgres.LookedMs, view.Observed.Postgres.PostmasterStartUnixUs);
                break;
            case AskForHorizons order:
                parts.Horizons.Ask(order, view.State, view.NowMs);
                break;
            case KeepBacklog backlog:
                parts.Backlog.Keep(backlog.Order, view.NowMs);
                break;
            case KeepSpace space:
                parts.Space.Keep(space.Order, view.NowMs);
                break;
            case ProbeArchive probe:
                parts.Restores.Probe(probe, view.Observed.Postgres.SegmentBytes);
                break;
            case SuspendRestore restore:
                parts.Restores.Suspend(restore.IsSuspended);
                break;
            case RemoveCopyRemains:
                parts.AcceptedCopy.RemoveRemains();
                break;
            case ProbeLeader probe:
                parts.Ports.Watch(probe.Target, view.State);
                break;
            case AdvanceWal:
                parts.WalWriter.Advance(view.NowMs);
                break;
            case LookAgain:
                parts.Looks.Trigger();
                break;
            default:
                throw new InvalidOperationException($"{upkeep.GetType().Name} has no executor.");
        }
    }

    private void Begin(RunAction run, NodeView view)
    {
        // An action may replace the directory, which must find it empty.
        parts.Looks.Observer.Want(ManagedMark.Keep);
        string? unprotected = run.NeedsWatchdog ? parts.Watchdog.Activate(view.State.Settings) : null;
        Carry(core.Step(new Begins(run.Action) { Unprotected = unprotected }), view);
    }

    private void Launch(LaunchAction launch, NodeView view)
    {
        NodeAction action = launch.Action;
        var context = new ActionContext(view.State, parts.Looks.Latest?.Status, (view.Server as StandbyServer)?.Timeline ?? default,
            (view.Data as PresentData)?.Incarnation ?? default)
        { FeedStandbys = view.Memory.Slots.FeedStandbys, SegmentBytes = view.Observed.Postgres.SegmentBytes };
        parts.Requests.Change(requests => requests.Before(action));
        Task copyWritten = parts.Configuration.CopyWritten, restoreWritten = parts.Restores.Written;
        parts.Actions.Launch(action.Kind, action.CopiedLeader, ActionContexts.ContextOf(view.State),
            async running =>
            {
                if (running.ReplacesData) await copyWritten.WaitAsync(running.Token);
                if (action is not StopAction) await restoreWritten.WaitAsync(running.Token);
                return await parts.Executor.RunAsync(action, context, running.Token);
            },
            failure =>
            {
                if (failure is null) Succeeded(launch);
                string? rejected = parts.Instance.Former?.ToString();
                parts.Requests.Change(requests => requests.After(action.Kind, failure, rejected, BootClock.NowMs));
            });
    }

    /// <summary>Runs beside the loop.</summary>
    private void Succeeded(LaunchAction launch)
    {
        if (launch.IsReload) parts.Callbacks.Reloaded(State.Callbacks.Told);
        if (launch.Action is CloneAction) parts.Remote.Forget();
        foreach (string copy in launch.UnprovenCopies) parts.TellSlot(copy, SlotFate.Unproven);
        if (launch.Action is StartPrimaryAction or StartStandbyAction or RestartAction or CopySlotsAction && parts.Executor.KeepsFormer)
            parts.Configuration.TakeAgain();
    }

    [LoggerMessage(Level = LogLevel.Information, Message = "The agent is exiting ({Why})")]
    private static partial void LogEnding(ILogger logger, string why);
}
