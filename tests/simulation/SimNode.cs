using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Lease;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Node;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.Stalls;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Synchronous;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Simulation;

/// <summary>
/// The agent of a host: a driver of the <see cref="NodeCore"/> that the product drives. It shows the core what there is, and does what the core says; it
/// decides nothing. What takes longer than a moment is done by the parts that it is made of, named like those of the product's agent.
/// </summary>
internal sealed class SimNode : SimHost
{
    private readonly World world;
    private readonly HashSet<Command> inFlight = [];
    private readonly ActionExecutor executor;
    private readonly AwaitedKeeper awaited;
    private readonly NamesKeeper names;
    private readonly SlotMaintenance slots;
    private readonly HorizonWatch horizons;
    private readonly PrimaryReach reach;
    private readonly PortMonitor ports;
    private readonly RemoteLook remote;
    private readonly MarkKeeper marks;
    private readonly CheckpointKeeper checkpoints;
    private readonly SelfReport report;
    private readonly PoolerKeeper poolers;
    private bool turnDue;
    private bool fencing;
    private bool readsWal;
    private bool isWithheld;
    private int timer;
    private long startedMs;
    private long? shutdownAtMs;
    private ulong sequence;

    public SimNode(World world, NodeName name, PeerKind kind) : base(world, name, kind)
    {
        this.world = world;
        executor = new(world, this);
        awaited = new(world, this);
        names = new(world, this, awaited);
        slots = new(world, this);
        horizons = new(world, this);
        reach = new(world, this);
        ports = new(world, this);
        remote = new(world, this);
        marks = new(world, this);
        checkpoints = new(world, this);
        report = new(world, this);
        poolers = new(world, this);
        Promises = new(world, this);
        Broken = new(world, this);
        Watchdog = new(world, this);
        File = new(world, this);
        Upgrade = new(world, this);
        Backups = new(world, this);
        HasRoom = world.Options.Plot != Plot.BestCopy || world.Rng.Chance(0.7);
    }

    public NodeCore Core { get; private set; } = new(default, 0, NodeMemory.Empty);
    /// <summary>Number of this life of the agent, from which ids of proposals are made.</summary>
    public ulong Proposer { get; private set; }
    /// <summary>Whether its disk can take a second copy of the data.</summary>
    public bool HasRoom { get; }

    public NodeFile File { get; }
    public UpgradeModel Upgrade { get; }
    public BackupModel Backups { get; }
    public NodeTraits Traits => File.Traits;
    public WatchdogModel Watchdog { get; }
    public PromiseKeeper Promises { get; }
    public BrokenRules Broken { get; }
    /// <summary>A problem that the agent reports without any effect on the node.</summary>
    public MemberProblem? Reported { get; set; }
    public Decision? LastDecision { get; private set; }

    /// <summary>Whether the agent was told to end.</summary>
    public bool ShutdownRequested { get; set; }
    /// <summary>What an operator asked of the node.</summary>
    public NodeRequest Request
    {
        get => Requests.Observation.Kind;
        set => Requests = value == NodeRequest.Reinitialize ? Requests.AskClone(fromLeader: false) : Requests.AskRestart(null, null) ?? Requests;
    }
    public RequestTracker Requests { get; set; } = RequestTracker.None;
    /// <summary>The restored copy that an operator has accepted, until the primary takes it.</summary>
    public Wal? RestoredCopy { get; set; }
    private AcceptedCopy? AcceptedCopy { get; set; }

    /// <summary>The lease proof in force on this host, in the agent or left behind for the guard.</summary>
    public HeldLease? Held => AgentUp ? Broken.Believe(Core.State.Lease.Keeper.Held) : Guard.Lease;

    /// <summary>What <c>/primary</c> answers now, from the agent's last knowledge.</summary>
    public bool AnswersAsPrimary =>
        AgentUp && !IsFrozen && !IsInDoubt && HasPostgres && Pg.State == Processes.Primary && !isWithheld && State.Leadership is Led
            && Held is { } held
            && HeldLease.AnswersAsLeader(State, Name, held.Epoch, Broken.AnswerUntil(held.FenceStartMs), LocalMs);

