using System.Text.Json.Serialization;

namespace Patroni.Raft.StateMachine.Values;

/// <summary>
/// A position in the write-ahead log that means one thing. Any of them can be compared with any other and read as a plain <see cref="Lsn"/>, but none is
/// taken for another without <see cref="Lsn.As"/>.
/// </summary>
/// <typeparam name="TMeaning">What lies there.</typeparam>
/// <param name="Value">Byte position since the beginning of the WAL; 0 when it is not known.</param>
[JsonConverter(typeof(MeantLsnConverters))]
public readonly record struct Lsn<TMeaning>(ulong Value) : IComparable<Lsn<TMeaning>>
    where TMeaning : ILsnMeaning
{
    /// <inheritdoc cref="Lsn.IsValid"/>
    public bool IsValid => Value != 0;

    /// <inheritdoc/>
    public int CompareTo(Lsn<TMeaning> other) => Value.CompareTo(other.Value);

    /// <inheritdoc cref="Lsn.ToString"/>
    public override string ToString() => new Lsn(Value).ToString();

    /// <summary>The position without its meaning.</summary>
    public static implicit operator Lsn(Lsn<TMeaning> meant) => new(meant.Value);

    /// <summary>Orders positions.</summary>
    public static bool operator <(Lsn<TMeaning> left, Lsn right) => left.Value < right.Value;
    /// <summary>Orders positions.</summary>
    public static bool operator >(Lsn<TMeaning> left, Lsn right) => left.Value > right.Value;
    /// <summary>Orders positions.</summary>
    public static bool operator <=(Lsn<TMeaning> left, Lsn right) => left.Value <= right.Value;
    /// <summary>Orders positions.</summary>
    public static bool operator >=(Lsn<TMeaning> left, Lsn right) => left.Value >= right.Value;
}

/// <summary>What a position means (PostgreSQL manual, "System Administration Functions" and <c>pg_stat_replication</c>).</summary>
public interface ILsnMeaning;

/// <summary>Where a checkpoint record begins. Only WAL that goes beyond this position holds the record.</summary>
public abstract class CheckpointStart : ILsnMeaning;

/// <summary>How far WAL was handed to the operating system; a crash of the machine may lose some of it.</summary>
public abstract class WriteEnd : ILsnMeaning;

/// <summary>How far WAL is on disk; on a standby, what its WAL receiver flushed.</summary>
public abstract class FlushEnd : ILsnMeaning;

/// <summary>How far a standby has applied WAL.</summary>
public abstract class ReplayEnd : ILsnMeaning;

/// <summary>The end of all WAL that a node would replay before a promotion, known for certain: what elections compare.</summary>
public abstract class ProvenEnd : ILsnMeaning;
