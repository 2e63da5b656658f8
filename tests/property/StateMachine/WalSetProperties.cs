using FsCheck.Xunit;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.PropertyTests.StateMachine;

/// <summary>Sets of WAL files behave like plain sets, and file names are those of PostgreSQL.</summary>
public sealed class WalSetProperties
{
    [Property]
    public void Operations_agree_with_plain_sets(byte[] left, byte[] right)
    {
        static SegmentRange File(byte value) => SegmentRange.Of(new(1u + (value / 128u)), value % 16);
        static void Same(IEnumerable<SegmentRange> expected, WalSet actual) =>
            Assert.Equal(expected.OrderBy(static file => (file.Timeline.Value, file.First)), actual.Files());
        SegmentRange[] a = [.. left.Select(File)], b = [.. right.Select(File)];

        Same(a.Union(b), new WalSet(a) + new WalSet(b));
        Same(a.Except(b), new WalSet(a) - new WalSet(b));
        Same(a.Intersect(b), new WalSet(a) & new WalSet(b));
        Assert.All(b, file => Assert.Equal(a.Contains(file), new WalSet(a).Contains(file)));
    }

    [Theory]
    [InlineData("0000000A00000001000000FF", 16, 511)]
    [InlineData("0000000A0000000100000003", 1024, 7)]
    [InlineData("0000000A.history", 16, 0)]
    public void Names_follow_the_segment_size(string name, int megabytes, long segment)
    {
        SegmentRange file = SegmentRange.Of(new(10), segment);
        Assert.Equal((name, file), (file.Name(megabytes << 20), SegmentRange.Parse(name, megabytes << 20)));
        Assert.Null(SegmentRange.Parse(name + ".partial", megabytes << 20));
    }
}