    /// <summary>What <c>/primary</c> looks at: the core's doubt, and whether its next turn will doubt.</summary>
    private bool IsInDoubt =>
        Core.State.Lease.Keeper.IsInDoubt
            || (ReadClocks(LocalMs) is { } read && Core.State.Lease.Clocks.HasJumped(read.BootMs, read.UnixMs, State.Settings.TtlMs));

    private ClockReading? ReadClocks(long now) => Broken.Read(new(now, WallClock));

    protected override bool IsBusy => executor.Running is not null || fencing;

    /// <summary>A new life of the agent knows what the former ones left on disk, and nothing else.</summary>
    public override void StartAgent()
    {
        if (AgentUp || !HostUp || IsOutside) return;
        BeginLife();
        turnDue = fencing = ShutdownRequested = false;
        (Requests, AcceptedCopy) = (RequestTracker.None, null);
        (LastDecision, isWithheld) = (null, true);
        inFlight.Clear();
        Proposer = world.Rng.Next() >> 1;
        sequence = 0;
        startedMs = LocalMs;
        RestartMs = null;
        executor.Forget();
        awaited.Forget();
        names.Forget();
        horizons.Forget();
        reach.Forget();
        ports.Forget();
        remote.Forget();
        marks.Forget();
        Upgrade.Forget();
        poolers.Forget();
        Backups.Forget();
        Pg.Restorer.Forget();
        checkpoints.Preparation = null;
        Promises.Restore();
        Core = new(Identity.Name, Proposer, Guard.Lease is { } left ? NodeMemory.Empty.Restore(left) : NodeMemory.Empty);
        if (Arming.BeginsArmed(Guard.Lease)) Arm(true);
        Log.Recover();
        world.Trace.Add(world.Now, Name.Value, $"agent starts at entry {Log.Applied}");
        Wake();
    }

    /// <inheritdoc cref="AgentObservation.RestartMs"/>
    public long? RestartMs { get; set; }

    public override void Wake()
    {
        if (!AgentUp || turnDue) return;
        turnDue = true;
        int life = Life;
        world.After(world.Rng.Between(0, 3), () => WhenAwake(() =>
        {
            turnDue = false;
            if (AgentUp && Life == life) Turn();
            else if (AgentUp) Wake();
        }));
    }

    private void Turn()
    {
        Hypervisor.ClocksAreRead();
        if (world.Options.Plot == Plot.Features && HasPostgres) File.ImplyTags();
        if (Upgrade.HasSwitched && executor.Running is null) Renew();
        if (HasPostgres && Log.IsCurrent && File.Show(IsBusy) is { } change) executor.Begin(change, ActionContexts.ContextOf(State));
        NodeObservation seen = Broken.Look(Look(LocalMs));
        Core = Broken.Forget(Core);
        NodeOutput output = Core.Decide(Broken.See(Core.See(seen)));
        Decision decision = output.Decision!;
        DataOracle.CheckBadRecord(this, output.View!);
        world.Decisions.Add(Name, output);
        if (HasPostgres && decision.Rule != LastDecision?.Rule) world.Trace.Add(world.Now, Name.Value, $"[{decision.Rule}] {decision.Reason}");
        if (HasPostgres) LastDecision = decision;
        isWithheld = StallRules.IsDown(output.View!);
        Carry(Broken.Say(seen, output));
        Requests = Requests.Settle(output.View!.Report.State, State.Leader == Name, AnswersAsPrimary, seen.Server is PrimaryServer or StandbyServer, "");
        if (world.Backups.IsOn && AgentUp && HasPostgres && Log.IsCurrent) Backups.Turn();
        ArmTimer(output.WakeAtMs);
    }

    /// <summary>After a change of the major version, the agent has a new guard and a new core, which learns only how the action ended.</summary>
    private void Renew()
    {
        ActionResult? ended = Core.State.Actions.Last;
        Upgrade.HasSwitched = false;
        Arm(false);
        Guard.ForgetLease();
        names.Forget();
        marks.Forget();
        Core = new(Name, Proposer = world.Rng.Next() >> 1, NodeMemory.Empty);
        if (ended is not null) Core.Step(new Ended(ended));
    }

