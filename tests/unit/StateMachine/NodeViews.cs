using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>The one builder of views, for unit tests, properties and scenarios of the simulation.</summary>
internal static class NodeViews
{
    /// <summary>What a node without a lease sees of a current state; a test says what else is different.</summary>
    public static NodeView Of(ClusterState state, NodeName self, ServerView server, DataView? data = null, long nowMs = 100_000) => new()
    {
        Self = self,
        NowMs = nowMs,
        UnixNowMs = 0,
        State = state,
        StateIsCurrent = true,
        Data = data ?? new NoData(),
        Server = server,
        MayBeWritable = false,
        Traits = new(),
        Report = new(),
    };
}
