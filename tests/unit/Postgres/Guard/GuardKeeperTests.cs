using Microsoft.Extensions.Logging;
using Patroni.Raft.Guard.Client;
using Patroni.Raft.Guard.Protocol;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres.Guard;

public sealed class GuardKeeperTests : IDisposable
{
    private readonly string directory = Directory.CreateTempSubdirectory("k").FullName;

    public void Dispose()
    {
        new GuardFiles(directory).Remove();
        Directory.Delete(directory, recursive: true);
    }

    /// <summary>An exception that leaves a thread ends the process: without a guard the agent's own fence is all there is.</summary>
    [Fact]
    public void What_fails_while_there_is_no_guard_ends_neither_the_agent_nor_its_attempts()
    {
        var log = new OnceOutOfMemory();
        using var keeper = new GuardKeeper(directory, new("/bin/false", []), log);
        keeper.Start();
        Assert.True(SpinWait.SpinUntil(() => log.Attempts > 1, TimeSpan.FromMinutes(1)));
        Assert.NotNull(keeper.MissingSinceMs);
    }

    private sealed class OnceOutOfMemory : ILogger<GuardKeeper>
    {
        private int attempts;

        public int Attempts => Volatile.Read(ref attempts);
        public IDisposable? BeginScope<TState>(TState state) where TState : notnull => null;
        public bool IsEnabled(LogLevel logLevel) => true;
        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
        {
            if (Interlocked.Increment(ref attempts) == 1) throw new OutOfMemoryException();
        }
    }
}
