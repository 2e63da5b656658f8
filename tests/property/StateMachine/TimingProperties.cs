using FsCheck.Xunit;
using Patroni.Raft.StateMachine.Configuration;
using Xunit;

namespace Patroni.Raft.PropertyTests.StateMachine;

/// <summary>Whatever timings are written, those in force keep every rule of the lease, and what keeps them already is left alone.</summary>
[Properties(QuietOnSuccess = true, MaxTest = 5_000)]
public sealed class TimingProperties
{
    /// <summary>From nothing to the longest allowed, most of them near the bounds at which something has to give way.</summary>
    private static long Time(ulong seed, long least) => (seed % 5) switch
    {
        0 => (long)(seed / 5 % (ulong)LeaseTimings.MaxMs),
        1 => (long)(seed / 5 % (ulong)(2 * least)),
        _ => (long)(seed / 5 % 60_000),
    };

    private static TimingsInForce Written(ulong a, ulong b, ulong c) =>
        new(Time(a, LeaseTimings.MinTtlMs), Time(b, LeaseTimings.MinLoopWaitMs), Time(c, LeaseTimings.MinRetryTimeoutMs));

    [Property]
    public void Every_triple_is_fitted_and_keeps_the_rules(ulong a, ulong b, ulong c)
    {
        TimingsInForce written = Written(a, b, c);
        var (ttl, loopWait, retry) = LeaseTimings.Fit(written.TtlMs, written.LoopWaitMs, written.RetryTimeoutMs)!.Value;
        long usable = ttl - (ttl / 50) - 50 - LeaseTimings.KillBudgetMs, renewal = LeaseTimings.RenewalIntervalMs(ttl, loopWait, retry);
        Assert.True(ttl >= LeaseTimings.MinTtlMs && loopWait >= LeaseTimings.MinLoopWaitMs && retry >= LeaseTimings.MinRetryTimeoutMs, $"{written}");
        Assert.True(renewal >= LeaseTimings.MinLoopWaitMs && renewal <= loopWait, $"{written}");
        Assert.True(renewal + (2 * LeaseTimings.DefaultElectionUpperMs) <= usable, $"{written}: two elections and a renewal");
        Assert.True(renewal + (2 * retry) <= usable && loopWait + (2 * retry) <= ttl, $"{written}: two retries and a renewal");
    }

    [Property]
    public void What_fits_is_not_changed_and_nothing_gets_longer_than_it_has_to(ulong a, ulong b, ulong c)
    {
        TimingsInForce written = Written(a, b, c), least = LeaseTimings.Raised(written),
            inForce = LeaseTimings.Fit(written.TtlMs, written.LoopWaitMs, written.RetryTimeoutMs)!.Value;
        bool fits = written == least && LeaseTimings.Conflict(written.TtlMs, written.LoopWaitMs, written.RetryTimeoutMs) is null;
        Assert.Equal(fits, inForce == written);
        Assert.Equal(least.TtlMs, inForce.TtlMs);
        Assert.True(inForce.LoopWaitMs <= least.LoopWaitMs && inForce.RetryTimeoutMs <= least.RetryTimeoutMs, $"{written}");
        Assert.Equal(inForce, LeaseTimings.Fit(inForce.TtlMs, inForce.LoopWaitMs, inForce.RetryTimeoutMs));
    }

    [Property]
    public void With_a_long_election_timeout_it_is_fitted_to_that_or_refused(ulong a, ulong b, ulong c, ushort election)
    {
        TimingsInForce written = Written(a, b, c);
        if (LeaseTimings.Fit(written.TtlMs, written.LoopWaitMs, written.RetryTimeoutMs, election) is { } inForce)
            Assert.Null(LeaseTimings.Conflict(inForce.TtlMs, inForce.LoopWaitMs, inForce.RetryTimeoutMs, election));
        else
            Assert.True(LeaseTimings.UsableMs(Math.Max(written.TtlMs, LeaseTimings.MinTtlMs)) < (2 * election) + LeaseTimings.MinLoopWaitMs,
                $"{written}, {election}");
    }
}
