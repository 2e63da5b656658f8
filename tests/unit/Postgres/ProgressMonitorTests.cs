using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Stalls;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

/// <summary>A program is killed when it stands still, and never while it advances.</summary>
public sealed class ProgressMonitorTests : IDisposable
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(120);
    private readonly string root = Directory.CreateTempSubdirectory("progress-").FullName;

    public void Dispose() => Directory.Delete(root, recursive: true);

    [Fact]
    public void Only_an_unbroken_standstill_reaches_the_limit()
    {
        string status = "";
        using var monitor = new ProgressMonitor(1, new("copy", TimeSpan.FromSeconds(60)) { Report = text => status = text }, static () => true);
        for (int second = 1; second <= 86_400; second++)
        {
            monitor.Count(advanced: second % 60 == 0);
            Assert.Equal(second % 60 >= 10, status.Length > 0);
        }
        Assert.False(monitor.Hung.IsCancellationRequested);
        for (int second = 1; second <= 60; second++) monitor.Count(advanced: false);
        Assert.True(monitor.Hung.IsCancellationRequested);
    }

    [Fact]
    public async Task A_hung_tool_and_a_hung_hook_are_reported_and_killed()
    {
        List<string> statuses = [];
        var limit = new ProgressLimit("sleep", TimeSpan.FromSeconds(1));
        Task<string?> hook = HookCommand.RunAsync("sleep 600", Patience, default, limit);
        ChildSpec spec = ChildSpec.OfUser("sleep", ["600"]) with { Progress = limit with { Report = statuses.Add }, WritesTo = root };
        Assert.StartsWith(limit.Failure, (await Tool.RunAsync(spec).WaitAsync(Patience)).Error);
        Assert.True(statuses is [{ Length: > 0 }, .., ""]);
        Assert.Equal(limit.Failure, await hook);
    }

    [Fact]
    public async Task The_work_of_a_descendant_is_progress()
    {
        string pipe = Path.Combine(root, "pipe");
        using ChildProcess child = ChildProcess.Start(ChildSpec.OfUser("sh", ["-c", $"mkfifo {pipe}; cat {pipe}; exit"])).Child!;
        try
        {
            Assert.True(SpinWait.SpinUntil(() => File.Exists(pipe), Patience));
            using var input = new FileStream(pipe, FileMode.Open, FileAccess.Write, FileShare.ReadWrite, bufferSize: 0);
            var activity = new ProcessActivity(child.Pid, isServer: false);
            Assert.True(SpinWait.SpinUntil(() => !activity.HasAdvanced(), Patience));
            input.WriteByte(7);
            Assert.Equal(7, child.Output!.ReadByte());
            Assert.True(activity.HasAdvanced());
        }
        finally
        {
            child.KillGroup();
            await child.Exited;
        }
    }

    [Theory]
    [InlineData("16385", true)]
    [InlineData("patroni.raft.owner", false)]
    public void A_file_that_another_process_writes_to_a_tablespace_is_progress(string name, bool counts)
    {
        string space = Directory.CreateDirectory($"{root}/space/PG_15/5").FullName;
        File.CreateSymbolicLink($"{Directory.CreateDirectory($"{root}/data/pg_tblspc").FullName}/1", $"{root}/space");
        var activity = new DirectoryActivity($"{root}/data");
        bool Advances() => Enumerable.Range(0, 10).Any(_ => activity.HasAdvanced());
        Assert.False(Advances());
        File.WriteAllText(Path.Combine(space, name), "page");
        Assert.Equal(counts, Advances());
        Assert.False(Advances());
    }

    [Fact]
    public void A_base_backup_is_judged_by_its_copy_until_the_last_file()
    {
        var activity = new BaseBackupActivity();
        bool? After(string line)
        {
            activity.Read(line);
            return activity.HasAdvanced();
        }
        Assert.Null(After("waiting for checkpoint"));
        Assert.True(After("100/900 kB (11%), 1/11 tablespaces"));
        Assert.False(activity.HasAdvanced());
        Assert.True(After("101/900 kB (11%), 1/11 tablespaces"));
        Assert.Null(After("890/900 kB (98%), 11/11 tablespaces"));
    }

    [Theory]
    [InlineData(300, "waiting for checkpoint")]
    [InlineData(300, "pg_basebackup: initiating base backup, waiting for checkpoint to complete")]
    [InlineData(10, "waiting for checkpoint", "100/900 kB (11%), 0/1 tablespace")]
    [InlineData(10)]
    public void Only_the_wait_for_the_checkpoint_of_a_source_is_reported_late(int seconds, params string[] lines)
    {
        string status = "";
        var activity = new BaseBackupActivity();
        Array.ForEach(lines, activity.Read);
        ProgressLimit limit = new("copy", TimeSpan.FromMinutes(10)) { Report = text => status = text, AwaitsOtherHost = activity.AwaitsSource };
        using var monitor = new ProgressMonitor(1, limit, static () => false);
        for (int second = 1; second <= 600; second++)
        {
            monitor.Count(advanced: false);
            Assert.Equal((second >= seconds, second == 600), (status.Length > 0, monitor.Hung.IsCancellationRequested));
        }
    }

    [Fact]
    public void Silent_command_of_a_user_is_reported_and_never_killed()
    {
        string status = "";
        using var monitor = new ProgressMonitor(1, ProgressLimit.OfCommand("restore", text => status = text), static () => false);
        for (int second = 1; second <= 86_400; second++) monitor.Count(advanced: false);
        Assert.NotEmpty(status);
        Assert.False(monitor.Hung.IsCancellationRequested);
    }
}
