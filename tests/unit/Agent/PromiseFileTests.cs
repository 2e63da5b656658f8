using System.IO.Hashing;
using System.Text;
using Patroni.Raft.Agent.Failsafe;
using Patroni.Raft.Agent.Raft;
using Patroni.Raft.Linux;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.Agent;

/// <summary>What a promise on disk binds the next life of an agent to.</summary>
public sealed class PromiseFileTests : IDisposable
{
    private static readonly NodeName A = new("a"), B = new("b");
    private readonly DirectoryInfo directory = Directory.CreateTempSubdirectory("promise-");

    public void Dispose() => directory.Delete(true);

    [Fact]
    public void A_promise_is_read_back_with_its_ttl()
    {
        var promise = new FailsafePromise(A, new(1, 7), BootClock.NowMs + 60_000) { TtlMs = 60_000 };
        new PromiseFile(directory.FullName).Write(promise, BootClock.NowMs);
        Assert.Equal(promise, new PromiseFile(directory.FullName).Read(BootClock.NowMs));
    }

    /// <summary>As the first version of the file wrote it, which took any ttl from anybody.</summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_promise_of_a_day_binds_the_next_life_for_a_ttl_only(bool sameBoot)
    {
        long now = BootClock.NowMs, day = 86_400_000;
        string body = $"{(sameBoot ? BootClock.BootId : "another-boot")} 1.7 {now + day} {day} a";
        File.WriteAllText(Path.Combine(directory.FullName, "failsafe-promise"), $"{Crc32.HashToUInt32(Encoding.UTF8.GetBytes(body)):x8} {body}");
        var keeper = new PromiseKeeper(B, new ReplicatedCluster(), directory.FullName, static () => false);
        ClusterState state = StateMachine.TestCluster.LedWith("""{"failsafe_mode":true}""", "a", "b", "c").State;
        FailsafePromise left = keeper.Current(state, BootClock.NowMs)!;
        Assert.InRange(left.UntilMs, now, BootClock.NowMs + FailsafePromises.LongestMs(state));
        Assert.Null(keeper.Current(state, left.UntilMs));
    }

    [Theory]
    [InlineData("2 x boot 1.7 100 50 a")]
    [InlineData("2 1")]
    [InlineData("boot 1.7 many 50 a")]
    [InlineData("boot 1.7 100 99999999999999999999 a")]
    public void What_cannot_be_understood_counts_as_lost(string body)
    {
        File.WriteAllText(Path.Combine(directory.FullName, "failsafe-promise"), $"{Crc32.HashToUInt32(Encoding.UTF8.GetBytes(body)):x8} {body}");
        var file = new PromiseFile(directory.FullName);
        Assert.Null(file.Read(BootClock.NowMs));
        Assert.True(file.IsLost);
    }
}
