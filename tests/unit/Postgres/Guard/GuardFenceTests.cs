using Microsoft.Extensions.Logging.Abstractions;
using Patroni.Raft.Guard.Protocol;
using Patroni.Raft.Guard.Server;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.StateMachine.Lease;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres.Guard;

/// <summary>The guard's timer outlives whatever fails in it: without it nobody fences.</summary>
public sealed class GuardFenceTests : IDisposable
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(60);
    private readonly string directory = Directory.CreateTempSubdirectory("g").FullName;

    public void Dispose()
    {
        new GuardFiles(directory).Remove();
        Directory.Delete(directory, recursive: true);
    }

    [Fact]
    public void What_fails_in_a_fence_is_tried_again_until_it_has_struck()
    {
        var files = new GuardFiles(directory);
        Assert.Null(files.Prepare());
        Epoch epoch = new(1, 10);
        GuardState state = GuardState.Empty.Tell(new(epoch, BootClock.NowMs - 1, false), true).State;
        int left = 3;
        using var controller = new InstanceController(directory, "", "", NullLogger.Instance, new DirectLauncher(directory), _ =>
            Interlocked.Decrement(ref left) >= 0 ? throw new OutOfMemoryException() : new([], null));
        using (new GuardFence(files, controller, () => Volatile.Read(ref state), Change, static _ => { }))
            Assert.True(SpinWait.SpinUntil(() => !Volatile.Read(ref state).IsArmed, Limit), "nobody fences any more");
        Assert.True(left < 0);

        string? Change(Func<GuardState, (GuardState State, string? Refusal)> change)
        {
            (GuardState next, string? refusal) = change(Volatile.Read(ref state));
            if (refusal is null) Volatile.Write(ref state, next);
            return refusal;
        }
    }
}
