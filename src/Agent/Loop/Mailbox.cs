using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using Patroni.Raft.StateMachine.Observations;

namespace Patroni.Raft.Agent.Loop;

/// <summary>How everything beside the HA loop reaches it, from any thread and without waiting. Any number of calls to wake make one turn.</summary>
internal sealed class Mailbox
{
    private readonly ConcurrentQueue<NodeInput> inputs = new();
    // Never disposed: work that hangs in the kernel may end, and wake, after the agent's end.
    private readonly AutoResetEvent woken = new(false);

    /// <summary>Asks for a turn that begins after this call.</summary>
    public void Wake() => woken.Set();

    /// <summary>Leaves an input for the core, which gets it before its next look. Wakes nobody: the caller may have more to change first.</summary>
    public void Put(NodeInput input) => inputs.Enqueue(input);

    /// <summary>The oldest input that was left.</summary>
    public bool TryTake([NotNullWhen(true)] out NodeInput? input) => inputs.TryDequeue(out input);

    /// <summary>Returns when somebody has asked for a turn since the last return, or after the pause; false for the pause.</summary>
    public bool Wait(TimeSpan pause) => woken.WaitOne(pause);
}
