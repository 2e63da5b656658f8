namespace Patroni.Raft.Agent;

/// <summary>The result of a local operation.</summary>
/// <param name="Succeeded">Whether it was done (or accepted).</param>
/// <param name="Message">One sentence for the operator.</param>
public sealed record OperationResult(bool Succeeded, string Message)
{
    /// <summary>The request was refused because another action is in progress.</summary>
    public bool IsBusy { get; init; }
}
