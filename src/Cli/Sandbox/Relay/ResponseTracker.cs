using System.Buffers.Binary;
using System.Text;

namespace Patroni.Raft.Cli.Sandbox.Relay;

/// <summary>
/// Finds the acknowledgements of commits in the bytes that PostgreSQL sends to one client. Pure.
/// The tracker keeps only the start of each message, so the relay never has to delay or collect a response.
/// </summary>
internal sealed class ResponseTracker
{
    // The type and the length. The length counts itself, but not the type.
    private const int HeaderLength = 5;
    // A process id, and a secret of up to 256 bytes in protocol 3.2. Command tags are shorter.
    private const int LongestKey = 260;

    private readonly byte[] start = new byte[HeaderLength + LongestKey];
    private long received;
    private Writes writes;
    private bool isCopyingIn;

    private enum Writes
    {
        None,
        Pending,
        /// <summary>An error or ROLLBACK followed. The tag does not show whether a savepoint kept the writes.</summary>
        PossiblyUndone,
    }

    /// <summary>The bytes that identify the session in a cancel request. Null until the login has succeeded.</summary>
    public byte[]? CancelKey { get; private set; }

    private long ExpectedLength => received < HeaderLength
        ? HeaderLength : Math.Max(HeaderLength, 1L + BinaryPrimitives.ReadUInt32BigEndian(start.AsSpan(1)));

    /// <summary>Reads the next bytes, which may start and end anywhere in a message.</summary>
    /// <returns>
    /// Null unless the bytes complete the acknowledgement of a transaction that wrote. Otherwise the number of leading
    /// bytes that answer earlier requests of a pipeline.
    /// </returns>
    public int? Read(ReadOnlySpan<byte> bytes)
    {
        int? beforeCommit = null;
        for (int position = 0, responseStart = 0; position < bytes.Length;)
        {
            int count = (int)Math.Min(bytes.Length - position, ExpectedLength - received);
            int kept = (int)Math.Min(received, start.Length), copied = Math.Min(count, start.Length - kept);
            bytes.Slice(position, copied).CopyTo(start.AsSpan(kept));
            position += count;
            received += count;
            if (received < ExpectedLength) continue;

            received = 0;
            if (ReadMessage((char)start[0], start.AsSpan(HeaderLength..(kept + copied)))) beforeCommit ??= responseStart;
            if (start[0] == 'Z') responseStart = position;
        }
        return beforeCommit;
    }

    /// <summary>Returns whether the message proves that writes were committed.</summary>
    private bool ReadMessage(char type, ReadOnlySpan<byte> body)
    {
        switch (type)
        {
            case 'C': // CommandComplete
                bool hasCommitted = ReadTag(Encoding.ASCII.GetString(body).TrimEnd('\0').Split(' '));
                isCopyingIn = false;
                return hasCommitted;
            case 'Z' when body is [(byte)'I']: // ReadyForQuery, outside a transaction
                // An implicit transaction can still fail after its last CommandComplete.
                return EndTransaction() == Writes.Pending;
            case 'E': // ErrorResponse
                isCopyingIn = false;
                if (writes == Writes.Pending) writes = Writes.PossiblyUndone;
                break;
            case 'G': // CopyInResponse
                isCopyingIn = true;
                break;
            case 'K': // BackendKeyData
                CancelKey = body.ToArray();
                break;
        }
        return false;
    }

    private bool ReadTag(string[] words)
    {
        switch (words)
        {
            // The COMMIT of a failed transaction has the tag ROLLBACK.
            case ["COMMIT"]:
                return EndTransaction() != Writes.None;
            case ["COMMIT", "PREPARED"]:
                return true;
            case ["INSERT" or "UPDATE" or "DELETE" or "MERGE", .., not "0"] or ["CALL" or "DO"]:
            case ["COPY", not "0"] when isCopyingIn:
                writes = Writes.Pending;
                break;
            case ["ROLLBACK"] when writes == Writes.Pending:
                writes = Writes.PossiblyUndone;
                break;
            case ["BEGIN"] or ["START", "TRANSACTION"] when writes == Writes.PossiblyUndone:
            case ["PREPARE", "TRANSACTION"]:
                writes = Writes.None;
                break;
        }
        return false;
    }

    private Writes EndTransaction()
    {
        Writes ended = writes;
        writes = Writes.None;
        return ended;
    }
}
