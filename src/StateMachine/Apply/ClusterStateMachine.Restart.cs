using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Events;
using Patroni.Raft.StateMachine.Lifecycle;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Apply;

public static partial class ClusterStateMachine
{
    private static Outcome ScheduleRestart(ApplyContext context, ScheduleRestart c)
    {
        var restart = new ScheduledRestart(c.AtUnixMs, ApplyContext.Brief(c.AtText), c.Conditions, c.TimeoutMs, c.PostmasterStartUnixUs, context.Index);
        return context.MoveRestart(RestartTrigger.Schedule, c.Node, restart, new RestartScheduled(c.Node, restart)) ?? context.Accept();
    }

    private static Outcome ClearRestart(ApplyContext context, ClearRestart c)
    {
        long cleared = context.State.Members.GetValueOrDefault(c.Node)?.ScheduledRestart?.RequestIndex ?? 0;
        return context.MoveRestart(RestartTrigger.Clear, c.Node, null, new RestartCleared(c.Node, cleared, ApplyContext.Brief(c.Reason))) ?? context.Accept();
    }
}