    /// <summary>The node as its configuration file describes it.</summary>
    private (NodeName Name, string Address, PeerKind Kind) Identity => Mishap switch
    {
        Mishap.NameTaken => (Name, "elsewhere:7000", Kind),
        Mishap.KindChanged => (Name, $"{Name}:7000", PeerKind.Witness),
        Mishap.Renamed => (new("other"), $"{Name}:7000", Kind),
        Mishap.SlotTaken => (new(Name.Value.ToUpperInvariant()), "elsewhere:7000", Kind),
        Mishap.NameUnusable => (new("walreceiver"), "elsewhere:7000", Kind),
        _ => (Name, $"{Name}:7000", Kind),
    };

    /// <summary>The files are read on request, and on a disconnected standby with a small backlog.</summary>
    private ServerView WithReadableWal(ServerView server)
    {
        bool reads = readsWal || (server is StandbyServer { IsStreaming: false, EndOfWal.IsValid: true }
            && Pg.Wal.Length - Pg.Replayed < 100);
        readsWal = false;
        return reads && Pg.HasData && server is not (PrimaryServer or ServerRemnants)
            ? server with { Recovery = server.Recovery with { Readable = Pg.ReadFiles() } }
            : server;
    }

    private NodeObservation Look(long now) => new()
    {
        Self = Identity.Name,
        Kind = Identity.Kind,
        NowMs = now,
        UnixNowMs = WallClock,
        State = State,
        HasCaughtUp = Log.IsCurrent,
        Data = Pg.Data(),
        Server = WithReadableWal(Pg.Server(Clock.Local(Pg.SeenSinceMs))),
        Traits = Traits,
        Upgrade = Upgrade.Seen,
        Archive = Pg.Archiver.Latest,
        Report = report.Now(),
        Raft = new()
        {
            Address = Identity.Address,
            NewerGeneration = Mishap == Mishap.Superseded ? State.Generation + 1 : 0,
            Own = new(Identity.Name, Identity.Address, $"http://{Name}:8008", Identity.Kind)
            { Site = HasPostgres ? null : world.Options.Sites?.SiteOf(Name) },
            Timers = Log.Clock,
            LeadsGroup = Log.BelievesToLead,
            DiskProbe = RaftDisk.Probe(startedMs),
            UnderWay = inFlight,
        },
        Fencing = new()
        {
            GuardMissingSinceMs = Guard.MissingSinceMs is { } since ? Math.Max(since, startedMs) : null,
            GuardProblem = "none can be started",
            WatchdogProblem = Mishap == Mishap.NoWatchdog ? "there is no device" : Watchdog.Problem,
            IsArmed = MayBeWritable,
        },
        Failsafe = new()
        {
            Promise = Promises.Current(now),
            Promised = Promises.TakePromised(),
            IsAsking = Promises.IsAsking,
        },
        Directory = new()
        {
            IsManaged = Pg.IsManaged,
            Taken = Mishap == Mishap.DirectoryTaken ? "another host uses the data directory" : null,
            Problem = Mishap == Mishap.DirectoryUnowned ? "the owner file cannot be written" : null,
            PromotionMark = Pg.HasData ? Pg.Mark : null,
            FollowMark = Pg.HasData ? Pg.FollowMark : null,
            DiskProbe = DataDisk.Probe(startedMs),
        },
        Action = new()
        {
            Running = executor.Running?.Kind,
            CopiedLeader = executor.Running?.CopiedLeader,
            IsOutdated = fencing,
            ExchangesData = executor.Running?.ExchangesData == true,
            Preparation = checkpoints.Preparation,
            Interrupts = executor.Running is RestartAction || (executor.Running is PromoteAction && Pg.PromoteAt != long.MaxValue),
        },
        Slots = new() { All = Pg.Slots.Look(), Horizons = horizons.Latest },
        Bootstrap = new()
        {
            ConfigJson = world.Options.BootstrapConfigJson,
            ConfigProblem = Mishap == Mishap.BadDynamicFile ? "patroni.dynamic.json is damaged" : null,
            ExpectedPeers = world.Nodes.Count(static node => !node.IsOutside),
        },
        Remote = new() { Sight = remote.Sight, Check = remote.Check },
        Agent = new()
        {
            ShutdownRequested = ShutdownRequested,
            ShutdownAtMs = shutdownAtMs = ShutdownRequested ? shutdownAtMs ?? now : null,
            StartedMs = startedMs,
            RestartMs = RestartMs,
            Clocks = ReadClocks(now),
        },
        Request = Requests.Observation,
        AcceptedCopy = AcceptedCopy,
        Poolers = poolers.Work,
        Sync = new()
        {
            Names = Pg.Answers ? new(Pg.Sync.Names.ToString(), Pg.Sync.IsManaged) : null,
            Contacts = reach.TakeContacts(),
            IsReaching = reach.IsUnderWay,
        },
        Postgres = new()
        {
            PostmasterStartUnixUs = Pg.Server(0) is PrimaryServer or StandbyServer ? Pg.Life + 1 : 0,
            LookedMs = now,
            PortProbe = ports.Latest,
            LostWal = Pg.Damage?.IsReported(world.Now) == true ? "000000010000000000000001" : null,
            ArchivesAlone = world.Archive.IsOn,
            ArchiveWaiting = Pg.Archiver.Waiting,
            SegmentBytes = world.Archive.IsOn ? ArchiveModel.SegmentBytes : 0,
            MajorVersion = 15,
            Collations = world.Options.Plot != Plot.Libraries ? null
                : new([], null) { Libraries = CollationFacts.NoLibraries.Add(CollationFacts.Libc, $"2.{Name.Value[^1] % 2}") },
            TimelineProbe = Pg.Restorer.TimelineProbe,
            SegmentProbe = Pg.Restorer.SegmentProbe,
        },
    };

