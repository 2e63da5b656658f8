using System.Globalization;
using Patroni.Raft.Simulation.HostLoss;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Simulation;

/// <summary>How one run ended.</summary>
internal sealed record SimResult(SimOptions Options, InvariantViolation? Violation, ulong TraceHash, int Entries, int Elections, int Branches, int Looks,
    int LooksWithPrimary, int LooksPaused, int LooksFailsafe, int Thaws, int Unwatched, int HeldBack,
    IReadOnlyDictionary<string, int> Decisions, string Report, IReadOnlySet<string> Losses,
    (int Steps, UnprotectedState? Excuse) HostLoss);

/// <summary>One run: true time, an event queue, the nodes and everything between them. Single-threaded; no real time, no real randomness.</summary>
internal sealed class World
{
    private const int TickMs = 25;
    private const int RaftTickMs = 50;
    /// <summary>Far more than the longest run needs.</summary>
    private const long MostEvents = 300_000;

    private static readonly int LinesKept = int.TryParse(Environment.GetEnvironmentVariable("SIM_LINES"), NumberStyles.None, CultureInfo.InvariantCulture,
        out int lines) ? lines : 90;
    private readonly PriorityQueue<Action, (long At, long Order)> queue = new();
    private readonly Dictionary<NodeName, SimNode> byName = [];
    private long order;
    private int branches;
    private int looks;
    private int looksWithPrimary;
    private int looksPaused;
    private int looksFailsafe;
    private int thaws;
    private int unwatched;
    private int heldBack;

    private World(SimOptions options)
    {
        Options = options;
        Trace = new(LinesKept, options.Traced);
        Rng = new(options.Seed);
        Archive = new(this);
        Backups = new(this);
        Oracle = new(this);
        Data = new(this);
        Commits = new(this);
        Copy = new(this);
        Feed = new(this);
        Catalogs = new(this);
        Receiver = new(this);
        SlotOracle = new(this);
        Operations = new(this);
        Log = new(this);
        Nemesis = new(this);
        Remote = options.BootstrapConfigJson.Contains("standby_cluster", StringComparison.Ordinal) ? new(this) : null;
        for (int i = 1; i <= options.DataNodes; i++) Add(new(this, new($"n{i}"), PeerKind.Data));
        for (int i = 1; i <= options.Witnesses; i++) Add(new(this, new(i == 1 ? "w" : $"w{i}"), PeerKind.Witness));
        HostLoss = options.HostLoss is { } plan ? new(this, plan) : null;
    }

    public SimOptions Options { get; }
    public Rng Rng { get; }
    public Trace Trace { get; }
    public DecisionRecord Decisions { get; } = new();
    public ArchiveModel Archive { get; }
    public BackupOracle Backups { get; }
    public Oracle Oracle { get; }
    public DataOracle Data { get; }
    public CommitLedger Commits { get; }
    public CopyModel Copy { get; }
    public FeedModel Feed { get; }
    public CatalogModel Catalogs { get; }
    public ReceiverModel Receiver { get; }
    public SlotOracle SlotOracle { get; }
    public OperationOracle Operations { get; }
    public AbstractLog Log { get; }
    public Nemesis Nemesis { get; }
    public HostLossScript? HostLoss { get; }

    /// <summary>The site that the cluster follows; null in worlds without one.</summary>
    public RemoteSite? Remote { get; }
    public List<SimNode> Nodes { get; } = [];
    /// <summary>What a restore from the backup repository gives; null while the repository does not answer.</summary>
    public Wal? Backup { get; set; }
    /// <summary>Whether the pooler of <see cref="Plot.Poolers"/> holds its clients.</summary>
    public bool IsPoolerPaused { get; set; }
    public long Now { get; private set; }

    /// <summary>Whether a rule is broken on purpose in this run.</summary>
    public bool Breaks(Mutation rule) => Options.Mutation == rule;

    public double WriteRate { get; set; } = 0.2;

    /// <summary>The WAL up to an exclusive lock on a shared catalog, whose transaction never ends; otherwise null.</summary>
    public Wal? CatalogLock { get; set; }
    public double LossRate { get; set; } = 0.01;
    public double DuplicateRate { get; set; } = 0.02;
    public double SlowProposals { get; set; } = 0.01;
    public double ActionFailures { get; set; }

