using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Node;
using Patroni.Raft.StateMachine.Observations;

namespace Patroni.Raft.Simulation;

/// <summary>
/// Carries out one long action after the other. Each of its steps takes the virtual time that it yields, and a crash may come between any two.
/// </summary>
internal sealed class ActionExecutor(World world, SimNode node)
{
    private RunningAction? running;

    private sealed record RunningAction(NodeAction Action, string Context, ActionSteps Steps)
    {
        public bool IsCancelled { get; set; }
    }

    /// <summary>What is under way.</summary>
    public NodeAction? Running => running?.Action;

    /// <summary>The agent starts.</summary>
    public void Forget() => running = null;

    public void Cancel()
    {
        if (running is not null) running.IsCancelled = true;
    }

    /// <param name="action">The action.</param>
    /// <param name="context">What it was decided from, by which a repetition is judged.</param>
    public void Begin(NodeAction action, string context)
    {
        var steps = new ActionSteps(world, node, action.Limits);
        running = new(action, context, steps);
        Continue(running, steps.Of(action).GetEnumerator(), node.Life);
    }

    private void Continue(RunningAction mine, IEnumerator<int> steps, int life)
    {
        if (!node.AgentUp || node.Life != life || !ReferenceEquals(running, mine)) return;
        if (mine.IsCancelled) End(mine, "it was cancelled");
        else if (!steps.MoveNext() || mine.Steps.Failure is not null) End(mine, mine.Steps.Failure);
        else world.After(Math.Max(1, steps.Current), () => node.WhenAwake(() => Continue(mine, steps, life)));
    }

    private void End(RunningAction mine, string? failure)
    {
        running = null;
        ActionKind kind = mine.Action.Kind;
        node.Requests = node.Requests.After(kind, failure, null, node.LocalMs);
        node.Core.Step(new Ended(new(kind, failure is null, failure ?? "", node.LocalMs, mine.Context)));
        world.Trace.Add(world.Now, node.Name.Value, failure is null ? $"{kind} is done" : $"{kind} failed: {failure}");
        if (failure is not null) world.Archive.Disturbed($"{kind} failed on {node.Name}: {failure}");
        node.Wake();
        world.Nemesis.Moment(node, "an action's end");
        world.Nemesis.Ended(node, kind);
    }
}