    /// <summary>Executes the effects in order. When a required lease is not acknowledged, the core says what remains to be done.</summary>
    private void Carry(NodeOutput output)
    {
        foreach (Effect effect in output.Effects)
        {
            if (effect is not Safeguard safeguard) Execute(effect);
            else if (!Secure(safeguard))
            {
                Carry(Core.Step(new Unheld(output)));
                return;
            }
        }
    }

    /// <summary>Whether all who fence know it that must.</summary>
    private bool Secure(Safeguard first)
    {
        switch (first)
        {
            case SetArming arming:
                Arm(arming.IsArmed);
                return true;
            case TellLease { IsRequired: true } when !Guard.Acknowledges:
                world.Trace.Add(world.Now, Name.Value, "the guard does not acknowledge the lease; what depends on it is not proposed");
                return false;
            case TellLease tell:
                PutIntoForce(tell);
                return true;
            default:
                throw new InvariantViolation("core", $"{first} has no executor");
        }
    }

    private void PutIntoForce(TellLease tell)
    {
        HeldLease? before = Guard.Lease, held = Broken.Believe(tell.Lease);
        Guard.Tell(held);
        if (tell.IsRequired) return;
        if (held is null)
        {
            world.Trace.Add(world.Now, Name.Value, "holds no lease any more");
            return;
        }
        if (before?.Epoch != held.Epoch) world.Trace.Add(world.Now, Name.Value, $"may write under epoch {held.Epoch}");
        if (held.ByPromises) world.Oracle.Extended(this, held);
        // While the log has a lease without end it cannot expire, whatever shorter terms were proposed since. An agent that still reads the past knows
        // nothing of the renewal by which it inherited its lease.
        else if ((Log.IsCurrent ? State : world.Log.State).Lease is { Unbounded: false } current && (Log.IsCurrent || current.Epoch == held.Epoch))
            world.Oracle.LeaseHeld(this, held, current.TtlMs, current.RenewedBy);
    }

    /// <summary>An operator's command.</summary>
    public void Post(Command command) => Send(new(NextId(), command, false));

    /// <summary>An id that the core does not give.</summary>
    public CommandId NextId() => new(Proposer | (1UL << 63), ++sequence);

