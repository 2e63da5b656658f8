using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Processes;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Postgres;

public sealed class ShutdownDeadlockTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Fast_shutdown_during_a_restart_after_a_crash_ends(bool waits)
    {
        await using TestInstance server = await TestInstance.PrimaryAsync("crashed");
        await server.StopAsync();
        Postmaster postmaster = await server.StartAsync(LaunchMode.Standby);
        // A new startup process looks for a history file first. The command holds it there.
        string held = Path.Combine(server.Root, "held");
        int first = StartupProcess.Activity(postmaster.Pid)!.Pid;
        string command = $"[ $PPID = {first} ] && exit 1; touch {held}; exec sleep 600";
        await server.SqlAsync($"ALTER SYSTEM SET restore_command = '{command}'");
        server.Controller.Reload();
        await Wait.UntilAsync("the reload", async () => command.Equals(await server.SqlAsync("SHOW restore_command")));
        ProcessControl.Signal(Child(postmaster, "background writer"), ProcessControl.SigKill);
        await Wait.UntilAsync("the new startup process", () => File.Exists(held));

        if (waits) await server.StopAsync();
        await Wait.UntilAsync("the end of the shutdown", () =>
        {
            server.Controller.RequestFastShutdown();
            return postmaster.HasExited;
        });

        Assert.NotEqual(ClusterRunState.ShutDownInRecovery, (await server.ControlAsync()).State);
    }

    [Fact]
    public async Task Restore_command_that_outlives_the_postmaster_does_not_block_the_shutdown()
    {
        await using TestInstance server = await TestInstance.PrimaryAsync("orphan");
        await server.StopAsync();
        await server.StartAsync(LaunchMode.Standby);
        string held = Path.Combine(server.Root, "held");
        await server.SqlAsync($"ALTER SYSTEM SET restore_command = 'trap \"\" TERM; touch {held}; exec sleep 600'");
        server.Controller.Reload();
        await Wait.UntilAsync("the call of the command", () => File.Exists(held));

        Assert.IsType<StopResult.Stopped>(await server.Controller.StopAsync(StopMode.Fast, TimeSpan.FromSeconds(60)));

        Assert.Empty(ProcessControl.WorkingIn(server.Settings.DataDir));
        Assert.Equal(ClusterRunState.ShutDownInRecovery, (await server.ControlAsync()).State);
    }

    [Theory]
    [InlineData("checkpointer")]
    [InlineData("background writer")]
    public async Task Shutdown_that_waits_for_a_slow_process_stays_clean(string title)
    {
        await using TestInstance server = await TestInstance.PrimaryAsync("slow");
        int slow = Child(server.Controller.Current!, title);
        ProcessControl.Signal(slow, ProcessControl.SigStop);

        Assert.IsType<StopResult.TimedOut>(await server.Controller.StopAsync(StopMode.Fast, TimeSpan.FromSeconds(4)));
        ProcessControl.Signal(slow, ProcessControl.SigCont);
        await server.StopAsync();

        Assert.Equal(ClusterRunState.ShutDown, (await server.ControlAsync()).State);
    }

    private static int Child(Postmaster postmaster, string title) => ProcFs.ChildrenOf(postmaster.Pid)
        .Single(child => ProcFs.CommandLineOf(child)?.Contains(title, StringComparison.Ordinal) == true);
}
