using Patroni.Raft.Agent.Loop;
using Patroni.Raft.Linux;
using Patroni.Raft.StateMachine.Memory;
using Xunit;

namespace Patroni.Raft.UnitTests.Agent;

public sealed class FenceWatchTests
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(60);

    private static HeldLease Over => new(new(1, 10), BootClock.NowMs - 1, false);

    [Fact]
    public void A_fence_that_throws_is_called_again_and_again()
    {
        using var thrice = new CountdownEvent(3);
        using var watch = new FenceWatch(_ =>
        {
            if (!thrice.IsSet) thrice.Signal();
            throw new IOException("no descriptors");
        });
        watch.SetLease(Over);
        watch.Arm();
        Assert.True(thrice.Wait(Limit));
        watch.Disarm();
    }

    [Fact]
    public void Whoever_disarms_sees_a_fence_that_was_decided_before_until_it_has_ended()
    {
        using var begun = new ManualResetEventSlim();
        using var mayEnd = new ManualResetEventSlim();
        using var ended = new ManualResetEventSlim();
        using var watch = new FenceWatch(_ =>
        {
            begun.Set();
            return mayEnd.Wait(Limit);
        }, ended.Set);
        Assert.False(watch.IsFencing);
        watch.SetLease(Over);
        watch.Arm();
        Assert.True(begun.Wait(Limit));
        watch.Disarm();
        Assert.True(watch.IsFencing);
        mayEnd.Set();
        Assert.True(ended.Wait(Limit));
        Assert.False(watch.IsFencing);
    }

    [Fact]
    public void A_fence_that_left_something_goes_on_although_the_lease_is_renewed()
    {
        using var twice = new CountdownEvent(2);
        FenceWatch? watch = null;
        using (watch = new FenceWatch(_ =>
        {
            // Stopped, not yet killed, when the renewal arrives.
            watch!.SetLease(new(new(1, 10), BootClock.NowMs + 600_000, false));
            if (!twice.IsSet) twice.Signal();
            return twice.IsSet;
        }))
        {
            watch.SetLease(Over);
            watch.Arm();
            Assert.True(twice.Wait(Limit));
            Assert.True(SpinWait.SpinUntil(() => !watch.IsFencing, Limit));
        }
    }

    [Fact]
    public void A_lease_in_force_and_one_without_end_are_not_fenced()
    {
        using var watch = new FenceWatch(_ => throw new InvalidOperationException());
        watch.Arm();
        watch.SetLease(new(new(1, 10), BootClock.NowMs + 600_000, false));
        Assert.False(watch.IsFencing);
        watch.SetLease(new(new(1, 10), BootClock.NowMs - 1, true));
        Assert.False(watch.IsFencing);
        Assert.True(watch.IsArmed);
    }
}