    /// <summary>Proposes unless an equal command is under way; what came of it is read from the state.</summary>
    private bool Send(Proposal proposal)
    {
        Command command = proposal.Command;
        if (!AgentUp || IsFrozen || command is StandForElection { Vacancy: var vacancy } && !Promises.TryStand(vacancy) || !inFlight.Add(command)) return false;
        if (Mishap.IsWrongIdentity() && Log.IsCurrent)
            throw new InvariantViolation("mishap", $"{Name} has the identity {Identity}, and proposes {command}");
        if (command is StandForElection stand) world.Oracle.Standing(this, proposal.Id, stand);
        if (command is ReleaseLeader)
        {
            world.Oracle.CheckNoProcesses(this, "leadership is about to be released");
            world.Nemesis.Moment(this, "a release");
        }
        world.Log.Propose(this, new(proposal.Id, WallClock, command), State.Settings.RetryTimeoutMs, outcome =>
        {
            // A refusal would only be repeated until the state moves; the pause keeps a decision that has not seen it yet from asking in a circle.
            int life = Life;
            world.After(outcome is { IsAccepted: true } ? 0 : 200, () => WhenAwake(() =>
            {
                if (Life != life) return;
                inFlight.Remove(command);
                Wake();
            }));
        });
        if (command is StandForElection) world.Nemesis.Stood(this);
        return true;
    }

    private void Execute(Effect effect)
    {
        switch (effect)
        {
            case Upkeep upkeep:
                Keep(upkeep);
                break;
            case Proposal proposal:
                if (Send(proposal) && proposal is { NeedsHold: true, Command: CompleteInitialization }) world.Nemesis.Adopting(this);
                break;
            case GiveAway release:
                // The proof; what was decided from may be older than what runs now.
                if (Pg.Server(0) is ServerStopped) Carry(Core.Step(new ProvenStopped(release.Command)));
                break;
            case Fence fence:
                if (LastDecision?.Rule.Id is not ("fence.no-lease" or "failover.fence")) world.Data.CheckStops(this);
                world.Archive.Disturbed($"{Name} is killed");
                BeginFence(fence.GivesUpStart, ActionContexts.ContextOf(State));
                break;
            case RefuseRequest refusal:
                Requests = Requests.Refuse(refusal.Reason, LocalMs);
                break;
            case PreparePoolers or PausePoolers or ResumePoolers:
                poolers.Execute(effect);
                break;
            case CancelAction:
                executor.Cancel();
                break;
            case EndAgent { IsError: true } when Core.State.Disks.Raft.State == DiskState.Hung:
                KillAgent();
                // Its service manager starts it again.
                world.After(world.Rng.Between(1000, 5000), StartAgent);
                break;
            case EndAgent { IsError: true } when Mishap.EndsAgent():
                KillAgent();
                break;
            case EndAgent { IsError: true }:
                throw new InvariantViolation("j", $"{Name} ends with an error: {LastDecision?.Reason}");
            case EndAgent:
                KillAgent();
                break;
            case RestartAgent:
                KillAgent();
                // Sometimes later than the extended lease ends.
                world.After(world.Rng.Between(50, world.HostLoss is null ? 20_000 : 1_000), StartAgent);
                break;
            case SetNames order:
                names.Set(order);
                break;
            case RunUpgradeJob job:
                Upgrade.Keep(job.Order);
                break;
            case LookAtRemote:
                remote.Begin();
                break;
            case ReadAcceptedCopy order:
                AcceptedCopy = RestoredCopy is { } copy
                    ? new(order.TaskIndex, new(Pg.SystemIdentifier, copy.Timeline, copy.Branch.History), null)
                    : new(order.TaskIndex, null, "no restored copy has been accepted");
                Wake();
                break;
            case RequestFastShutdown:
                if (Pg.State == Processes.Primary) Pg.BeginStop();
                break;
            case PrepareStop order:
                checkpoints.Prepare(order);
                break;
            case ReadWal:
                readsWal = true;
                world.After(10, Wake);
                break;
            case RequestCheckpoint:
                checkpoints.Ask();
                break;
            case RunAction run:
                if (executor.Running is { } running) throw new InvariantViolation("core", $"{run.Action.Kind} is ordered while {running.Kind} runs");
                Begin(run);
                break;
            case LaunchAction launch:
                if (launch.Action is RewindAction or CloneAction or RemoveDataAction || (launch.Action is RestartAction && Request == NodeRequest.None))
                    world.Archive.Disturbed($"{launch.Action.Kind} on {Name}");
                Requests = Requests.Before(launch.Action);
                executor.Begin(launch.Action, ActionContexts.ContextOf(State));
                break;
            case TurnAgain:
                Wake();
                break;
            default:
                throw new InvariantViolation("core", $"{effect} has no executor");
        }
    }

