using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Lease;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>For how long the kernel is told to keep an address.</summary>
public sealed class AddressTermTests
{
    /// <summary>
    /// A lease that is renewed again and again, then no more: the address is there all the time, and the kernel alone, as late as it may be, takes it away
    /// before its end.
    /// </summary>
    [Theory]
    [InlineData(3_000, 640, 1)]
    [InlineData(4_000, 800, 1)]
    [InlineData(5_000, 1_000, 7)]
    [InlineData(10_000, 1_000, 7)]
    [InlineData(10_000, 3_000, 1)]
    [InlineData(30_000, 9_100, 1)]
    [InlineData(86_400_000, 10_000, 1)]
    public void The_kernel_keeps_it_while_the_lease_is_renewed_and_never_beyond_its_end(long ttlMs, long everyMs, long latencyMs)
    {
        long now = 1_000_000, set = 0, end = 0, next = now, renewal = now, sets = 0;
        for (int renewed = 0; renewed < 200;)
        {
            now = Math.Min(next, renewal);
            if (now == renewal)
            {
                end = now - latencyMs + LeaseTimings.UsableMs(ttlMs) - AddressRules.LeadMs;
                renewal += everyMs;
                renewed++;
            }
            Assert.True(set == 0 || now < set, $"gone at {set}, and it is {now}");
            AddressTerm term = AddressTerm.Next(end, set, now);
            if (term.Seconds > 0)
            {
                set = now + (term.Seconds * 1000L);
                sets++;
            }
            next = term.NextMs;
            Assert.True(next > now || term.Seconds > 0);
            Assert.True(set + AddressTerm.KernelLateMs <= end, $"set until {set}, and the lease ends at {end}");
        }
        Assert.InRange(sets, 1, 401);
    }

    [Fact]
    public void A_lease_that_became_shorter_shortens_it()
    {
        AddressTerm term = AddressTerm.Next(20_000, 60_000, 10_000);
        Assert.Equal((20_000 - AddressTerm.KernelLateMs - 10_000) / 1000, term.Seconds);
        // Less than a second cannot be said: it is the least that the kernel knows, and the guard takes the address away in time.
        Assert.Equal(1, AddressTerm.Next(10_500, 60_000, 10_000).Seconds);
    }

    [Fact]
    public void A_lease_that_is_nearly_over_gives_nothing() => Assert.Equal(0, AddressTerm.Next(12_000, 0, 10_000).Seconds);

    [Fact]
    public void A_lease_without_end_is_renewed_by_the_guard_alone()
    {
        AddressTerm first = AddressTerm.Next(long.MaxValue, 0, 10_000);
        Assert.InRange(first.Seconds, 10, 60);
        long set = 10_000 + (first.Seconds * 1000L);
        Assert.Equal(0, AddressTerm.Next(long.MaxValue, set, 10_001).Seconds);
        Assert.InRange(first.NextMs, 10_001, set - 10_000);
        Assert.Equal(first.Seconds, AddressTerm.Next(long.MaxValue, set, first.NextMs).Seconds);
    }
}
