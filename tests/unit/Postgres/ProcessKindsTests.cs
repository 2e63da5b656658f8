using Microsoft.Extensions.Logging.Abstractions;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Processes;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

/// <summary>Which real processes in a data directory the scan counts and the fence kills.</summary>
public sealed class ProcessKindsTests : IDisposable
{
    private const int EIO = 5, EACCES = 13, EMFILE = 24;

    // Takes away the mark that every child of this process inherits.
    private const string Unmarked = "prlimit --locks=unlimited: env -u PGSYSCONFDIR";
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(60);
    private readonly string root = Directory.CreateTempSubdirectory("kinds").FullName;
    private readonly List<ChildProcess> children = [];
    private readonly UnreadableTable table = new();
    private readonly InstanceController controller;

    public ProcessKindsTests()
    {
        Directory.CreateDirectory(Data);
        controller = new(Data, "", "", NullLogger.Instance, new DirectLauncher(Data), table: table);
    }

    private string Data => Path.Combine(root, "data");

    public void Dispose()
    {
        foreach (ChildProcess child in children)
        {
            child.KillGroup();
            child.Exited.Wait(Limit);
            child.Dispose();
        }
        controller.Dispose();
        table.Dispose();
        Directory.Delete(root, recursive: true);
    }

    [Theory]
    [InlineData(Unmarked)]
    [InlineData(Unmarked + " env -i")]
    public void An_operators_program_is_neither_waited_for_nor_killed_beside_an_orphaned_backend(string prefix)
    {
        ChildProcess rsync = Start(prefix, "rsync");
        Assert.NotNull(controller.VerifyStopped());

        ChildProcess backend = Start(Unmarked, "postgres");
        FenceReport report = controller.Fence(Limit);
        Assert.NotNull(report.Proof);
        Assert.Equal(1, report.Killed);
        AssertEnds(backend);
        Assert.True(ProcFs.ReadStat(rsync.Pid) is { State: 'S' or 'R' });
    }

    [Theory]
    [InlineData("", "replica-method")]
    [InlineData("env -i", "replica-method")]
    [InlineData(Unmarked + " PGSYSCONFDIR=/etc", "restore-command")]
    [InlineData(Unmarked, "pg_basebackup")]
    [InlineData(Unmarked, "postgres")]
    public void A_program_of_an_agent_or_of_PostgreSQL_is_fenced_even_if_its_file_was_deleted(string prefix, string name)
    {
        ChildProcess child = Start(prefix, name);
        File.Delete(Path.Combine(root, name));
        Assert.Equal(child.Pid, Assert.Single(controller.Scan().All).Pid);
        Assert.NotNull(controller.Fence(Limit).Proof);
        AssertEnds(child);
    }

    [Theory]
    [InlineData(EIO)]
    [InlineData(EACCES)]
    public void A_process_that_cannot_be_read_is_fenced(int error)
    {
        ChildProcess child = Start(Unmarked, "unreadable");
        table.Error = error;
        Assert.NotNull(controller.Fence(Limit).Proof);
        AssertEnds(child);
    }

    [Fact]
    public void Without_descriptors_an_operators_program_is_not_killed_and_nothing_is_proven()
    {
        Start(Unmarked, "rsync");
        table.Error = EMFILE;
        Assert.True(controller.Fence(TimeSpan.Zero) is { Proof: null, Killed: 0, Left.Unknown: not null });
    }

    [Fact]
    public void Backends_are_killed_before_the_memory_of_another_program_is_read_and_reading_allocates_nothing()
    {
        Start(Unmarked, "rsync");
        ChildProcess backend = Start(Unmarked, "postgres");
        using InstanceFence fence = new(new(Data), table);
        Assert.True(SpinWait.SpinUntil(() => fence.Strike(null, 0) || fence.Killed > 0, Limit));
        Assert.Equal((1, 0), (fence.Killed, table.Reads));
        AssertEnds(backend);

        // The first examination may allocate for code that runs for the first time.
        Assert.True(fence.Strike(null, 0));
        long before = GC.GetAllocatedBytesForCurrentThread();
        fence.Strike(null, 0);
        Assert.Equal(before, GC.GetAllocatedBytesForCurrentThread());
        Assert.NotEqual(0, table.Reads);
    }

    [Fact]
    public async Task An_exiting_process_counts_as_a_possible_server_until_it_has_left_the_directory()
    {
        // The parent never reaps its child, so the child stays in the last state of its exit, without memory or environment.
        string pidFile = Path.Combine(root, "pid");
        children.Add(ChildProcess.Start(new()
        {
            File = "/bin/sh", Arguments = ["-c", $"(cd {Data}; exec setsid {Unmarked} sleep 600) & echo $! >{pidFile}; exec sleep 600"],
            WorkingDirectory = root, LogFile = "/dev/null",
        }).Item1!);
        Assert.True(SpinWait.SpinUntil(() => ProcFs.ReadStat(children[0].Pid) is { Command: "sleep" }, Limit));
        int pid = int.Parse(await File.ReadAllTextAsync(pidFile));
        Assert.True(SpinWait.SpinUntil(() => ProcFs.ReadStat(pid) is { Command: "sleep", State: 'S' }, Limit));
        ProcessKind running = ProcessKinds.Of(table, pid);

        Assert.Equal(0, Libc.Kill(pid, Libc.SigKill));
        Assert.True(SpinWait.SpinUntil(() => ProcFs.ReadStat(pid) is { State: 'Z' }, Limit));
        Assert.Equal((ProcessKind.Unrelated, ProcessKind.Helper), (running, ProcessKinds.Of(table, pid)));
        Assert.NotNull(controller.VerifyStopped());
    }

    private static void AssertEnds(ChildProcess child) => Assert.True(child.Exited.Wait(Limit));

    /// <summary>Starts a copy of sleep under a name, in the data directory and without a terminal.</summary>
    private ChildProcess Start(string prefix, string name)
    {
        string program = Path.Combine(root, name);
        TestPrograms.Copy("/bin/sleep", program);
        (ChildProcess? child, string? error) = ChildProcess.Start(new()
        {
            File = "/bin/sh", Arguments = ["-c", $"exec {prefix} {program} 600"], WorkingDirectory = Data, LogFile = "/dev/null",
        });
        Assert.Null(error);
        children.Add(child!);
        Assert.True(SpinWait.SpinUntil(() => ProcFs.ReadStat(child!.Pid) is { State: 'S' } stat && stat.Command == name, Limit));
        return child!;
    }

    private sealed class UnreadableTable : ProcessTable
    {
        public int Error, Reads;

        internal override int Contains(int pid, ReadOnlySpan<byte> file, ReadOnlySpan<byte> text, out bool found)
        {
            Reads++;
            found = false;
            return Error != 0 ? Error : base.Contains(pid, file, text, out found);
        }
    }
}
