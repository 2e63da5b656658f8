using Patroni.Raft.StateMachine.Archiving;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Space;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;
using static Patroni.Raft.UnitTests.StateMachine.ArchiveViews;
using static Patroni.Raft.UnitTests.StateMachine.SpaceViews;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>The WAL ends in segment 500, and the last checkpoint is in segment 400.</summary>
public sealed class SpaceRulesTests
{
    private static readonly StoredWal Stored = new() { Finished = Files(1, 1, 399), Redo = new(In(400)) };
    private static readonly StandbyServer Standby = new(new(1), new(In(500)), new(In(500)), new("a"), true, []);
    private readonly TestCluster cluster = TestCluster.Led("a", "b", "c").Upgraded();

    [Theory]
    [InlineData(40, 100, false, false)]
    [InlineData(24_000, 24_000, false, false)]
    [InlineData(100_000, 10_000_000, false, false)]
    [InlineData(2_000, 100_000, false, true)]
    [InlineData(900, 100_000, true, true)]
    [InlineData(12, 100, true, false)]
    public void Neither_a_tiny_nor_a_huge_volume_warns_or_holds_a_reserve(long free, long total, bool warns, bool reserves)
    {
        NodeView view = View(Stored, Standby).WithSpace(Disk(free, total));
        Assert.Equal((warns, reserves), (Low(view) is not null, SpaceRules.OrderOf(view) is { FillsReserve: true }));
        Assert.Equal(warns, SpaceRules.OrderOf(view) is { Remove.IsEmpty: false });
    }

    [Fact]
    public void The_warning_names_the_largest_cause_when_it_has_taken_half_of_the_space()
    {
        StoredWal stored = Stored with { Waiting = 300, Slots = [Slot("old", 100)] };
        Assert.Null(Low(View(stored).WithSpace(Disk(401))));
        Assert.Equal(new(399 << 20, 400 << 20, "old"), Low(View(stored).WithSpace(Disk(399))));
        Assert.Equal(new(399 << 20, 450 << 20, null), Low(View(stored with { Waiting = 450 }).WithSpace(Disk(399))));
    }

    [Fact]
    public void Wal_on_its_own_volume_is_not_blamed_for_a_full_data_volume()
    {
        NodeView view = View(new() { Slots = [Slot("old", 100)] }).WithSpace(Disk(900, dataFree: 0));
        Assert.Equal(new(0, 0, null), Low(view));
        Assert.Equal("follow.start", RuleOf(view));
    }

    [Fact]
    public void Slots_wal_keep_size_and_the_archive_limit_the_removal()
    {
        Assert.Equal(Stored.Finished, Removed(View(Stored)));
        Assert.Equal(Files(1, 1, 99), Removed(View(Stored with { Slots = [Slot("old", 100)] })));
        Assert.Equal(Files(1, 1, 299), Removed(View(Stored with { KeepBytes = 200 << 20 })));
        Track(from: 50);
        Assert.Equal(Stored.Finished, Removed(View(Stored)));
        cluster.Expire();
        Assert.Equal(Files(1, 1, 49), Removed(View(Stored)));
    }

    [Fact]
    public void Only_a_full_disk_overrides_the_slot_of_an_absent_member()
    {
        StoredWal stored = Stored with { Slots = [Slot("c", 100)] };
        Assert.Equal(Files(1, 1, 99), Removed(View(stored)));
        cluster.Silence("c");
        Assert.Equal(Files(1, 1, 99), Removed(View(stored).WithSpace(Disk(50))));
        Assert.Equal(Stored.Finished, Removed(View(stored)));
    }

    [Theory]
    [InlineData("forgotten", true)]
    [InlineData("c", false)]
    public void The_warning_advises_dropping_a_slot_only_if_no_member_owns_it(string slot, bool advises) =>
        Assert.Equal(advises, new LowSpace(0, 1 << 30, slot).Problem(cluster.State).Message.Contains("slots --drop"));

    [Theory]
    [InlineData(2_000, true, 0, true)]
    [InlineData(2_000, false, 0, false)]
    [InlineData(10, true, 0, false)]
    [InlineData(2_000, true, 450, true)]
    [InlineData(2_000, true, 4_500, false)]
    public void The_warning_names_logs_that_take_much_of_the_same_volume(long megabytes, bool isOnVolume, int unarchived, bool names)
    {
        NodeView view = View(new() { Waiting = unarchived });
        NodeObservation seen = view.Observed with
        {
            Directory = view.Observed.Directory with { Logs = [new("/logs", megabytes << 20, isOnVolume, isOnVolume)] },
        };
        string message = LowSpace.Of(seen, view.Memory.Disks.Data)!.Problem(cluster.State).Message;
        Assert.Equal((names, unarchived > 0), (message.Contains("/logs"), message.Contains("archive --discard")));
    }

