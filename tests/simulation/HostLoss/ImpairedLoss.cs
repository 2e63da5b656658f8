using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Simulation.HostLoss;

/// <summary>
/// Runs one <see cref="ImpairedCase"/>, and judges it with the fault still in place. (live): a healthy standby takes
/// over. (explain): the prediction before the loss is the result of the election.
/// </summary>
internal sealed class ImpairedLoss(World world, HostLossOracle oracle, ImpairedCase plan, Action judged)
{
    /// <summary>After this time, every fault shows in the reports. A hung server takes <c>ttl</c>.</summary>
    public const int ReportedMs = 15_000;

    private const int MarginMs = 10_000, BehindMs = 400;

    private SimNode[] standbys = [];

    public void Begin()
    {
        SimNode primary = world.NodeOf(world.Log.State.Leader!.Value)!;
        standbys = [.. world.Nodes.Where(node => node.HasPostgres && node != primary)];
        double rate = world.WriteRate;
        if (plan.Load == Load.Idle) world.WriteRate = 0;
        // The first name wins a tie, so its fault matters most.
        oracle.StoppedByOperator(standbys[0], repeatedly: true);
        world.After(1_000, () =>
        {
            world.Trace.Add(world.Now, "fault", $"{standbys[0].Name} is impaired: {plan.Impairment}");
            plan.Impairment.Begin(world, standbys[0]);
            standbys[0].Wake();
        });
        world.After(1_000 + plan.LeadMs - BehindMs, () =>
        {
            foreach (SimNode other in plan.Load == Load.OthersBehind ? standbys[1..] : []) other.RetransmitsAt = world.Now + BehindMs + 100;
        });
        world.After(1_000 + plan.LeadMs, () =>
        {
            NodeName? predicted = Takeover.Assess(world.Log.State, TakeoverPurpose.AutomaticFailover).Best(ObstacleKind.Lag);
            world.Trace.Add(world.Now, "fault", $"{primary.Name} is lost for good; explain names {predicted?.Value ?? "no member"}");
            primary.IsLost = true;
            primary.CrashHost();
            world.WriteRate = rate;
            world.After(world.Log.State.Settings.TtlMs + MarginMs, () => Judge(primary, predicted));
        });
    }

    private void Judge(SimNode lost, NodeName? predicted)
    {
        NodeName? winner = world.Log.State is { Leadership: Led, Leader: { } name } && name != lost.Name ? name : null;
        bool isReported = plan.LeadMs >= ReportedMs;
        // Under load, the positions at the loss decide among the candidates.
        if (isReported && (plan.Load == Load.Idle ? winner != predicted : winner is null != predicted is null))
            throw new InvariantViolation("explain", $"the prediction was '{predicted}', and the result is '{winner}'");
        bool hasHealthy = standbys.Length > 1;
        if (hasHealthy && winner is null && (isReported || !plan.Impairment.HidesWal))
            throw new InvariantViolation("live", "no healthy standby has taken over");
        bool isBlocked = standbys.Length == 2 && plan.Impairment.EndsReplication;
        if (winner is not null && !isBlocked && !world.Nodes.Exists(world.Nemesis.ServesNewClient))
            throw new InvariantViolation("live", $"no client can commit on {winner}");
        judged();
    }
}
