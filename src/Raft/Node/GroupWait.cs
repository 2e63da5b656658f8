using Patroni.Raft.Raft.Transport;

namespace Patroni.Raft.Raft.Node;

/// <summary>A node's wait for other nodes, before it belongs to a Raft group.</summary>
/// <param name="Done">Completes when the wait ends.</param>
/// <param name="Reason">Describes what the node is waiting for now.</param>
/// <param name="SharedPort">The Raft port, if the REST API uses it too.</param>
public sealed record GroupWait(Task Done, Func<string> Reason, SharedPort? SharedPort);
