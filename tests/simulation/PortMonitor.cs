using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;

namespace Patroni.Raft.Simulation;

/// <summary>New connections to the leader's PostgreSQL. It draws no random numbers, so it changes a world only by its results.</summary>
internal sealed class PortMonitor(World world, SimNode node)
{
    private ProbeTarget? target;
    private bool isRunning;
    private int series;

    public PortProbe Latest { get; private set; } = PortProbe.None;

    /// <summary>The agent starts.</summary>
    public void Forget() => (target, isRunning, Latest) = (null, false, PortProbe.None);

    public void Watch(ProbeTarget? wanted)
    {
        target = world.Breaks(Mutation.PortNotProbed) ? null : wanted;
        if (target is null) (series, Latest) = (series + 1, PortProbe.None);
        if (isRunning || target is null) return;
        isRunning = true;
        Probe();
    }

    private void Probe()
    {
        if (target is not { } now)
        {
            (isRunning, Latest) = (false, PortProbe.None);
            return;
        }
        int began = series;
        PortAnswer first = AnswerOf(world.NodeOf(now.Leader)!);
        Later(first == PortAnswer.Silent ? StallLimits.SilenceMs : 1, () =>
        {
            PortAnswer answer = first == PortAnswer.Silent ? AnswerOf(world.NodeOf(now.Leader)!) : first;
            if (answer != Latest.Answer) node.Wake();
            if (series == began) Latest = new(now.Epoch, answer);
            Later(answer is PortAnswer.Answered or PortAnswer.Failed ? now.IntervalMs : 500, Probe);
        });
    }

    private PortAnswer AnswerOf(SimNode leader) =>
        leader != node && (!world.CanReach(node, leader) || leader.Pg.IsWalledOff) ? PortAnswer.Silent
        : leader.Pg.State is Processes.None or Processes.Orphans ? PortAnswer.Refused
        // The kernel accepts the connection of a standby, which asks no more than that.
        : leader != node ? PortAnswer.Answered
        : leader.Pg.IsHung || leader.Pg.Stall == StallFault.PostmasterStopped ? PortAnswer.Silent
        : leader.Pg.Stall == StallFault.ForksFail ? PortAnswer.Failed
        // An overloaded server answers now and then.
        : leader.Pg.Stall == StallFault.Overload && world.Now % 8000 > 2500 ? PortAnswer.Silent
        : PortAnswer.Answered;

    private void Later(long delayMs, Action action)
    {
        int life = node.Life;
        world.After(delayMs, () => node.WhenAwake(() =>
        {
            if (node.AgentUp && node.Life == life) action();
        }));
    }
}