    /// <summary>Whether the next step of an action fails.</summary>
    public bool StepFails() => Rng.Chance(ActionFailures);

    public static SimResult Run(SimOptions options)
    {
        var world = new World(options);
        InvariantViolation? violation = null;
        try
        {
            world.Live();
        }
        catch (InvariantViolation found)
        {
            violation = found;
        }
        catch (Exception error) when (error is InvalidOperationException or ArgumentException or NullReferenceException or InvalidCastException
            or IndexOutOfRangeException)
        {
            violation = new("core", error.ToString());
        }
        // What happened is written down only when somebody has to read it.
        bool isTold = violation is not null && (options.Told is [] || options.Told.Contains(violation.Invariant));
        if (isTold && !options.Traced) return Run(options with { Traced = true });
        return new(options, violation, world.Trace.Hash, world.Log.Entries.Count, world.Oracle.Elections, world.branches, world.looks, world.looksWithPrimary,
            world.looksPaused, world.looksFailsafe, world.thaws, world.unwatched, world.heldBack,
            world.Decisions.Counts, violation is null ? "" : world.Report(violation), world.Operations.Losses,
            (world.HostLoss?.Steps ?? 0, world.HostLoss?.Excuse));
    }

    private void Add(SimNode node)
    {
        Nodes.Add(node);
        byName.Add(node.Name, node);
    }

    public SimNode? NodeOf(NodeName name) => byName.GetValueOrDefault(name);

    public Branch NewBranch(TimelineId timeline, NodeName owner, Branch? parent, long fork) => new(++branches, timeline, owner, parent, fork);

    public void At(long time, Action action) => queue.Enqueue(action, (Math.Max(time, Now), ++order));

    public void After(long delay, Action action) => At(Now + delay, action);

    private void Live()
    {
        if (Options.Adopts) RunByHand();
        foreach (SimNode node in Nodes) After(Rng.Between(1, Options.Adopts ? 2000 : 500), node.StartAgent);
        At(0, Physics);
        At(0, RaftTick);
        Nemesis.Begin();
        if (!RunUntil(Options.ChaosMs, () => Nemesis.HasJudgedSites || HostLoss is { IsJudged: true })
            && (Options.Sites is not null || HostLoss is not null))
            throw new InvariantViolation("op", $"the cluster was never ready for the fault: {Oracle.WhyNotWhole()}");
        if (Options.SkipsHealing) return;
        Nemesis.Heal();
        (Archive.LongestArchiveMs, Archive.Tools) = (50, default);
        Trace.Add(Now, "world", "healed: from here on everything must become whole");
        long bound = Now + SimOptions.HealBoundMs;
        if (!RunUntil(bound, Oracle.IsWhole))
            throw new InvariantViolation("j", $"{SimOptions.HealBoundMs / 1000} s after healing: {Oracle.WhyNotWhole()}");
        if (Archive.IsOn && !RunUntil(Now + SimOptions.HealBoundMs, () => Oracle.IsWhole() && Archive.WhyIncomplete() is null))
            throw new InvariantViolation("gap", Archive.WhyIncomplete() ?? Oracle.WhyNotWhole()!);
        if (Backups.IsOn && !RunUntil(Now + SimOptions.HealBoundMs, () => Backups.WhyNotSettled() is null))
            throw new InvariantViolation("backup", $"after healing, {Backups.WhyNotSettled()}");
        if (!Options.BreaksApply) Oracle.CheckReplay();
    }

    /// <summary>What people started before there was an agent, perhaps some time ago.</summary>
    private void RunByHand()
    {
        PgModel primary = Nodes[0].Pg;
        primary.Create(Rng.Next() | 1);
        primary.IsManaged = false;
        primary.Launch(true, null);
        if (!Rng.Chance(0.6)) return;
        Nodes[1].Pg.Adopt(primary.Wal, primary.SystemIdentifier);
        Nodes[1].Pg.IsManaged = false;
        Nodes[1].Pg.Launch(false, Nodes[0].Name);
        if (Rng.Chance(0.4)) After(Rng.Between(400, 2500), () => Nemesis.BeforeAdoption(Nodes[0]));
    }

