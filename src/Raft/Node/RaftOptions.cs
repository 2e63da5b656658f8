using System.Collections.Immutable;
using System.Net;
using Patroni.Raft.Raft.Storage;

namespace Patroni.Raft.Raft.Node;

/// <summary>Everything that one node of the group needs to know before it starts.</summary>
public sealed record RaftOptions
{
    /// <summary>The address to listen on.</summary>
    public required IPEndPoint BindEndPoint { get; init; }

    /// <summary>The REST API listens there too (<see cref="RaftNode.SharedPort"/>); needs a transport that begins with HTTP, and security.</summary>
    public bool SharesApiPort { get; init; }

    /// <summary>Called when a new group begins here, with the wait for its initial members.</summary>
    public Action<GroupWait>? Forming { get; init; }

    /// <summary>The address under which the others reach this node (<see cref="RaftAddress.Parse"/>); its identity in the group.</summary>
    public required EndPoint SelfEndPoint { get; init; }

    /// <summary>Self and partners, identical on all nodes of the first formation; not looked at once the log exists.</summary>
    public ImmutableArray<EndPoint> InitialMembers { get; init; } = [];

    /// <summary>Start empty and wait to be added by the leader of an existing group.</summary>
    public bool Join { get; init; }

    /// <summary>The first value of <see cref="RaftNode.WantsVote"/>. A non-voter cannot be an initial member.</summary>
    public bool WantsVote { get; init; } = true;

    /// <summary>The nodes that this node feeds with committed entries while it leads.</summary>
    public INonVoterRegistry? NonVoters { get; init; }

    /// <summary>Directory of the log, owned by this node alone; created if missing.</summary>
    public required string DataDirectory { get; init; }

    /// <summary>Frees some space when a write to the log finds the disk full. The write is then repeated a few times.</summary>
    public Action? MakeRoom { get; init; }

    /// <summary>The disk that holds the log, when it is not the one below <see cref="DataDirectory"/>: one that hangs or fails.</summary>
    internal ILogDirectory? Disk { get; init; }

    /// <summary>How the Raft port is protected. Anything but <see cref="RaftSecurity.None"/> is needed beyond loopback.</summary>
    public RaftSecurity Security { get; init; } = RaftSecurity.None;

    /// <summary>
    /// The transport of the consensus first, then those that this node can use too: only until all members are configured for the first one, while a group
    /// moves.
    /// </summary>
    public ImmutableArray<RaftTransport> Transports { get; init; } = [RaftTransport.Tcp];

    /// <summary>Lower bound of the election timeout; request and connect timeouts are 90 % of it.</summary>
    public TimeSpan ElectionTimeoutLower { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>Upper bound of the election timeout, by which longer waits are measured; most elections begin sooner.</summary>
    public TimeSpan ElectionTimeoutUpper { get; init; } = TimeSpan.FromMilliseconds(1000);

    /// <summary>
    /// A leader whose log has been at one write for longer leaves the group to another voter, but never before two of the longest election timeouts. Disks
    /// may be slow under a checkpoint for some seconds, and an election would only add to that.
    /// </summary>
    public TimeSpan LongestWrite { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>A snapshot is taken when the log file has grown by this many bytes.</summary>
    public int SnapshotAfterBytes { get; init; } = 6 * 1024 * 1024;

    /// <summary>A snapshot is taken after this many entries at the latest.</summary>
    public int SnapshotAfterEntries { get; init; } = 50_000;

    /// <summary>Entries of about this many bytes are kept behind a snapshot, so that a briefly absent node needs no snapshot.</summary>
    public int RetainedBytes { get; init; } = 1024 * 1024;

    /// <summary>Most bytes of entries in one replication request (finding 7 of docs/contributing/raft-log.md).</summary>
    public int BatchBytesLimit { get; init; } = 1024 * 1024;

    /// <summary>The biggest accepted proposal, in bytes.</summary>
    public int ProposalBytesLimit { get; init; } = 4 * 1024 * 1024;

    /// <summary>Told to the other nodes on request (node name, API URL); see <see cref="RaftNode.GetPeerAsync"/>.</summary>
    public ImmutableDictionary<string, string> Metadata { get; init; } = ImmutableDictionary<string, string>.Empty;
}
