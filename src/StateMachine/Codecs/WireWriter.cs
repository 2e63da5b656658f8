using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Text;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Codecs;

/// <summary>Writes little-endian fixed numbers and length-prefixed texts. Calls can be chained.</summary>
internal readonly struct WireWriter(ArrayBufferWriter<byte> buffer)
{
    public WireWriter Byte(byte value)
    {
        buffer.GetSpan(1)[0] = value;
        return Advance(1);
    }

    public WireWriter Bool(bool value) => Byte(value ? (byte)1 : (byte)0);

    public WireWriter UInt32(uint value)
    {
        BinaryPrimitives.WriteUInt32LittleEndian(buffer.GetSpan(4), value);
        return Advance(4);
    }

    public WireWriter Int32(int value) => UInt32((uint)value);

    public WireWriter UInt64(ulong value)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(buffer.GetSpan(8), value);
        return Advance(8);
    }

    public WireWriter Int64(long value) => UInt64((ulong)value);

    public WireWriter Text(string value)
    {
        int length = Encoding.UTF8.GetByteCount(value);
        Int32(length);
        Encoding.UTF8.GetBytes(value, buffer.GetSpan(length));
        return Advance(length);
    }

    public WireWriter OptionalText(string? value) => value is null ? Bool(false) : Bool(true).Text(value);

    public WireWriter OptionalInt64(long? value) => value is { } number ? Bool(true).Int64(number) : Bool(false);

    public WireWriter Node(NodeName value) => Text(value.Value);

    public WireWriter OptionalNode(NodeName? value) => OptionalText(value?.Value);

    public WireWriter Epoch(Epoch value) => UInt32(value.Generation).Int64(value.Index);

    public WireWriter Vacancy(VacancyId value) => UInt32(value.Generation).Int64(value.Index);

    public WireWriter List<T>(IReadOnlyCollection<T> items, Action<WireWriter, T> write)
    {
        Int32(items.Count);
        foreach (T item in items) write(this, item);
        return this;
    }

    public WireWriter Texts(ImmutableArray<string> texts) => List(texts, static (w, text) => w.Text(text));

    public WireWriter Forks(ImmutableArray<TimelineFork> history) =>
        List(history, static (w, fork) => w.UInt32(fork.Timeline.Value).UInt64(fork.SwitchLsn.Value));

    private WireWriter Advance(int count)
    {
        buffer.Advance(count);
        return this;
    }
}
