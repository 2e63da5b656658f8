using Patroni.Raft.Agent.Instance;
using Patroni.Raft.Postgres;
using Patroni.Raft.StateMachine.Actions;
using Patroni.Raft.StateMachine.Memory;

namespace Patroni.Raft.Agent.Node;

/// <summary>Runs the user's callbacks when <see cref="CallbackWatch"/> says that one is due.</summary>
internal sealed class CallbackKeeper(LocalInstance instance, Callbacks callbacks)
{
    private volatile CallbackWatch calls = CallbackWatch.None;

    /// <inheritdoc cref="Callbacks.Stalled"/>
    public string Stalled => callbacks.Stalled;

    /// <summary>Called by the loop alone, before what was decided is done: the agent may end with it.</summary>
    public void Observe(NodeView view)
    {
        (calls, CallbackCall? due) = calls.Observe(view);
        if (due is not null) callbacks.Run(instance.Settings, due);
    }

    /// <summary>PostgreSQL has read its configuration again.</summary>
    public void Reloaded()
    {
        if (calls.Told is CallbackRole.Primary or CallbackRole.Replica or CallbackRole.StandbyLeader)
            callbacks.Run(instance.Settings, new(CallbackAction.OnReload, calls.Told));
    }

    /// <summary>Waits for those that run.</summary>
    public Task FinishAsync(TimeSpan limit) => callbacks.FinishAsync(limit);
}
