using Patroni.Raft.Agent.Poolers;

namespace Patroni.Raft.Agent.Node;

/// <content>The dry run of a switchover's pooler logins.</content>
public sealed partial class NodeAgent : IPoolerCheck
{
    /// <inheritdoc/>
    public Task<PoolerCheck[]> CheckPoolersAsync(CancellationToken cancellation) => parts.Poolers.CheckAsync().WaitAsync(cancellation);
}
