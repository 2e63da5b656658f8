using System.Globalization;

namespace Patroni.Raft.StateMachine.Values;

/// <summary>Consecutive WAL files of a timeline. PostgreSQL never writes segment 0, so 0 stands for the history file.</summary>
/// <param name="Timeline">The timeline.</param>
/// <param name="First">The number of the first segment.</param>
/// <param name="End">The number after the last segment, or <see cref="OpenEnd"/>.</param>
public sealed record SegmentRange(TimelineId Timeline, long First, long End)
{
    /// <summary>The end of a timeline that is still being written. It is above every segment number.</summary>
    public const long OpenEnd = 1L << 48;

    /// <summary>A single file.</summary>
    public static SegmentRange Of(TimelineId timeline, long segment) => new(timeline, segment, segment + 1);

    /// <summary>The number of the segment that contains a position.</summary>
    public static long SegmentOf(Lsn position, int segmentBytes) => (long)(position.Value / (ulong)segmentBytes);

    /// <summary>The segment or history file with this name; null for any other name.</summary>
    public static SegmentRange? Parse(string name, int segmentBytes)
    {
        bool isHistory = name.Length == 16 && name.EndsWith(".history", StringComparison.Ordinal);
        if (!(isHistory || name.Length == 24) || !(isHistory ? name[..8] : name).All(char.IsAsciiHexDigitUpper)) return null;
        return Of(new(Part(0)), isHistory ? 0 : (Part(1) * ((1L << 32) / segmentBytes)) + Part(2));

        uint Part(int index) => uint.Parse(name.AsSpan(8 * index, 8), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture);
    }

    /// <summary>The name of the first file.</summary>
    public string Name(int segmentBytes)
    {
        (long high, long low) = Math.DivRem(First, (1L << 32) / segmentBytes);
        return First == 0 ? $"{Timeline.Value:X8}.history" : $"{Timeline.Value:X8}{high:X8}{low:X8}";
    }

    /// <summary>The names of the first and the last file.</summary>
    public string Describe(int segmentBytes) =>
        End - First == 1 ? Name(segmentBytes) : $"{Name(segmentBytes)} to {Of(Timeline, End - 1).Name(segmentBytes)}";
}
