using Microsoft.Extensions.Logging.Abstractions;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Markers;
using Patroni.Raft.Postgres.Processes;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

/// <summary>Blows at real processes that look like PostgreSQL, with a /proc that does not answer everything.</summary>
public sealed class InstanceFenceTests : IDisposable
{
    private const int EIO = 5, ENOMEM = 12, EMFILE = 24, ESTALE = 116;
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(60);
    private readonly string root = Directory.CreateTempSubdirectory("fence").FullName;
    private readonly List<ChildProcess> children = [];
    private readonly List<int> others = [];
    private readonly BrokenTable table = new();
    private readonly InstanceFence fence;

    public InstanceFenceTests()
    {
        Directory.CreateDirectory(Data);
        Program("/bin/bash", "head");
        Program("/bin/sleep", "leaf");
        fence = new(new(Data), table);
    }

    private string Data => Path.Combine(root, "data");

    public void Dispose()
    {
        table.Heal();
        foreach (int pid in others) Libc.Kill(pid, Libc.SigKill);
        foreach (ChildProcess child in children)
        {
            child.KillGroup();
            child.Exited.Wait(Limit);
            child.Dispose();
        }
        fence.Dispose();
        Directory.Delete(root, recursive: true);
    }

    [Fact]
    public void A_child_that_left_the_directory_dies_with_its_postmaster()
    {
        (Postmaster postmaster, int inside, int away) = Start();
        fence.Begin();
        Assert.False(fence.Strike(postmaster, 0));
        // One that has not stopped in time, on a busy machine, is taken by the next blow.
        Until(() => fence.Strike(postmaster, 0));
        Dead(inside, away, postmaster.Pid);
        // On a busy machine a shell may be found between its fork and its end.
        Assert.True(fence.Killed >= 3, $"{fence.Killed}");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_postmaster_is_stopped_and_not_killed_until_its_children_are_known(bool isKnown)
    {
        (Postmaster postmaster, int inside, int away) = Start();
        table.ChildrenError = EMFILE;
        for (int i = 0; i < 3; i++) Assert.False(fence.Strike(isKnown ? postmaster : null, 0));
        Dead(inside);
        // A signal is sent in an instant; a busy machine takes its time to carry it out.
        Until(() => ProcFs.ReadStat(postmaster.Pid) is { State: 'T' });
        Assert.True(Lives(away));
        table.Heal();
        Until(() => fence.Strike(isKnown ? postmaster : null, 0));
        Dead(away, postmaster.Pid);
    }

    [Fact]
    public void Without_any_descriptor_all_that_works_in_the_directory_dies_but_the_postmaster()
    {
        (Postmaster postmaster, int inside, int away) = Start();
        table.ChildrenError = table.StatError = EMFILE;
        Assert.False(fence.Strike(postmaster, 0));
        Dead(inside);
        Assert.True(Lives(away) && Lives(postmaster.Pid));
        table.Heal();
        Until(() => fence.Strike(postmaster, 0));
        Dead(away, postmaster.Pid);
    }

    [Fact]
    public void Postmaster_that_is_not_seen_to_stop_is_killed_with_its_children_and_forks_no_more()
    {
        (Postmaster postmaster, int inside, int away) = Start();
        table.StatError = table.NextError = EIO;
        Assert.False(fence.Strike(postmaster, 0));
        Assert.True(fence.Killed >= 3, $"{fence.Killed}");
        Dead(inside, away, postmaster.Pid);
    }

    /// <summary>What was killed stays a child of the stopped postmaster, which cannot reap it.</summary>
    [Fact]
    public void A_postmaster_dies_also_with_more_children_than_a_set_holds()
    {
        (Postmaster postmaster, int inside, int away) = Start();
        table.DeadChildren = 10_000;
        Until(() => fence.Strike(postmaster, 0));
        Dead(inside, away, postmaster.Pid);
    }

    /// <summary>How many processes others have decides how long the search for strays takes, and must not decide when the last commit is.</summary>
    [Fact]
    public void Postmaster_and_children_are_signalled_before_any_other_process_is_looked_at()
    {
        (Postmaster postmaster, int inside, int away) = Start();
        // A blow waits for this only for a moment, which may be too short on a busy machine.
        Libc.Kill(postmaster.Pid, Libc.SigStop);
        Until(() => ProcFs.ReadStat(postmaster.Pid) is { State: 'T' });
        int before = -1;
        table.Looked = () => before = before < 0 ? fence.Killed : before;
        fence.Begin();
        fence.Strike(postmaster, 0);
        Assert.True(before >= 3, $"{before} were signalled before the search");
        Assert.Equal(fence.Killed, before);
        Dead(inside, away, postmaster.Pid);
    }

    [Fact]
    public void An_orphan_that_left_the_directory_is_found_as_a_child_of_whom_orphans_go_to()
    {
        (Postmaster postmaster, int inside, int away) = Start();
        // For this test the postmaster stands for the guard, and another directory for the instance's: nothing but whose children they are ties them to it.
        DataHome other = new(Path.Combine(root, "other"));
        Assert.Contains(InstanceProcesses.Scan(table, other, postmaster.Pid).All, process => process.Pid == away);
        using InstanceFence guard = new(other, table);
        guard.Begin();
        Assert.False(guard.Strike(null, postmaster.Pid));
        Dead(inside, away);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_look_that_breaks_off_proves_nothing(bool whileListing)
    {
        Assert.True(fence.Strike(null, 0));
        Assert.True(InstanceProcesses.Scan(table, new(Data), 0).IsEmpty);
        if (whileListing) table.NextError = EIO;
        else table.DirectoryError = ENOMEM;
        Assert.False(fence.Strike(null, 0));
        InstanceProcesses seen = InstanceProcesses.Scan(table, new(Data), 0);
        Assert.False(seen.IsEmpty);
        Assert.Empty(seen.All);
        Assert.NotNull(seen.Unknown);
        using var controller = new InstanceController(Data, "", "", NullLogger.Instance, new DirectLauncher(Data), table: table);
        Assert.Null(controller.Fence(TimeSpan.FromMilliseconds(20)).Proof);
        table.Heal();
        Assert.NotNull(controller.Fence(Limit).Proof);
    }

    /// <summary>On NFS a removed directory is stale as long as somebody works in it; on a disk that failed any is an error.</summary>
    [Theory]
    [InlineData(EIO)]
    [InlineData(ESTALE)]
    public void Who_works_where_nobody_can_look_is_a_remnant_only_when_it_is_a_server(int error)
    {
        (ChildProcess? shell, _) = ChildProcess.Start(new() { File = "/bin/sleep", Arguments = ["600"], WorkingDirectory = "/", LogFile = "/dev/null" });
        children.Add(shell!);
        table.Lost = (shell!.Pid, error);
        Until(() => table.RunsServer(shell.Pid, out bool server) == 0 && !server);
        Assert.True(InstanceProcesses.Scan(table, new(Data), 0).IsEmpty);
        Assert.True(fence.Strike(null, 0));
        table.Lost = (Start().Away, error);
        Assert.NotNull(InstanceProcesses.Scan(table, new(Path.Combine(root, "leaf")), 0).Unknown);
    }

    [Fact]
    public void A_directory_that_was_moved_still_has_its_processes()
    {
        using var controller = new InstanceController(Data, "", "", NullLogger.Instance, new DirectLauncher(Data));
        Assert.NotNull(controller.VerifyStopped());
        (Postmaster postmaster, int inside, int away) = Start();
        Assert.Superset(new HashSet<int> { postmaster.Pid, inside, away }, controller.Scan().All.Select(static process => process.Pid).ToHashSet());
        Directory.Move(Data, Data + ".moved");
        Assert.Contains(controller.Scan().All, process => process.Pid == inside);
        Assert.Null(controller.VerifyStopped());
        Directory.CreateDirectory(Data);
        Assert.NotNull(controller.Fence(Limit).Proof);
        Dead(postmaster.Pid, inside);
    }

    [Fact]
    public void Fenced_postmaster_is_gone_before_its_exit_is_noticed()
    {
        // A disposed watch never reports the exit, like one whose thread has not run yet.
        using var controller = new InstanceController(Data, "", Path.Combine(root, "log"), NullLogger.Instance,
            new FakeLauncher(() => Start().Postmaster.Watch));
        Postmaster postmaster = Assert.IsType<LaunchResult.Launched>(controller.Launch(new(LaunchMode.Standby, default, []))).Postmaster;
        postmaster.Watch.Dispose();
        Until(() => postmaster.Watch.Signal(0) == Libc.ESRCH);
        Assert.Same(postmaster, controller.Current);

        Assert.NotNull(controller.Fence(Limit).Proof);
        Assert.Null(controller.Current);
    }

    [Fact]
    public void A_blow_takes_no_memory()
    {
        (Postmaster postmaster, _, _) = Start();
        InstanceFence idle = new(new(root), table);
        idle.Begin();
        // Once for what is made when code runs for the first time.
        idle.Strike(null, 0);
        fence.Begin();
        long before = GC.GetAllocatedBytesForCurrentThread();
        idle.Strike(null, 0);
        fence.Strike(postmaster, 0);
        long taken = GC.GetAllocatedBytesForCurrentThread() - before;
        Assert.True(taken < 1024, $"{taken} bytes were allocated");
        idle.Dispose();
    }

    [Fact]
    public void A_set_of_numbers_keeps_each_once_and_tells_when_more_came_than_fit()
    {
        using var set = new PidSet(4);
        Assert.True(set.Add(7) && set.Add(8) && !set.Add(7) && set.Add(15) && set.Add(23));
        Assert.False(set.IsFull);
        Assert.False(set.Add(9));
        Assert.True(set.IsFull && set.Count == 4 && set.Contains(23) && !set.Contains(9));
        set.Clear();
        Assert.True(set is { Count: 0, IsFull: false } && !set.Contains(7) && set.Add(7));
        List<int> seen = [];
        set.WhenFull = () => seen.AddRange(Enumerable.Range(0, set.Count).Select(i => set[i]));
        foreach (int pid in (int[])[8, 9, 10, 11, 12]) Assert.True(set.Add(pid));
        Assert.Equal([7, 8, 9, 10], seen);
        Assert.True(set is { Count: 2, IsFull: false } && set.Contains(11) && set.Contains(12) && !set.Contains(7));
    }

    /// <summary>A head with two children: one that stays in the directory, one that left it.</summary>
    private (Postmaster Postmaster, int Inside, int Away) Start()
    {
        string leaf = Path.Combine(root, "leaf", "postgres"), told = Path.Combine(root, "told");
        string script = $"{leaf} 600 & inside=$!; (cd / && exec {leaf} 600) & echo $inside $! > {told}.new; mv {told}.new {told}; wait; wait";
        (ChildProcess? child, string? error) = ChildProcess.Start(new()
        {
            File = Path.Combine(root, "head", "postgres"), Arguments = ["-c", script], WorkingDirectory = Data, LogFile = Path.Combine(root, "log"),
        });
        Assert.Null(error);
        children.Add(child!);
        Until(() => File.Exists(told));
        int[] pids = [.. File.ReadAllText(told).Split().Where(text => text.Length > 0).Select(int.Parse)];
        others.AddRange(pids);
        Until(
            () => table.WorkingDirectory(pids[1], out FileIdentity at) == 0 && at != Libc.Identify(Data) && table.RunsServer(pids[1], out bool server) == 0
                && server);
        return (new(child!.Watch, null, 0, new(Data, isLaunch: false)), pids[0], pids[1]);
    }

    private void Program(string from, string name)
    {
        Directory.CreateDirectory(Path.Combine(root, name));
        TestPrograms.Copy(from, Path.Combine(root, name, "postgres"));
    }

    private static bool Lives(int pid) => ProcFs.ReadStat(pid) is { State: not ('Z' or 'X') };

    private static void Dead(params int[] pids)
    {
        foreach (int pid in pids) Until(() => !Lives(pid));
    }

    private static void Until(Func<bool> condition) => Assert.True(SpinWait.SpinUntil(condition, Limit));

    private sealed class FakeLauncher(Func<ProcessWatch> start) : ILauncher
    {
        public int OrphansGoTo => 0;
        public (ProcessWatch? Watch, string? Error) Launch(LaunchOrder order) => (ProcessWatch.TryOpen(start().Pid), null);
        public SignalResult Promote(Postmaster postmaster, PromotionMarkFile mark) => throw new NotSupportedException();
    }

    /// <summary>A /proc that fails as told.</summary>
    private sealed class BrokenTable : ProcessTable
    {
        // No kernel gives such numbers to processes (PID_MAX_LIMIT).
        private const int Nobody = 5_000_000;
        public int StatError, ChildrenError, NextError, DirectoryError, DeadChildren;
        public (int Pid, int Error) Lost;
        public Action? Looked;

        public void Heal() => StatError = ChildrenError = NextError = DirectoryError = DeadChildren = 0;
        internal override int Stat(int pid, Span<byte> into) => StatError != 0 ? -StatError : base.Stat(pid, into);
        internal override int Children(int pid, PidSet into)
        {
            for (int i = 0; i < DeadChildren; i++) into.Add(Nobody + i);
            return ChildrenError != 0 ? ChildrenError : base.Children(pid, into);
        }
        internal override int Next() => NextError != 0 ? -NextError : base.Next();
        internal override int WorkingDirectory(int pid, out FileIdentity directory)
        {
            Looked?.Invoke();
            int error = base.WorkingDirectory(pid, out directory);
            if (pid == Lost.Pid) return Lost.Error;
            return DirectoryError != 0 && error == 0 ? DirectoryError : error;
        }
    }
}
