using System.ComponentModel;
using System.Net.Sockets;
using Npgsql;
using Patroni.Raft.Agent.Instance;
using Patroni.Raft.Agent.Loop;
using Xunit;

namespace Patroni.Raft.UnitTests.Agent;

/// <summary>What the HA loop goes on after, and what ends it.</summary>
public sealed class PassingFailureTests
{
    [Fact]
    public void A_failure_of_the_world_passes_and_a_broken_invariant_does_not()
    {
        Exception[] passing =
        [
            new IOException("Too many open files"), new FileNotFoundException(), new UnauthorizedAccessException(), new SocketException(24),
            new Win32Exception(24), new TimeoutException(),
            new NpgsqlException("Too many open files", new SocketException(24)), new HttpRequestException(),
            new AggregateException(new IOException(), new SocketException(24)),
        ];
        Assert.All(passing, static error => Assert.True(PassingFailure.Is(error), error.ToString()));
        Exception[] broken = [new InvalidOperationException(), new ArgumentException(), new NullReferenceException(),
            new AggregateException(new IOException(), new InvalidOperationException()), new AggregateException()];
        Assert.All(broken, static error => Assert.False(PassingFailure.Is(error), error.ToString()));
    }

    [Fact]
    public void It_is_tried_again_soon_and_then_less_often_but_always_within_a_lease()
    {
        Assert.Equal(50, PassingFailure.Pause(1).TotalMilliseconds);
        Assert.Equal(100, PassingFailure.Pause(2).TotalMilliseconds);
        for (int i = 5; i < 100; i++) Assert.InRange(PassingFailure.Pause(i).TotalMilliseconds, 500, 1_000);
    }

    [Fact]
    public async Task Whatever_an_action_throws_is_its_end_and_its_reason()
    {
        Assert.Null((await ActionOutcome.OfAsync(static () => Task.FromResult(ActionOutcome.Ok))).Failure);
        Assert.Equal("Too many open files", (await ActionOutcome.OfAsync(static () => throw new IOException("Too many open files"))).Failure);
        Assert.Equal("internal error, please report it: FormatException: no number",
            (await ActionOutcome.OfAsync(static () => Task.FromException<ActionOutcome>(new FormatException("no number")))).Failure);
    }
}
