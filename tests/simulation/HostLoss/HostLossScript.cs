using Patroni.Raft.StateMachine.Commands;

namespace Patroni.Raft.Simulation.HostLoss;

/// <summary>
/// Runs one <see cref="HostLossCase"/>: counts the steps of the work, loses the host, and judges the cluster while that
/// host stays away. A step is an entry in the Raft log, a new decision, or a change of an agent or a server.
/// </summary>
internal sealed class HostLossScript
{
    private const int MarginMs = 10_000, SettleMs = 1_500;

    /// <summary>The wait for the former primary after <c>start-cluster</c>, in docs/concepts.md.</summary>
    private const int ReturnMs = 60_000;

    private readonly World world;
    private readonly HostLossCase plan;
    private readonly HostLossOracle oracle;
    private readonly PlannedWork work;
    private readonly object?[] seen;
    private int entries;
    private bool hasBegun, awaitedVictim;
    private long lostAt, servedAt, unsettledAt;
    private SimNode? lost;

    public HostLossScript(World world, HostLossCase plan)
    {
        (this.world, this.plan) = (world, plan);
        oracle = new(world);
        work = new(world, oracle);
        seen = new object?[world.Nodes.Count];
        if (plan.HasNewcomer) world.Nodes[plan.DataNodes - 1].IsOutside = true;
    }

    public int Steps { get; private set; }

    public bool IsJudged { get; private set; }

    /// <summary>The listed state that excused a cluster without a primary; otherwise null.</summary>
    public UnprotectedState? Excuse { get; private set; }

    private bool IsSettled => world.Oracle.IsWhole() && world.Log.State is { Settings.ClusterStopped: false } state
        && state.Sync.Standbys.Length == world.Nodes.Count(static node => node is { HasPostgres: true, IsOutside: false }) - 1;

    /// <summary>Begins the work once the cluster has been healthy for a moment, and judges it afterwards.</summary>
    public void Tick()
    {
        if (lost is not null)
        {
            JudgeLoss(lost);
        }
        else if (work.Open > 0 || !IsSettled)
        {
            unsettledAt = world.Now;
        }
        else if (world.Now - unsettledAt >= SettleMs && !hasBegun)
        {
            (hasBegun, entries) = (true, world.Log.Entries.Count);
            oracle.Look();
            if (plan.Impaired is { } impaired)
            {
                new ImpairedLoss(world, oracle, impaired, () => IsJudged = true).Begin();
                return;
            }
            work.Begin(plan.Work);
            AfterEvent();
        }
        else if (world.Now - unsettledAt >= SettleMs)
        {
            if (plan.Step is null) IsJudged = true;
            else Lose();
        }
        if (!IsJudged) world.After(100, Tick);
    }

    /// <summary>Called after every event of the world.</summary>
    public void AfterEvent()
    {
        if (!hasBegun || IsJudged) return;
        oracle.Look();
        if (lost is null && HasChanged() && Steps++ == plan.Step) Lose();
    }

    public void AcknowledgedAlone(SimNode primary)
    {
        if (hasBegun && !IsJudged) oracle.AcknowledgedAlone(primary);
    }

    private bool HasChanged()
    {
        bool hasChanged = false;
        for (; entries < world.Log.Entries.Count; entries++)
            hasChanged |= world.Log.Entries[entries].Envelope.Command is not (RenewLeader or TouchMember);
        for (int i = 0; i < seen.Length; i++)
        {
            SimNode node = world.Nodes[i];
            object now = (node.AgentUp, node.HostUp, node.Group, node.Pg.State, node.Pg.IsStreaming, node.Pg.Sync.Names,
                node.LastDecision?.Rule);
            hasChanged |= !now.Equals(seen[i]);
            seen[i] = now;
        }
        return hasChanged;
    }

    private void Lose()
    {
        (lost, lostAt) = (world.Nodes[plan.Victim], world.Now);
        world.Trace.Add(world.Now, "fault", $"{lost.Name} is lost for good, after step {Steps} of {plan.Work}");
        lost.IsLost = true;
        lost.CrashHost();
    }

    /// <summary>(live). Commits wait for a moment while the synchronous standbys change, so the last second counts.</summary>
    private void JudgeLoss(SimNode victim)
    {
        if (world.Nodes.Exists(world.Nemesis.ServesNewClient)) servedAt = world.Now;
        awaitedVictim |= world.Log.State.AwaitsParkedLeader && world.Log.State.Leader == victim.Name;
        long limitMs = (awaitedVictim ? ReturnMs : world.Log.State.Settings.TtlMs) + MarginMs;
        if (work.Open > 0 || world.Now < Math.Max(lostAt, work.EndedAt) + limitMs) return;
        if (world.Now - servedAt > 1_000)
        {
            Excuse = UnprotectedState.All.FirstOrDefault(state => state.Applies(world, victim, oracle))
                ?? throw new InvariantViolation("live",
                    $"no client can commit {limitMs} ms after the loss of {victim.Name}, or after the last host returned");
        }
        IsJudged = true;
        victim.IsLost = false;
    }
}
