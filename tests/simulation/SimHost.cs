using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Simulation;

/// <summary>
/// One machine: its power, its clocks, its place in the networks, its PostgreSQL with a guard beside it, its part of the replicated log, and the process of an
/// agent, which dies and stops alone or with the rest. What that agent does, <see cref="SimNode"/> says.
/// </summary>
internal abstract class SimHost
{
    /// <summary>One turn and one fence.</summary>
    private const int FindMs = 300;
    private readonly World world;
    private readonly List<Action> stopped = [];
    private long frozenUntil;
    private long hostFrozenUntil;
    private long thawedAt = long.MinValue / 2;
    private long watchedSince;
    private long peoplesUntil;

    protected SimHost(World world, NodeName name, PeerKind kind)
    {
        this.world = world;
        Name = name;
        Kind = kind;
        SlotName = SlotNames.Of(name);
        Pg = new(world, this);
        Log = new(world, this);
        Guard = new(world, this);
        Hypervisor = new(world, this);
        DataDisk = new(world, this);
        RaftDisk = new(world, this);
        double rate = world.Rng.Between(0, 3) switch
        {
            0 => 1 - VirtualClock.MaxDrift,
            1 => 1 + VirtualClock.MaxDrift,
            _ => 1 + (VirtualClock.MaxDrift * ((2 * world.Rng.Fraction()) - 1)),
        };
        Clock = new(rate, 0, world.Rng.Between(5_000, 50_000_000));
    }

    public NodeName Name { get; }
    public PeerKind Kind { get; }
    /// <summary>The slot from which it streams.</summary>
    public string SlotName { get; }
    public bool HasPostgres => Kind == PeerKind.Data;
    public PgModel Pg { get; }
    public GuardModel Guard { get; }
    public Hypervisor Hypervisor { get; }
    /// <summary>The disk of the data directory and its WAL.</summary>
    public DiskModel DataDisk { get; }
    /// <summary>The disk of the Raft log. While it hangs, the node takes no part in the group.</summary>
    public DiskModel RaftDisk { get; }
    public AppliedLog Log { get; }
    /// <summary>The replicated state as it is applied here.</summary>
    public ClusterState State => Log.State;

    public VirtualClock Clock { get; }
    /// <summary>What <see cref="Clock"/> shows.</summary>
    public long LocalMs => Clock.Local(world.Now);
    /// <summary>How far the wall clock is off from true time.</summary>
    public long WallClockJumpMs { get; set; }
    /// <summary>Unix milliseconds, as schedules and the second clock read them.</summary>
    public long WallClock => world.Now + 1_700_000_000_000 + WallClockJumpMs;

    /// <summary>Side of a partition; 0 is where the group may have its quorum.</summary>
    public int Group { get; set; }
    /// <summary>Whether only its Raft port is cut off.</summary>
    public bool RaftCut { get; set; }
    public bool CanSend { get; set; } = true;
    public bool CannotReceive { get; set; }
    public long SlowApplyUntil { get; set; }
    /// <summary>Whether messages of the Raft group reach it, and its own the group.</summary>
    public bool InGroup => Group == 0 && !RaftCut && !RaftDisk.Hangs && HostUp && !IsFrozen && !world.AreSitesCut(this, world.Log.Leader);
    public bool IsConnected => AgentUp && InGroup && CanSend && !CannotReceive;

    /// <summary>Until when its open replication connections stay silent after a network interruption.</summary>
    public long RetransmitsAt { get; set; }
    /// <summary>Whether it has not joined the Raft group yet, or was removed.</summary>
    public bool IsOutside { get; set; }
    /// <summary>Whether the host does not boot any more.</summary>
    public bool IsLost { get; set; }

    public bool HostUp { get; private set; } = true;
    public Mishap Mishap { get; set; }
    public bool AgentUp { get; private set; }
    /// <summary>Changes whenever the agent starts or dies, so that nothing that one life of it began reaches a later one.</summary>
    public int Life { get; private set; }
    /// <summary>Whether something of the instance may commit, as the agent declared; the guard is told the same.</summary>
    public bool MayBeWritable { get; private set; }

    /// <summary>Whether the agent is stopped (SIGSTOP), alone or with its host.</summary>
    public bool IsFrozen => world.Now < frozenUntil;

    /// <summary>Whether the whole host stands still: nothing on it runs, and its clock goes on.</summary>
    public bool HostIsFrozen => world.Now < hostFrozenUntil;

    /// <summary>Whether an agent has watched the instance without a break for long enough to end what was under way before.</summary>
    public bool IsWatched => AgentUp && !IsFrozen && world.Now - watchedSince > 5000;

    /// <summary>
    /// The limit of every fence that runs on the host that it fences: after a thaw PostgreSQL may run before the guard does. The kill budget is what the
    /// guard gets; then it must have struck.
    /// </summary>
    public bool JustThawed => world.Now - thawedAt <= LeaseTimings.KillBudgetMs;