    private bool RunUntil(long end, Func<bool> done)
    {
        long nextLook = Now;
        while (queue.TryPeek(out _, out (long At, long Order) next) && next.At <= end)
        {
            Action action = queue.Dequeue();
            if (next.Order > MostEvents) throw new InvariantViolation("core", $"runs in circles: {MostEvents} events until {next.At} ms");
            Now = next.At;
            action();
            HostLoss?.AfterEvent();
            if (Now < nextLook) continue;
            nextLook = Now + 250;
            looks++;
            if (Nodes.Exists(static node => node.Pg.State == Processes.Primary)) looksWithPrimary++;
            if (Log.State.Settings.Pause) looksPaused++;
            if (Nodes.Exists(static node => node.Held is { ByPromises: true } held && node.AgentUp && held.Permits(node.LocalMs))) looksFailsafe++;
            if (done()) return true;
        }
        return false;
    }

    private void Physics()
    {
        foreach (SimNode node in Nodes)
        {
            if (Archive.IsOn) node.Pg.Archiver.Tick();
            if (!node.HasPostgres || !node.HostUp || node.HostIsFrozen) continue;
            node.Pg.Tick();
            node.Guard.Tick();
        }
        Remote?.Tick();
        Copy.Tick();
        Commits.Tick();
        Feed.Tick();
        Catalogs.Tick();
        Receiver.Tick();
        Oracle.CheckHolders();
        Oracle.CheckWriters();
        // Every other broken rule must be found by what it is about.
        if (Options.Mutation is Mutation.None) Oracle.CheckAddresses();
        SlotOracle.Tick();
        if (Remote is not null) Oracle.CheckFollower();
        After(TickMs, Physics);
    }

    private void RaftTick()
    {
        Log.Tick();
        After(RaftTickMs, RaftTick);
    }

    public long ProposalDelay() => Rng.Chance(SlowProposals) ? Rng.Between(20, 6000) : Rng.Between(1, 8);

    public long ApplyDelay(SimNode node) =>
        node == Log.Leader ? Rng.Between(0, 3) : Rng.Between(1, 12) + (Now < node.SlowApplyUntil ? Rng.Between(0, 4000) : 0);

    public bool CanReach(SimHost from, SimHost to) => from.HostUp && to.HostUp && !from.HostIsFrozen && !to.HostIsFrozen && from.Group == to.Group
        && BrokenLink != (from, to) && BrokenLink != (to, from) && !AreSitesCut(from, to);

    public bool AwaitsRetransmission(SimHost one, SimHost other) => Now < Math.Max(one.RetransmitsAt, other.RetransmitsAt);

    /// <summary>Two sites between which nothing passes, including Raft.</summary>
    public string[] CutSites { get; set; } = [];

    public bool AreSitesCut(SimHost one, SimHost? other) => CutSites is [var first, var second] && other is not null
        && (Options.Sites!.SiteOf(one.Name), Options.Sites.SiteOf(other.Name)) is var pair && (pair == (first, second) || pair == (second, first));

    /// <summary>Two hosts that cannot reach each other, although both reach the Raft leader and all other hosts.</summary>
    public (SimHost, SimHost)? BrokenLink { get; set; }

    /// <summary>Links on which requests between the nodes' APIs are lost, in one direction.</summary>
    public HashSet<(SimNode From, SimNode To)> CutLinks { get; } = [];

    /// <summary>A frozen host that thawed ran PostgreSQL before its guard: the known limit.</summary>
    public void Thawed() => thaws++;

    /// <summary>A second writer that no agent had the time to find: the known limit.</summary>
    public void LeftAlone() => unwatched++;

    /// <summary>A second writer whose clocks had stood still, and nothing or nobody had told it so yet: the known limit.</summary>
    public void HeldBack() => heldBack++;

    /// <summary>Whether a connection can be made; a first packet that is lost is sent again too late.</summary>
    public bool Connects(SimNode from, SimNode to) => Passes(from, to);

    private bool Passes(SimNode from, SimNode to) => CanReach(from, to) && !CutLinks.Contains((from, to)) && !Rng.Chance(LossRate);

