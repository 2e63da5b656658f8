using System.Net;
using Patroni.Raft.Raft.Log;

namespace Patroni.Raft.Raft.NonVoters;

internal enum StandingKind : byte
{
    /// <summary>The asked node belongs to another group or generation.</summary>
    OtherGroup = 0,

    /// <summary>The asked node cannot tell, usually because it is not the Raft leader.</summary>
    Unknown = 1,

    Voter = 2,
    NonVoter = 3,
    Removed = 4,
}

/// <summary>What a node says about the membership of the node that asks.</summary>
/// <param name="Kind">Only a Raft leader answers with NonVoter or Removed.</param>
/// <param name="Leader">The Raft leader that the asked node knows.</param>
/// <param name="Mark">For Voter, the member list and its index. For NonVoter, the mark to store.</param>
internal sealed record Standing(StandingKind Kind, EndPoint? Leader = null, NonVoterMark? Mark = null)
{
    /// <summary>The node that answered. It is not encoded.</summary>
    public EndPoint? From { get; init; }

    public byte[] Encode()
    {
        var writer = new ByteWriter();
        writer.Byte((byte)Kind);
        writer.Text(Leader is null ? "" : RaftAddress.Format(Leader));
        Mark?.Write(writer);
        return writer.ToArray();
    }

    public static Standing Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new ByteReader(bytes);
        var kind = (StandingKind)reader.Byte();
        EndPoint? leader = reader.Text() is { Length: > 0 } address ? RaftAddress.Parse(address) : null;
        return new(kind, leader, reader.IsEnd ? null : NonVoterMark.Read(ref reader));
    }
}

internal enum FeedStatus : byte
{
    /// <summary>The asked node is not the Raft leader, or the asking node is not a non-voter.</summary>
    Refused = 0,

    Entries = 1,

    /// <summary>The Raft leader does not have the entry that the request names.</summary>
    Mismatch = 2,

    /// <summary>The next entry is only in the snapshot.</summary>
    Snapshot = 3,
}

/// <summary>The Raft leader's answer to a request for the committed entries after an index.</summary>
/// <param name="Status">What the answer holds.</param>
/// <param name="Term">The Raft leader's term.</param>
/// <param name="Index">For Entries, a committed index. For Snapshot, the index of the snapshot.</param>
/// <param name="IndexTerm">For Snapshot, the term of that entry.</param>
internal sealed record FeedAnswer(FeedStatus Status, long Term = 0, long Index = 0, long IndexTerm = 0)
{
    public IReadOnlyList<LogEntry> Entries { get; init; } = [];

    /// <summary>For an empty log: the initial members, which no entry holds.</summary>
    public GroupConfiguration? Initial { get; init; }

    public byte[] Encode()
    {
        var writer = new ByteWriter(64 + Entries.Sum(static entry => entry.Payload.Length + 16));
        writer.Byte((byte)Status);
        writer.Int64(Term);
        writer.Int64(Index);
        writer.Int64(IndexTerm);
        writer.Block(Initial is null ? [] : Initial.Encoded.Span);
        foreach (LogEntry entry in Entries)
        {
            writer.Int64(entry.Term);
            writer.Byte((byte)entry.Kind);
            writer.Block(entry.Payload.Span);
        }

        return writer.ToArray();
    }

    public static FeedAnswer Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new ByteReader(bytes);
        var head = new FeedAnswer((FeedStatus)reader.Byte(), reader.Int64(), reader.Int64(), reader.Int64());
        GroupConfiguration? initial = reader.Block() is { IsEmpty: false } list ? GroupConfiguration.Decode(list) : null;
        List<LogEntry> entries = [];
        while (!reader.IsEnd) entries.Add(new(reader.Int64(), (EntryKind)reader.Byte(), reader.Block().ToArray()));
        return head with { Entries = entries, Initial = initial };
    }
}
