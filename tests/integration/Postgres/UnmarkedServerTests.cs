using System.Diagnostics;
using Patroni.Raft.Postgres.Processes;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Postgres;

/// <summary>A real PostgreSQL that no agent started, and whose executable has another name, is still found and fenced.</summary>
public sealed class UnmarkedServerTests
{
    [Fact]
    public async Task A_renamed_server_is_adopted_and_its_orphaned_backends_and_commands_are_fenced()
    {
        await using TestInstance instance = await TestInstance.PrimaryAsync("a");
        await instance.StopAsync();
        using Process single = await StartRenamedAsync(instance, "--single");
        await Wait.UntilAsync("the single-user server", () => instance.Controller.Scan().All.Any(static process => process.IsServer));
        single.StandardInput.Close();
        await Wait.UntilAsync("the single-user server to end", () => instance.Controller.Scan().IsEmpty);

        using Process launcher = await StartRenamedAsync(instance);
        await instance.StatusAsync();
        Postmaster? postmaster = instance.Controller.Adopt();
        Assert.NotNull(postmaster);

        // The shell ends at once, so nothing but its environment ties the command to the server.
        await instance.SqlAsync("COPY (SELECT 1) TO PROGRAM 'cat >/dev/null; sleep 600 >/dev/null 2>&1 &'");
        await Wait.UntilAsync("the orphaned command", () => instance.Controller.Scan().All.Any(static process => process.Command == "sleep"));
        int[] commands = [.. instance.Controller.Scan().All.Where(static process => process.Command == "sleep").Select(static process => process.Pid)];
        // A stopped backend cannot notice the end of its postmaster.
        await using Npgsql.NpgsqlConnection session = await instance.ConnectAsync();
        ProcessControl.Signal(session.ProcessID, ProcessControl.SigStop);
        ProcessControl.Signal(postmaster.Pid, ProcessControl.SigKill);
        await postmaster.Exited.WaitAsync(TimeSpan.FromSeconds(60));

        Assert.Contains(instance.Controller.Scan().All, process => process.Pid == session.ProcessID && process.IsServer);
        Assert.NotNull(instance.Controller.Fence(TimeSpan.FromSeconds(60)).Proof);
        // The killed command can still be exiting. It holds nothing of the server.
        Assert.Empty(ProcessControl.WorkingIn(instance.Settings.DataDir).Except(commands));
        await Wait.UntilAsync("the end of the command", () => ProcessControl.WorkingIn(instance.Settings.DataDir).Count == 0);
    }

    private static async Task<Process> StartRenamedAsync(TestInstance instance, params string[] mode)
    {
        // PostgreSQL finds its other files by the path in argv[0].
        string original = instance.Settings.Binary("postgres"), renamed = Path.Combine(instance.Root, "dbserver");
        if (!File.Exists(renamed)) await Shell.MustAsync("cp", original, renamed);
        string[] command = ["--fork", "prlimit", "--locks=unlimited:", "bash", "-c", "exec -a \"$0\" \"$@\" >/dev/null 2>&1", original, renamed];
        // Detached, because the controller would reap an adopted child of this process behind the back of the runtime.
        return Process.Start(new ProcessStartInfo("setsid", [.. command, .. mode, "-D", instance.Settings.DataDir]) { RedirectStandardInput = true })!;
    }
}