    private void Keep(Upkeep upkeep)
    {
        switch (upkeep)
        {
            case MarkDirectory order:
                marks.Keep(order.Mark);
                break;
            case AwaitFeedStandbys standbys:
                awaited.Keep(standbys.Slots);
                break;
            case KeepAddresses addresses:
                Guard.Address(addresses.Order);
                break;
            case AskForPromises order:
                Promises.Ask(order.Round);
                break;
            case ReachHost host:
                reach.Try(host.Node);
                break;
            case MaintainSlots order:
                slots.Keep(order.Plan);
                break;
            case AskForHorizons order:
                horizons.Ask(order);
                break;
            case ProbeLeader probe:
                ports.Watch(probe.Target);
                break;
            case KeepBacklog backlog:
                Pg.Archiver.Keep(backlog.Order);
                break;
            case ProbeArchive probe:
                Pg.Restorer.Probe(probe);
                break;
            case SuspendRestore restore:
                Pg.Restorer.Suspend(restore.IsSuspended);
                break;
            case AdvanceWal:
                if (Pg is { State: Processes.Primary, IsHung: false, Stall: not StallFault.WalStuck }) Pg.Append(null);
                break;
            case LookAgain:
                Wake();
                break;
            case AnswerStillStarting:
                Requests = Requests.SettleStarting();
                break;
            case ConfirmName or RunCallback or RetryUpstream or TendWatchdog or LookAtRemoteSlots or KeepSpace or RemoveCopyRemains:
                // The models have nothing that these effects would change.
                break;
            default:
                throw new InvariantViolation("core", $"{upkeep} has no executor");
        }
    }

    private void Begin(RunAction run)
    {
        NodeAction action = run.Action;
        string? unprotected = run.NeedsWatchdog ? Watchdog.Activate() : null;
        NodeOutput output = Core.Step(new Begins(action) { Unprotected = unprotected });
        bool begins = output.Effects is [.., LaunchAction];
        world.Trace.Add(world.Now, Name.Value, begins ? $"{action} begins" : $"{action} does not begin without the watchdog: {unprotected}");
        if (Request == NodeRequest.None && LastDecision?.Rule.Id is "operator.restart" or "operator.reinitialize" or "operator.restore")
            world.Operations.Obeys(this);
        if (begins && LastDecision?.Rule == NodeRule.All["restart.scheduled"])
            world.Oracle.RestartsBySchedule(this, State.Members[Name].ScheduledRestart!);
        Carry(Broken.Begin(output));
    }

    private void BeginFence(string? givesUpStart, string context)
    {
        if (fencing) return;
        fencing = true;
        executor.Cancel();
        int life = Life;
        world.After(world.Rng.Between(2, 200), () => WhenAwake(() =>
        {
            if (!AgentUp || Life != life) return;
            world.Trace.Add(world.Now, Name.Value, $"fenced ({Pg.State})");
            Pg.Kill();
            fencing = false;
            Core.Step(new Ended(givesUpStart is null
                ? new(ActionKind.Stop, false, "it was fenced", LocalMs, "")
                : new(ActionKind.StartPrimary, false, givesUpStart, LocalMs, context)));
            if (Arming.EndsWithFence(!Pg.HasProcesses, executor.Running?.Kind)) Arm(false);
            Wake();
        }));
    }

    private void ArmTimer(long due)
    {
        int mine = ++timer;
        int life = Life;
        world.At(Clock.TrueAt(due), () => WhenAwake(() =>
        {
            if (AgentUp && Life == life && timer == mine) Turn();
        }));
    }

    public override string ToString() =>
        $"{Name}: host {(HostUp ? "up" : "DOWN")}, agent {(AgentUp ? IsFrozen ? "STOPPED" : "up" : "DOWN")}, {Pg.State}{(Pg.IsHung ? " (hung)" : "")}, data "
        + $"{(Pg.HasData ? $"{Pg.Wal} {Pg.Control} incarnation {Pg.Incarnation}" : Pg.Special)}, "
        + $"upstream {Pg.Upstream}, may be writable {MayBeWritable}, running {executor.Running?.Kind.ToString() ?? "-"}, applied "
            + $"{Log.Applied}/{world.Log.Entries.Count}, last [{LastDecision?.Rule}] {LastDecision?.Reason}";
}
