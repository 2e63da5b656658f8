using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Node;

/// <summary>The long action under way. Whoever cancels it may come a moment after its end: then there is nothing to do.</summary>
/// <param name="kind">What it does.</param>
/// <param name="copiedLeader">The leader that it copies; null when it copies none.</param>
/// <param name="ending">Cancels it with the agent.</param>
internal sealed class RunningAction(ActionKind kind, NodeName? copiedLeader, CancellationToken ending) : IDisposable
{
    private readonly CancellationTokenSource source = CancellationTokenSource.CreateLinkedTokenSource(ending);

    /// <summary>What it does.</summary>
    public ActionKind Kind => kind;

    /// <summary>The leader that it copies; null when it copies none.</summary>
    public NodeName? CopiedLeader => copiedLeader;

    /// <summary>Whether it replaces the data directory, which must find it empty.</summary>
    public bool ReplacesData => kind is ActionKind.Initialize or ActionKind.Clone or ActionKind.Rewind or ActionKind.RemoveData
        or ActionKind.Upgrade or ActionKind.ChangeVersion;

    /// <summary>Tells the work that it is to end.</summary>
    public CancellationToken Token => source.Token;

    /// <summary>Asks it to end. What that leads to, as closing connections, is not done on the caller's thread.</summary>
    public void Cancel()
    {
        try
        {
            _ = source.CancelAsync();
        }
        catch (ObjectDisposedException)
        {
            // It has ended.
        }
    }

    /// <summary>It has ended.</summary>
    public void Dispose() => source.Dispose();
}