    [Fact]
    public void A_stopped_member_blames_the_slot_of_an_absent_member_but_not_that_of_the_leader()
    {
        cluster.Silence("c");
        Assert.Equal(new(0, 0, null), Low(View(Stored with { Slots = [Slot("a", 100)] })));
        Assert.Equal("c", Low(View(Stored with { Slots = [Slot("a", 100), Slot("c", 200)] }))!.Slot);
    }

    [Fact]
    public void A_diverged_member_keeps_the_wal_that_pg_rewind_cannot_fetch()
    {
        cluster.Expire();
        cluster.Accept(cluster.Stand("c", In(300)));
        cluster.Close();
        cluster.Promote(2, 1, In(300));
        Assert.Equal(Files(1, 1, 299), Removed(View(Stored)));
        Assert.True(Removed(View(Stored).WithTraits(new())).IsEmpty);

        NodeView Searched(int fork, Lsn? redo) =>
            View(Stored with { RewindStart = new(new(new(1), new(In(fork))), redo) }).WithTraits(new());
        Assert.Equal("disk.wait", RuleOf(View(Stored).WithTraits(new())));
        Assert.Equal(Files(1, 1, 249), Removed(Searched(300, new(In(250)))));
        Assert.True(Removed(Searched(350, new(In(320)))).IsEmpty);
        Assert.True(Removed(Searched(300, null)).IsEmpty);
        Assert.NotEqual("disk.wait", RuleOf(Searched(300, null)));
    }

    [Fact]
    public void A_full_member_stays_stopped_until_the_wal_is_released_and_removed()
    {
        StoredWal retained = new() { Slots = [Slot("old", 100)] };
        Assert.NotEqual("disk.stop", RuleOf(View(retained, Standby)));
        Assert.Equal("disk.stop", RuleOf(View(retained, Standby with { IsStreaming = false })));
        Assert.Equal("disk.stop", RuleOf(View(new() { HasRecycled = true }, Standby with { IsStreaming = false })));
        Assert.Equal("disk.wait", RuleOf(View(retained)));
        Assert.Equal("disk.wait", RuleOf(View(Stored)));
        Assert.Equal("follow.start", RuleOf(View(new())));
    }

    [Theory]
    [InlineData("XX000", 10_000, 0, 0, true)]
    [InlineData("53100", 10_000, 0, 0, true)]
    [InlineData("XX000", 9_000, 0, 0, false)]
    [InlineData("28P01", 10_000, 0, 0, false)]
    [InlineData("XX000", 10_000, 900, 0, false)]
    [InlineData("XX000", 10_000, 0, 900, false)]
    [InlineData("XX000", 10_000, 5, 5, false)]
    public void A_standby_is_stopped_if_a_full_disk_fails_its_logins(string sqlState, long forMs, long walFree, long dataFree, bool stops)
    {
        var refusing = new ServerRefusing(PostgresRole.Replica, sqlState, "could not write init file", 100_000 - forMs);
        NodeView view = View(new(), refusing).WithNowMs(100_000).WithSpace(Disk(walFree, dataFree: dataFree));
        Assert.Equal(stops ? "disk.stop" : "follow.refused", RuleOf(view));
    }

    [Fact]
    public void Without_a_primary_a_full_member_declines_and_frees_its_disk()
    {
        Track(from: 50);
        cluster.Expire();
        NodeView view = View(Stored with { Waiting = 450 });
        Assert.Equal("election.decline", RuleOf(view));
        Assert.True(BacklogRules.OrderOf(view)!.Collects);
        Assert.True(SpaceRules.OrderOf(view)!.MakesRoom);
    }

    private static ReplicationSlot Slot(string name, int segment) => new(name, true, null, null, false, new(In(segment)), null, null);

    private static LowSpace? Low(NodeView view) => LowSpace.Of(view.Observed, view.Memory.Disks.Data);

    private static WalSet Removed(NodeView view) => SpaceRules.OrderOf(view)!.Remove;

    private static string RuleOf(NodeView view) => NodeDecisions.Decide(view).Rule;

    private void Track(long from) => cluster.Accept(new SetArchiveState(0,
        new(TestCluster.SystemIdentifier, SegmentBytes, new(1), [new(new(new(1), from, SegmentRange.OpenEnd), new("a"), false)], [], 0)));

    private NodeView View(StoredWal stored, ServerView? server = null) => TestCluster.Marked(cluster.View(new("b"), server ?? new ServerStopped(),
            new PresentData(TestCluster.Data("b"), TestCluster.SystemIdentifier, new(1), true, true, new(In(500)))))
        .Archiving().WithSpace(Disk(0)).WithStoredWal(stored);
}