    /// <summary>
    /// Whether what runs here has nobody yet who was told until when: an init system started it, or agent and guard died together. What it writes until an
    /// agent has run for long enough to find and kill it is a known limit; beyond that nothing is.
    /// </summary>
    public bool IsUnwatched
    {
        get
        {
            if (!Pg.IsLeftAlone) return false;
            // In pause what people start is theirs, as long as the log has somebody else or nobody lead.
            if (AgentUp && Log.IsCurrent && State.Settings.Pause && State.Leader != Name) peoplesUntil = world.Now;
            long since = Math.Max(Math.Max(watchedSince, Pg.WritableSinceMs), peoplesUntil);
            bool isFound = AgentUp && !IsFrozen && !HostIsFrozen && world.Now - since > FindMs;
            if (isFound) Pg.IsLeftAlone = false;
            return !isFound;
        }
    }

    /// <summary>
    /// Whether it still trusts what it was told before a hypervisor held it, and nobody can tell it better: the third known limit
    /// (<see cref="Hypervisor.HasHeldBack"/>).
    /// </summary>
    public bool IsHeldBack => Hypervisor.HasHeldBack;

    /// <summary>The agent is started, unless it runs or the host does not.</summary>
    public abstract void StartAgent();

    /// <summary>Something happened that the agent looks at, if it runs.</summary>
    public abstract void Wake();

    /// <summary>Whether an action or a fence of the agent is under way.</summary>
    protected abstract bool IsBusy { get; }

    /// <summary>The process of an agent begins; what ran before it may not be writable, as far as it knows.</summary>
    protected void BeginLife()
    {
        AgentUp = true;
        Life++;
        frozenUntil = 0;
        watchedSince = world.Now;
        MayBeWritable = false;
    }

    /// <summary>Declares to all who fence whether something of the instance may commit.</summary>
    protected void Arm(bool mayBeWritable)
    {
        MayBeWritable = mayBeWritable;
        Guard.Arm(mayBeWritable);
    }

    public void KillAgent()
    {
        if (!AgentUp) return;
        AgentUp = false;
        Log.BelievesToLead = false;
        Life++;
        world.Trace.Add(world.Now, Name.Value, "agent dies");
        if (world.Log.Leader == this) world.Log.DropLeader();
    }

    /// <summary>Agent and guard are killed at the same instant, and what they left on tmpfs is lost, or not.</summary>
    public void DieWithGuard(bool losesLease)
    {
        KillAgent();
        Guard.Replace();
        if (losesLease) Guard.ForgetLease();
        if (Pg.HasProcesses) Pg.IsLeftAlone = true;
    }

    public void CrashHost()
    {
        KillAgent();
        HostUp = false;
        Pg.Kill();
        Guard.Arm(false);
        hostFrozenUntil = 0;
        Hypervisor.LetGo();
        world.Trace.Add(world.Now, Name.Value, "host crashes");
    }

    public void Reboot()
    {
        if (HostUp || IsLost) return;
        HostUp = true;
        Clock.Reboot(world.Now);
        Guard.ForgetLease();
        // Before the agent, beside it or soon after it: nobody ordered them.
        bool byItself = HasPostgres && world.HostLoss is null
            && world.Rng.Chance(world.Options.Plot == Plot.Unprovable ? 0.9 : 0.2);
        if (byItself) world.After(world.Rng.Between(0, 1500), ComeUpByItself);
        world.After(byItself ? world.Rng.Between(0, 2500) : 0, StartAgent);
    }

    /// <summary>Not beside an action of the agent: who starts PostgreSQL in a directory that is being replaced is outside of what is promised.</summary>
    private void ComeUpByItself()
    {
        if (!HostUp || (AgentUp && IsBusy)) return;
        world.Trace.Add(world.Now, Name.Value, "PostgreSQL is started by the init system");
        Pg.ComeUpByItself();
    }

    /// <summary>The operator emptied the Raft directory, or the group goes on from the log of another node.</summary>
    public void ForgetLog()
    {
        KillAgent();
        Pg.Kill();
        Guard.Arm(false);
        Guard.ForgetLease();
        Log.Forget();
    }

    public void Freeze(long forMs)
    {
        watchedSince = frozenUntil = Math.Max(frozenUntil, world.Now + forMs);
        world.After(forMs, Wake);
    }

    public void FreezeHost(long forMs)
    {
        Freeze(forMs);
        hostFrozenUntil = world.Now + forMs;
        long until = hostFrozenUntil;
        world.After(forMs, () =>
        {
            if (hostFrozenUntil != until) return;
            thawedAt = world.Now;
            Hypervisor.Resume();
        });
    }

    public void Thaw()
    {
        if (HostIsFrozen) thawedAt = world.Now;
        Hypervisor.Resume();
        watchedSince = frozenUntil = hostFrozenUntil = world.Now;
        foreach (Action action in stopped) world.After(0, action);
        stopped.Clear();
        Wake();
    }

    /// <summary>Does it when the agent runs; a stopped agent does it when it goes on. Never for a later life.</summary>
    public void WhenAwake(Action action)
    {
        if (!IsFrozen)
        {
            action();
            return;
        }
        int life = Life;
        bool isDone = false;
        stopped.Add(GoOn);
        world.At(frozenUntil + world.Rng.Between(0, 5), GoOn);

        void GoOn()
        {
            if (isDone) return;
            isDone = true;
            stopped.Remove(GoOn);
            if (AgentUp && Life == life) WhenAwake(action);
        }
    }
}