    /// <summary>A request between two nodes' APIs and its answer; either may be lost or late, and a stopped agent answers when it goes on.</summary>
    public void Request(SimNode from, SimNode to, Func<SimNode, (bool Yes, int AfterMs)> ask, Action yes)
    {
        int life = from.Life;
        After(Rng.Chance(SlowProposals) ? Rng.Between(20, 4000) : Rng.Between(1, 15), () =>
        {
            if (!to.AgentUp || !Passes(from, to)) return;
            int its = to.Life;
            to.WhenAwake(() =>
            {
                if (to.Life != its) return;
                (bool agreed, int afterMs) = ask(to);
                if (!agreed) return;
                After(afterMs + Rng.Between(1, 15), () =>
                {
                    if (to.AgentUp && to.Life == its && from.AgentUp && from.Life == life && Passes(to, from)) from.WhenAwake(yes);
                });
            });
        });
    }

    /// <summary>Streams to a standby if the upstream serves it; whether it did.</summary>
    public bool Stream(SimHost standby, SimHost? upstream, long atMost)
    {
        if (upstream is null || upstream == standby || !CanReach(standby, upstream) || upstream.Pg.IsHung || Now < upstream.Pg.RefusesUntil) return false;
        if (upstream.Pg.IsWalledOff || AwaitsRetransmission(standby, upstream) || Copy.HoldsSlotOf(standby, upstream))
            return false;
        // The other plots let the stream break during a shutdown, which is a fault that makes a switchover fail.
        bool drains = Options.Plot is Plot.Operations or Plot.Upgrades or Plot.Archives or Plot.Slowness or Plot.Sites
                or Plot.HostLoss
            && upstream.Pg is { State: Processes.Stopping, WasWritable: true } && standby.Pg.IsStreaming;
        if (upstream.Pg.State is not (Processes.Primary or Processes.Standby) && !drains) return false;
        if (upstream.Pg.SystemIdentifier != standby.Pg.SystemIdentifier) return false;
        standby.Pg.LearnHistory(upstream.Pg.Wal);
        if (!standby.Pg.Wal.CanStreamFrom(upstream.Pg.Wal)) return false;
        if (Options.Plot is Plot.Feeds or Plot.Slots && !upstream.Pg.Slots.HasSlotOf(standby)) return false;
        Oracle.CheckStreams(standby, upstream);
        if (upstream.Pg.Damage is { } damage && damage.Affects(standby.Pg.Wal))
            return standby.Pg.ReceiveDamaged(upstream.Pg.Wal, damage, atMost);
        if (upstream.Pg.Stall != StallFault.SendersStopped) standby.Pg.Receive(upstream.Pg.Wal, atMost);
        return true;
    }

    /// <summary>A primary that shuts down waits until the standbys that stream have everything.</summary>
    public void StreamLast(SimHost primary)
    {
        Remote?.Take(primary);
        foreach (SimNode node in Nodes)
        {
            if (!node.HasPostgres || node.Pg is not { State: Processes.Standby, IsStreaming: true } || node.Pg.Upstream != primary.Name || node.Pg.IsHung)
                continue;
            if (!CanReach(node, primary) || !node.Pg.Wal.CanStreamFrom(primary.Pg.Wal)) continue;
            Oracle.CheckStreams(node, primary);
            if (primary.Pg.Damage?.Affects(node.Pg.Wal) != true) node.Pg.Receive(primary.Pg.Wal, long.MaxValue / 4);
        }
    }

    private string Report(InvariantViolation violation)
    {
        string plot = Options.Plot == Plot.None ? "" : $"SIM_PLOT={Options.Plot} ";
        string again = Options.Mutation == Mutation.None ? $"{plot}SIM_SEED={Options.Seed} dotnet test tests/simulation -c Release --filter Seeds"
            : $"MUTATION={Options.Mutation} dotnet test tests/simulation -c Release --filter Every_broken";
        if (Options is { HostLoss: { } plan, Mutation: Mutation.None })
            again += $"\nor, in the sweep: HOST_LOSS={plan} dotnet test tests/simulation -c Release "
                + $"--filter {(plan.Impaired is null ? "One_host" : "ImpairedLossTests")}";
        return $"""
            seed {Options.Seed}: {Options}
            violated: {violation.Message}
            again: {again}
            {Trace}
            nodes at the end:
            {string.Join('\n', Nodes.Select(static node => node.ToString()))}
            log: {Log.State.Leadership}
            """;
    }
}
