using Microsoft.Extensions.Logging.Abstractions;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Processes;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

/// <summary>A command that fills a data directory is found although it runs elsewhere and the directory is absent.</summary>
public sealed class WriterMarkTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);
    private readonly string data = Path.Combine(Path.GetTempPath(), Path.GetRandomFileName());

    private ChildSpec Daemon(int exit) =>
        ChildSpec.OfUser("sh", ["-c", $"setsid env -i /bin/sleep 300 >/dev/null 2>&1 & echo $!; exit {exit}"]) with { WritesTo = data };

    [Fact]
    public async Task The_next_agent_fences_the_orphans_of_its_own_directory()
    {
        using ChildProcess command = ChildProcess.Start(Daemon(0)).Child!;
        await command.Exited.WaitAsync(Patience);
        using var next = new InstanceController(data, "", "", NullLogger<InstanceController>.Instance);
        Assert.Null(next.VerifyStopped());
        Assert.Empty(InstanceProcesses.Scan(data + "2").All);
        Assert.True(next.Fence(Patience) is { Proof: not null, Killed: 1 });
    }

    [Fact]
    public async Task A_daemon_outlives_a_command_only_if_the_command_succeeded()
    {
        await Tool.RunAsync(Daemon(1));
        Assert.True(SpinWait.SpinUntil(() => InstanceProcesses.Scan(data).IsEmpty, Patience));

        var pid = new TaskCompletionSource<int>();
        await Tool.RunAsync(Daemon(0), onLine: line => pid.SetResult(int.Parse(line)));
        Assert.Empty(InstanceProcesses.Scan(data).All);
        Assert.Equal(0, Libc.Kill(await pid.Task.WaitAsync(Patience), Libc.SigKill));
    }
}
