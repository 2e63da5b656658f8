using Patroni.Raft.Raft.Node;
using Xunit;

namespace Patroni.Raft.UnitTests.Raft;

public sealed class BatchSizeTrackerTests
{
    private const long Largest = 1024 * 1024;
    private readonly BatchSizeTracker batches = new(Largest, TimeSpan.FromMilliseconds(100));
    private readonly object follower = new();

    [Fact]
    public void Failed_batch_limits_that_follower_and_the_next_term_but_a_failed_heartbeat_does_not()
    {
        object other = new(), nextTerm = new();
        Assert.Equal(Largest, batches.LimitOf(other));

        batches.Failed(follower, 400_000);
        batches.Failed(other, 0);

        Assert.Equal((100_000, Largest, 100_000), (batches.LimitOf(follower), batches.LimitOf(other), batches.LimitOf(nextTerm)));
    }

    [Theory]
    [InlineData(10, 6)]
    [InlineData(200, 36)]
    public void Limit_recovers_after_a_long_absence(int answerMs, int rounds)
    {
        for (int round = 0; round < 100; round++) batches.Failed(follower, Largest);

        for (int round = 0; round < rounds; round++)
        {
            Assert.InRange(batches.LimitOf(follower), 16 * 1024, Largest - 1);
            batches.Answered(follower, TimeSpan.FromMilliseconds(answerMs));
        }

        Assert.Equal(Largest, batches.LimitOf(follower));
    }
}
