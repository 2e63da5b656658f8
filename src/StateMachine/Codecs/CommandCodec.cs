using System.Buffers;
using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Codecs;

/// <summary>
/// Binary form of log entries: version byte, tag byte, proposal id, wall clock, fields in order. Little-endian, no padding.
/// Tags are never reused; a new field needs a new tag or a new version.
/// </summary>
public static partial class CommandCodec
{
    /// <summary>Format version written for what nodes do by themselves.</summary>
    public const byte Version = 1;

    /// <summary>Format version of entries that say who asked for them, behind the clock.</summary>
    public const byte RequestedVersion = 2;

    /// <summary>Encodes an entry.</summary>
    public static byte[] Encode(CommandEnvelope envelope)
    {
        var buffer = new ArrayBufferWriter<byte>(256);
        var writer = new WireWriter(buffer);
        writer.Byte(envelope.By is null ? Version : RequestedVersion);
        writer.Byte((byte)TagOf(envelope.Command));
        writer.UInt64(envelope.Id.Proposer);
        writer.UInt64(envelope.Id.Sequence);
        writer.Int64(envelope.UnixMs);
        if (envelope.By is { } by)
        {
            writer.Text(by.User);
            writer.Text(by.Login);
            writer.Text(by.Address);
            writer.Text(by.Reason);
        }
        WriteBody(writer, envelope.Command);
        return buffer.WrittenSpan.ToArray();
    }

    /// <summary>Decodes an entry.</summary>
    /// <exception cref="UndecodableException">Unknown version or tag, truncated, or bytes left over.</exception>
    public static CommandEnvelope Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new WireReader(bytes);
        byte version = reader.Byte();
        if (version is not (Version or RequestedVersion))
            throw new UndecodableException(
                $"The entry has format version {version}; this agent reads versions {Version} and {RequestedVersion}. Upgrade this node.");
        byte tag = reader.Byte();
        CommandId id = new(reader.UInt64(), reader.UInt64());
        long unixMs = reader.Int64();
        Requester? by = version == RequestedVersion ? new(reader.Text(), reader.Text(), reader.Text(), reader.Text()) : null;
        Command command = ReadBody(ref reader, tag);
        if (!reader.AtEnd) throw new UndecodableException($"An entry of kind {(CommandTag)tag} has bytes left over.");
        return new(id, unixMs, command) { By = by };
    }

    /// <summary>Set in the code of an outcome whose reason is a code with values; without it a text follows.</summary>
    private const uint CodedReason = 0x1_0000;

    /// <summary>Binary form of an outcome: code, index, reason.</summary>
    public static byte[] EncodeOutcome(Outcome outcome)
    {
        var buffer = new ArrayBufferWriter<byte>(32);
        var writer = new WireWriter(buffer);
        bool coded = outcome.Why.Code.Length > 0;
        writer.UInt32((uint)outcome.Code | (coded ? CodedReason : 0));
        writer.Int64(outcome.Index);
        if (coded)
        {
            writer.Text(outcome.Why.Code);
            writer.Int32(outcome.Why.Values.Length);
        }
        foreach (string value in outcome.Why.Values) writer.Text(value);
        return buffer.WrittenSpan.ToArray();
    }

    /// <summary>Decodes an outcome.</summary>
    /// <exception cref="UndecodableException">The bytes are no outcome.</exception>
    public static Outcome DecodeOutcome(ReadOnlySpan<byte> bytes)
    {
        var reader = new WireReader(bytes);
        uint code = reader.UInt32();
        bool coded = (code & CodedReason) != 0;
        code &= ~CodedReason;
        if (code > ushort.MaxValue || !Enum.IsDefined((OutcomeCode)code)) throw new UndecodableException($"There is no outcome code {code}.");
        long index = reader.Int64();
        Outcome outcome = new((OutcomeCode)code, index, coded ? ReadReason(ref reader) : Grounds.Said(reader.Text()));
        if (!reader.AtEnd) throw new UndecodableException("An outcome has bytes left over.");
        return outcome;
    }

    private static Grounds ReadReason(ref WireReader reader)
    {
        string code = reader.Text();
        if (code.Length == 0) throw new UndecodableException("The reason of an outcome has no code.");
        return new(code, ReadTexts(ref reader));
    }

    private static void WriteSlots(WireWriter writer, ImmutableArray<SlotPosition> slots)
    {
        writer.Int32(slots.Length);
        foreach (SlotPosition slot in slots)
        {
            writer.Text(slot.Name);
            writer.UInt64(slot.Position.Value);
        }
    }

    private static ImmutableArray<SlotPosition> ReadSlots(ref WireReader reader)
    {
        var slots = ImmutableArray.CreateBuilder<SlotPosition>(reader.Count(12));
        for (int i = 0; i < slots.Capacity; i++) slots.Add(new(reader.Text(), new(reader.UInt64())));
        return slots.MoveToImmutable();
    }
}
