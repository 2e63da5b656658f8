using Microsoft.Extensions.Logging.Abstractions;
using Patroni.Raft.Agent.Loop;
using Xunit;

namespace Patroni.Raft.UnitTests.Agent;

/// <summary>The loop that data nodes and witnesses share, with a driver that does what a test says.</summary>
public sealed class TurnLoopTests : IDisposable
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);
    private readonly CancellationTokenSource ending = new();
    private readonly Mailbox mailbox = new();

    public void Dispose()
    {
        ending.Cancel();
        ending.Dispose();
    }

    [Fact]
    public void Any_number_of_calls_to_wake_make_one_turn()
    {
        mailbox.Wake();
        mailbox.Wake();
        Assert.True(mailbox.Wait(TimeSpan.Zero));
        Assert.False(mailbox.Wait(TimeSpan.Zero));
    }

    [Fact]
    public async Task A_failure_of_the_world_is_told_to_the_core_and_a_broken_invariant_ends_the_loop()
    {
        var driver = new Scripted(turn => turn < 3 ? throw new IOException("no descriptor") : throw new InvalidOperationException("broken"));
        var loop = new TurnLoop(mailbox, startedMs: 1, NullLogger.Instance);
        await Assert.ThrowsAsync<InvalidOperationException>(() => loop.RunAsync(driver, ending.Token).WaitAsync(Patience));
        Assert.Equal((3, 2), (driver.Turns, driver.Interruptions));
        Assert.NotNull(loop.StuckSinceMs);
    }

    /// <summary>Plain probes of the disks wake nobody, and are counted by turns.</summary>
    [Fact]
    public async Task Turns_come_although_the_core_wants_none_and_only_one_that_decides_ends_being_stuck()
    {
        List<bool> wasStuck = [];
        var loop = new TurnLoop(mailbox, startedMs: 1, NullLogger.Instance);
        long? first = loop.StuckSinceMs;
        var driver = new Scripted(turn =>
        {
            Assert.False(Thread.CurrentThread.IsThreadPoolThread);
            wasStuck.Add(loop.StuckSinceMs == first);
            if (turn == 3) ending.Cancel();
            return turn == 1 ? null : long.MaxValue;
        });
        await loop.RunAsync(driver, ending.Token).WaitAsync(Patience);
        Assert.Equal([true, true, false], wasStuck);
        Assert.Null(loop.StuckSinceMs);
    }

    private sealed class Scripted(Func<int, long?> turn) : IDriver
    {
        public int Turns { get; private set; }
        public int Interruptions { get; private set; }

        public long? Turn() => turn(++Turns);

        public void Interrupted() => Interruptions++;
    }
}
