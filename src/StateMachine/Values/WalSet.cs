using System.Collections.Immutable;

namespace Patroni.Raft.StateMachine.Values;

/// <summary>A set of WAL files, compared by content. The default value is the empty set.</summary>
public readonly record struct WalSet
{
    private readonly ImmutableArray<SegmentRange> ranges;

    /// <summary>Makes a set from ranges, which may overlap or be empty.</summary>
    public WalSet(params IEnumerable<SegmentRange> parts)
    {
        List<SegmentRange> merged = [];
        foreach (SegmentRange part in parts.Where(static part => part.First < part.End).OrderBy(static part => (part.Timeline.Value, part.First)))
        {
            if (merged is [.., var last] && last.Timeline == part.Timeline && last.End >= part.First)
                merged[^1] = last with { End = Math.Max(last.End, part.End) };
            else merged.Add(part);
        }
        ranges = [.. merged];
    }

    /// <summary>The ranges, oldest first.</summary>
    public ImmutableArray<SegmentRange> Ranges => ranges.IsDefault ? [] : ranges;

    /// <summary>Whether there is no file.</summary>
    public bool IsEmpty => ranges.IsDefaultOrEmpty;

    /// <summary>The number of files.</summary>
    public long Count => Ranges.Sum(static range => range.End - range.First);

    /// <summary>The union.</summary>
    public static WalSet operator +(WalSet left, WalSet right) => right.IsEmpty ? left : new(left.Ranges.Concat(right.Ranges));

    /// <summary>The difference.</summary>
    public static WalSet operator -(WalSet left, WalSet right) =>
        left.IsEmpty || right.IsEmpty ? left : new(left.Ranges.SelectMany(right.Outside));

    /// <summary>The intersection.</summary>
    public static WalSet operator &(WalSet left, WalSet right) => left - (left - right);

    /// <summary>Whether the set has all files of a range.</summary>
    public bool Contains(SegmentRange files) =>
        Ranges.Any(range => range.Timeline == files.Timeline && range.First <= files.First && files.End <= range.End);

    /// <summary>The files that precede a segment, including all files of earlier timelines.</summary>
    public WalSet Before(TimelineId timeline, long segment) => new(Ranges.Where(range => range.Timeline <= timeline)
        .Select(range => range.Timeline < timeline ? range : range with { End = Math.Min(range.End, segment) }));

    /// <summary>The single files, oldest first.</summary>
    public IEnumerable<SegmentRange> Files()
    {
        foreach (SegmentRange range in Ranges)
            for (long segment = range.First; segment < range.End; segment++) yield return SegmentRange.Of(range.Timeline, segment);
    }

    /// <inheritdoc/>
    public bool Equals(WalSet other) => Ranges.SequenceEqual(other.Ranges);

    /// <inheritdoc/>
    public override int GetHashCode() => Ranges.Length;

    /// <summary>The ranges, for example <c>1:5-7 2:0-0</c>.</summary>
    public override string ToString() => string.Join(' ', Ranges.Select(static range => $"{range.Timeline}:{range.First}-{range.End - 1}"));

    private IEnumerable<SegmentRange> Outside(SegmentRange rest)
    {
        foreach (SegmentRange cut in Ranges)
        {
            if (cut.Timeline != rest.Timeline || cut.End <= rest.First || cut.First >= rest.End) continue;
            yield return rest with { End = cut.First };
            rest = rest with { First = cut.End };
        }
        yield return rest;
    }
}
