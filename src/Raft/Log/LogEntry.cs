using DotNext.IO;
using DotNext.Net.Cluster.Consensus.Raft;

namespace Patroni.Raft.Raft.Log;

/// <summary>What an entry is for.</summary>
internal enum EntryKind : byte
{
    /// <summary>Opens a term, or is a barrier before a membership change.</summary>
    NoOp = 0,

    /// <summary>A proposal: id and payload, see <see cref="CommandEntry"/>.</summary>
    Command = 1,

    /// <summary>The member list (<see cref="GroupConfiguration"/>); in force as soon as it is in the log.</summary>
    Configuration = 2,

    /// <summary>Cluster id and generation (<see cref="GroupIdentity"/>), applied by this layer.</summary>
    Identity = 3,
}

/// <summary>
/// One entry, or a snapshot in the place of all entries up to its index. An entry type of our own is needed, because the
/// library's does not let an implementation outside of it mark configuration entries.
/// </summary>
internal readonly record struct LogEntry(long Term, EntryKind Kind, ReadOnlyMemory<byte> Payload, bool IsSnapshot = false) : IRaftLogEntry
{
    /// <summary>The kind travels as the library's command identifier.</summary>
    public int? CommandId => Kind is EntryKind.NoOp || IsSnapshot ? null : (int)Kind;

    public bool IsConfiguration => Kind is EntryKind.Configuration && !IsSnapshot;

    /// <summary>
    /// The measure of both batches and retention. A follower that takes a snapshot within a batch must retain the start of
    /// that batch, because the Raft leader resends from there after a timeout.
    /// </summary>
    public long StoredBytes => Payload.Length + RecordCodec.EntryOverheadBytes;

    bool IDataTransferObject.IsReusable => true;

    long? IDataTransferObject.Length => Payload.Length;

    bool IDataTransferObject.TryGetMemory(out ReadOnlyMemory<byte> memory)
    {
        memory = Payload;
        return true;
    }

    ValueTask IDataTransferObject.WriteToAsync<TWriter>(TWriter writer, CancellationToken cancellation)
        => Payload.IsEmpty ? ValueTask.CompletedTask : writer.WriteAsync(Payload, null, cancellation);

    /// <summary>Copies an entry that was received or proposed.</summary>
    /// <exception cref="LogRefusedException">A kind that this version does not know, or an incomplete entry.</exception>
    public static async ValueTask<LogEntry> CopyAsync<TEntry>(TEntry source, CancellationToken cancellation)
        where TEntry : IRaftLogEntry
    {
        if (source is LogEntry own)
        {
            return own;
        }

        var kind = KindOf(source);
        var payload = await DataTransferObject.ToByteArrayAsync(source, null, cancellation);
        // The library takes the end of a connection for the end of the payload (finding 22 of docs/contributing/raft-log.md).
        if (!source.IsSnapshot && source.Length is { } length && length != payload.Length)
        {
            throw new LogRefusedException($"Received {payload.Length} of the {length} bytes of a Raft log entry. The Raft leader will resend the entry.");
        }

        return new LogEntry(source.Term, kind, payload, source.IsSnapshot);
    }

    private static EntryKind KindOf<TEntry>(TEntry source)
        where TEntry : IRaftLogEntry
    {
        if (source.IsSnapshot)
        {
            return EntryKind.NoOp;
        }

        if (source.IsConfiguration)
        {
            return EntryKind.Configuration;
        }

        return source.CommandId switch
        {
            null => EntryKind.NoOp,
            (int)EntryKind.Command => EntryKind.Command,
            (int)EntryKind.Identity => EntryKind.Identity,
            { } other => throw new LogRefusedException($"Received a Raft log entry of unknown kind {other}. Upgrade this node."),
        };
    }
}
