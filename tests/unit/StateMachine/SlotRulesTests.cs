using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Slots;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>A member that is away cannot fill the primary's disk.</summary>
public sealed class SlotRulesTests
{
    private const int Segment = 1000;
    private static readonly Lsn End = new(2_000_000);

    private static DiskHealth WithFree(long bytes) => DiskHealth.Of("data directory", DiskHealth.DataBytes).Observe(new(1, 2, bytes, ""), 2, 5_000);

    [Theory]
    [InlineData(250_000, false)]
    [InlineData(249_999, true)]
    [InlineData(0, true)]
    public void A_slot_that_nobody_uses_may_keep_four_times_of_what_is_left(long free, bool given) =>
        Assert.Equal(given, SlotRules.GivesUp(WithFree(free), Segment, false, new(1_000_000), End));

    [Fact]
    public void A_slot_in_use_is_never_given_up() => Assert.False(SlotRules.GivesUp(WithFree(0), Segment, true, new(1_000_000), End));

    [Theory]
    [InlineData(1L << 30, 0, false)]
    [InlineData(0, 1L << 30, true)]
    public void Only_the_volume_of_the_wal_counts(long walFree, long dataFree, bool given)
    {
        var probe = new DiskProbeResult(1, 2, 0, "") { Volumes = (new(walFree, 1L << 31), new(dataFree, 1L << 31)) };
        Assert.Equal(given, SlotRules.GivesUp(DiskView.Healthy.Data.Observe(probe, 2, 5_000), Segment, false, new(1_000_000), End));
    }

    [Theory]
    [InlineData(3_999, false)]
    [InlineData(4_000, true)]
    public void A_slot_that_retains_next_to_nothing_survives_a_full_disk(ulong lag, bool given) =>
        Assert.Equal(given, SlotRules.GivesUp(WithFree(0), Segment, false, new(End.Value - lag), End));

    /// <summary>PostgreSQL's copy of a lost slot still shows the position that it had.</summary>
    [Theory]
    [InlineData("reserved", null, true)]
    [InlineData("lost", null, false)]
    [InlineData("reserved", "rows_removed", false)]
    public void A_slot_that_was_invalidated_keeps_nothing(string status, string? reason, bool keeps)
    {
        ReplicationSlot slot = new("feed", false, "pgoutput", "shop", false, new(500), new(600), status) { InvalidationReason = reason };
        Assert.Equal(keeps, slot.KeptFrom is not null);
    }

    [Fact]
    public void What_is_not_known_gives_nothing_up()
    {
        Assert.False(SlotRules.GivesUp(DiskView.Healthy.Data, Segment, false, new(1_000_000), End));
        Assert.False(SlotRules.GivesUp(WithFree(0), Segment, false, null, End));
    }
}
