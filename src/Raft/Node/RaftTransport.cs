using Patroni.Raft.Raft.Transport;

namespace Patroni.Raft.Raft.Node;

/// <summary>
/// How the consensus crosses the network. A group uses one at a time; log, membership, identity, security and the requests between nodes are the same with
/// each.
/// </summary>
public abstract class RaftTransport
{
    internal RaftTransport(string name) => Name = name;

    /// <summary>The library's own protocol on connections of its own: the faster one.</summary>
    public static RaftTransport Tcp { get; } = new TcpTransport();

    /// <summary>The value of <c>raft.transport</c>.</summary>
    public string Name { get; }

    /// <summary>Whether connections to other nodes begin as HTTP (<see cref="HttpUpgrade"/>). Each node takes both kinds.</summary>
    internal virtual bool BeginsWithHttp => false;

    /// <summary>What its connections say in the handshake.</summary>
    internal abstract ConnectionPurpose Purpose { get; }

    /// <summary>The library's consensus on this node's log; not started yet.</summary>
    internal abstract ConsensusRun Create(ConsensusSetup setup);

    /// <inheritdoc/>
    public override string ToString() => Name;
}
