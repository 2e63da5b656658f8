namespace Patroni.Raft.Agent.Poolers;

/// <summary>A node that can test its poolers. A witness has none.</summary>
public interface IPoolerCheck
{
    /// <summary>Logs in to every configured pooler as a switchover would, and pauses none.</summary>
    Task<PoolerCheck[]> CheckPoolersAsync(CancellationToken cancellation);
}

/// <summary>The result of a login to one pooler.</summary>
/// <param name="Name">Its address.</param>
/// <param name="State">What a switchover would do with it.</param>
/// <param name="Reason">Why it is not ready; empty when it is.</param>
public sealed record PoolerCheck(string Name, PoolerState State, string Reason)
{
    /// <summary>Whether the pooler accepted the connection, but did not answer in time.</summary>
    public bool IsTimeout { get; init; }
}

/// <summary>What a switchover would do with a pooler.</summary>
public enum PoolerState
{
    /// <summary>It would pause the pooler's clients.</summary>
    Ready,
    /// <summary>It would skip the pooler, which cannot be reached.</summary>
    Unreachable,
    /// <summary>It would be cancelled, because the pooler does not accept the agent as an administrator.</summary>
    Refused,
}
