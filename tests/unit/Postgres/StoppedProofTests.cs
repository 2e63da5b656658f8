using Microsoft.Extensions.Logging.Abstractions;
using Patroni.Raft.Agent.Instance;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

/// <summary>That nothing is left is what two successive scans say: a process can be born behind the cursor of one.</summary>
public sealed class StoppedProofTests : IDisposable
{
    private static readonly InstanceProcesses Nothing = new([], null), Backend = new([new(4711, 1, "postgres", true)], null);
    private readonly string directory = Directory.CreateTempSubdirectory("p").FullName;

    public void Dispose() => Directory.Delete(directory, recursive: true);

    private InstanceController Controller(params InstanceProcesses[] scans)
    {
        int next = 0;
        return new(directory, "/bin/false", Path.Combine(directory, "log"), NullLogger.Instance, new DirectLauncher(directory),
            _ => scans[Math.Min(next++, scans.Length - 1)]);
    }

    [Fact]
    public void What_only_the_second_scan_finds_is_not_stopped_but_left()
    {
        using InstanceController missed = Controller(Nothing, Backend);
        Assert.Equal(new ServerRemnants(1), InstanceObserver.WithoutPostmaster(missed.VerifyStopped(out InstanceProcesses left), left));
        using InstanceController empty = Controller(Nothing);
        Assert.Equal(new ServerStopped(), InstanceObserver.WithoutPostmaster(empty.VerifyStopped(out left), left));
        // While a launch is under way nothing is proven.
        Assert.IsType<ServerStarting>(InstanceObserver.WithoutPostmaster(null, Nothing));
    }

    [Fact]
    public void Recent_proof_ends_with_a_failed_verification_and_with_time()
    {
        using InstanceController revived = Controller(Nothing, Nothing, Backend);
        Assert.NotNull(revived.VerifyStopped());
        Assert.Null(revived.VerifyStopped());
        Assert.Null(revived.RecentlyStopped);

        using InstanceController stopped = Controller(Nothing);
        Assert.Null(stopped.RecentlyStopped);
        Assert.True(SpinWait.SpinUntil(() => stopped.VerifyStopped() is { } proof && stopped.RecentlyStopped == proof, TimeSpan.FromMinutes(1)));
        Assert.True(SpinWait.SpinUntil(() => stopped.RecentlyStopped is null, TimeSpan.FromMinutes(1)));
    }

    [Fact]
    public void Nothing_is_launched_beside_what_only_the_second_scan_finds()
    {
        using InstanceController missed = Controller(Nothing, Backend);
        LaunchResult.Refused refused = Assert.IsType<LaunchResult.Refused>(missed.Launch(new(LaunchMode.Standby, Epoch.None, [])));
        Assert.Contains("4711", refused.Reason, StringComparison.Ordinal);
    }

    [Fact]
    public void A_release_is_not_a_proposal_like_others()
    {
        var release = new ReleaseLeader(new(1, 2), new("a"), VacancyReason.Shutdown, "", default, null);
        Assert.Throws<ArgumentException>(() => new Propose(release));
        Assert.Equal(release, new GiveAway(release).Command);
    }
}
