using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Operations;
using Patroni.Raft.StateMachine.Sites;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Simulation;

/// <content>The plot <see cref="Plot.Sites"/>.</content>
internal sealed partial class Nemesis
{
    /// <summary>Whether the case has been judged, so that the run may end.</summary>
    public bool HasJudgedSites { get; private set; }

    private void PrepareSites(SiteCase plan)
    {
        SimNode primary = world.Nodes[plan.Primary];
        ClusterState state = world.Log.State;
        bool isWhole = state.Operation is null && world.Oracle.IsWhole();
        if (isWhole && state.Leader == primary.Name)
        {
            world.Log.Transfer(world.Nodes[plan.RaftLeader]);
            // The synchronous standbys settle meanwhile.
            world.After(world.Rng.Between(3000, 5000), () => BreakSites(plan));
            return;
        }
        if (state.Operations is [.., { Status: OperationStatus.Failed } failed]) throw new InvariantViolation("op", $"a switchover failed: {failed.Reason}");
        if (isWhole && OperationRules.Start(SwitchoverParameters.Kind, $$"""{"candidate":"{{primary.Name}}"}""", new(state, primary.WallClock)).Command is { } start)
            primary.Post(start);
        world.After(500, Next);
    }

    private void BreakSites(SiteCase plan)
    {
        ClusterState state = world.Log.State;
        SimNode primary = world.Nodes[plan.Primary];
        bool isPromised;
        if (plan.Fault is [var lost])
        {
            isPromised = SiteSurvival.Assess(state).Single(verdict => verdict.Site == lost).Obstacle is null;
            foreach (SimNode node in world.Nodes.Where(node => plan.SiteOf(node.Name) == lost)) node.CrashHost();
        }
        else
        {
            world.CutSites = plan.Fault;
            SiteChoice choice = SiteChoice.Of(state, primary.Name);
            isPromised = !world.Options.IsStrict
                || world.Nodes.Exists(node => node != primary && node.HasPostgres && world.CanReach(primary, node) && choice.Allows(plan.SiteOf(node.Name)));
        }
        Say($"{plan}; survival is {(isPromised ? "" : "not ")}promised");
        bool wasServed = false;
        for (int earlyMs = 100; earlyMs <= 1000; earlyMs += 100) world.After(ServedWithinMs - earlyMs, () => wasServed |= world.Nodes.Exists(ServesNewClient));
        world.After(ServedWithinMs, () =>
        {
            if (isPromised && !wasServed) throw new InvariantViolation("live", $"no new client can commit {ServedWithinMs} ms after the fault: {plan}");
            if (!isPromised && wasServed && plan.Fault.Length == 1) throw new InvariantViolation("live", $"the cluster survived against its prediction: {plan}");
            HasJudgedSites = true;
        });
    }
}
