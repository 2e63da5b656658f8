using Patroni.Raft.Agent.Instance;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.StateMachine.Memory;

namespace Patroni.Raft.Agent.Node;

/// <summary>Runs the user's callbacks when <see cref="CallbackWatch"/> says that one is due.</summary>
internal sealed class CallbackKeeper(LocalInstance instance, Callbacks callbacks)
{
    /// <inheritdoc cref="Callbacks.Stalled"/>
    public string Stalled => callbacks.Stalled;

    /// <summary>Starts a callback that the core ordered.</summary>
    public void Run(CallbackCall call) => callbacks.Run(instance.Settings, call);

    /// <summary>PostgreSQL has read its configuration again.</summary>
    /// <param name="told">The role that the callbacks were told last.</param>
    public void Reloaded(CallbackRole told)
    {
        if (told is CallbackRole.Primary or CallbackRole.Replica or CallbackRole.StandbyLeader) Run(new(CallbackAction.OnReload, told));
    }

    /// <summary>Waits for those that run.</summary>
    public Task FinishAsync(TimeSpan limit) => callbacks.FinishAsync(limit);
}
