using Patroni.Raft.Agent.Instance;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Patroni.Raft.UnitTests.Api;
using Xunit;

namespace Patroni.Raft.UnitTests.Agent;

/// <summary>A standby whose control file still names timeline 1. Timeline 2 forks at position 1000.</summary>
public sealed class ReplayTimelineTrackerTests
{
    private static readonly InstanceStatus Streaming = RecordedCluster.Postgres(1) with { Timeline = new(2) };
    private static readonly InstanceStatus Detached = Streaming with { Timeline = new(1), Receiver = null, ReplayLsn = new(2000) };
    private static readonly TimelineId Second = new(2);
    private readonly ReplayTimelineTracker tracker = new();

    [Fact]
    public void Control_file_is_exact_only_without_files_of_a_higher_timeline()
    {
        Assert.Equal(new TimelineId(1), tracker.Exact(Detached, new(1)));
        Assert.Null(tracker.Exact(Detached, Second));
        Assert.Null(tracker.Exact(Detached, default));
    }

    [Fact]
    public void Streamed_timeline_is_exact_until_a_restart_or_a_higher_timeline()
    {
        Stream(replayed: 1000);
        Stream(replayed: 1500);
        Assert.Equal(Second, tracker.Exact(Detached, Second));
        Assert.Null(tracker.Exact(Detached, new(3)));
        Assert.Null(tracker.Exact(Detached with { PostmasterStartTime = Detached.PostmasterStartTime.AddSeconds(1) }, Second));
        // After a crash of one process, replay begins again at the last restart point.
        Assert.Null(tracker.Exact(Detached with { ReplayLsn = new(900) }, Second));
    }

    [Theory]
    [InlineData(900, 1000)]
    // Replay had passed the fork on timeline 1.
    [InlineData(1500, 1500)]
    public void Timeline_that_was_received_but_not_replayed_proves_nothing(ulong first, ulong second)
    {
        Stream(first);
        Stream(second);
        Assert.Null(tracker.Exact(Detached, Second));
        Assert.Null(tracker.Exact(Streaming with { Receiver = Streaming.Receiver! with { State = "waiting" } }, Second));
    }

    private void Stream(ulong replayed) => tracker.Observe(Streaming with { ReplayLsn = new(replayed) }, [new TimelineFork(new(1), new(1000))]);
}
