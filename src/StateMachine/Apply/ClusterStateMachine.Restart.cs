using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Lifecycle;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Apply;

public static partial class ClusterStateMachine
{
    private static Outcome ScheduleRestart(ApplyContext context, ScheduleRestart c)
    {
        var restart = new ScheduledRestart(c.AtUnixMs, Limits.Brief(c.AtText), c.Conditions, c.TimeoutMs, c.PostmasterStartUnixUs, context.Index);
        return context.MoveRestart(RestartTrigger.Schedule, c.Node, restart, new RestartScheduled(c.Node, restart)) ?? context.Accept();
    }

    private static Outcome ClearRestart(ApplyContext context, ClearRestart c)
    {
        long cleared = context.State.Members.GetValueOrDefault(c.Node)?.ScheduledRestart?.RequestIndex ?? 0;
        return context.MoveRestart(RestartTrigger.Clear, c.Node, null, new RestartCleared(c.Node, cleared, Limits.Brief(c.Reason))) ?? context.Accept();
    }
}
