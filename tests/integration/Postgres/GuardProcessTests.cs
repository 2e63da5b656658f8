using Microsoft.Extensions.Logging.Abstractions;
using Npgsql;
using Patroni.Raft.Guard.Client;
using Patroni.Raft.Guard.Protocol;
using Patroni.Raft.Guard.Server;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Markers;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Values;
using Xunit;
using Xunit.Abstractions;

namespace Patroni.Raft.IntegrationTests.Postgres;

/// <summary>A real guard beside a real PostgreSQL, without an agent: what it does when nobody tells it anything any more.</summary>
public sealed class GuardProcessTests(ITestOutputHelper output)
{
    /// <summary>Something is done before a lease of this length is over, also on a busy machine.</summary>
    private const long SoonMs = 5_000;
    private static readonly Epoch Epoch = new(1, 10), Later = new(1, 11);

    [Fact]
    public async Task Orphans_of_a_killed_postmaster_do_not_outlive_the_lease()
    {
        await using GuardedInstance guarded = await GuardedInstance.LeadingAsync(Epoch);
        await guarded.Instance.SqlAsync("CREATE TABLE t (n int)");
        await using NpgsqlConnection connection = await guarded.Instance.ConnectAsync();
        int backend = connection.ProcessID;
        Task busy = new NpgsqlCommand("DO $$ BEGIN LOOP INSERT INTO t VALUES (1); COMMIT; END LOOP; END $$", connection)
        { CommandTimeout = 0 }.ExecuteNonQueryAsync();
        guarded.Keeper.Dispose();
        Postmaster postmaster = guarded.Controller.Current!;
        Libc.Kill(postmaster.Pid, Libc.SigKill);
        await postmaster.Exited.WaitAsync(TimeSpan.FromSeconds(60));
        Assert.Contains(guarded.Instance.Controller.Scan().All, process => process.Pid == connection.ProcessID);

        // The next agent shortens the lease, and is gone too.
        using (GuardKeeper next = guarded.NewKeeper())
        {
            Assert.True(await guarded.TellAsync(next, new(Epoch, BootClock.NowMs + 300, false)));
        }
        await Assert.ThrowsAnyAsync<NpgsqlException>(() => busy.WaitAsync(TimeSpan.FromSeconds(60)));
        await guarded.GoneAsync();
    }

    /// <summary>No descriptor at all, not even a spare one: what commits is killed, and the rest as soon as there are some again.</summary>
    [Fact]
    public async Task A_guard_without_descriptors_silences_PostgreSQL_and_finishes_when_it_has_some()
    {
        await using GuardedInstance guarded = await GuardedInstance.LeadingAsync(Epoch);
        await guarded.Instance.SqlAsync("CREATE TABLE t (n int)");
        await using NpgsqlConnection connection = await guarded.Instance.ConnectAsync();
        int backend = connection.ProcessID;
        Task busy = new NpgsqlCommand("DO $$ BEGIN LOOP INSERT INTO t VALUES (1); COMMIT; END LOOP; END $$", connection)
        { CommandTimeout = 0 }.ExecuteNonQueryAsync();
        int guard = guarded.Keeper.Pid!.Value;
        Assert.True(guarded.Tell(new(Epoch, BootClock.NowMs + SoonMs, false)));
        guarded.Keeper.Dispose();
        await LimitDescriptorsAsync(guard, 3);
        try
        {
            await Assert.ThrowsAnyAsync<NpgsqlException>(() => busy.WaitAsync(TimeSpan.FromSeconds(60)));
        }
        finally
        {
            // One that goes on committing would hold the end of the test up.
            Libc.Kill(backend, Libc.SigKill);
        }
        Assert.True(ProcFs.ReadStat(guard) is { State: not 'Z' }, "the guard has ended");
        Assert.Null(guarded.Instance.Controller.VerifyStopped());
        await LimitDescriptorsAsync(guard, 1024);
        await guarded.GoneAsync();
    }

    /// <summary>All descriptors are taken; the spare ones suffice.</summary>
    [Fact]
    public async Task A_guard_fences_with_its_spare_descriptors()
    {
        await using GuardedInstance guarded = await GuardedInstance.LeadingAsync(Epoch);
        int guard = guarded.Keeper.Pid!.Value;
        Assert.True(guarded.Tell(new(Epoch, BootClock.NowMs + SoonMs, false)));
        guarded.Keeper.Dispose();
        string[] open = [];
        // Its end of our connection would be free a moment later.
        await Wait.UntilAsync("the guard to be alone", () =>
            (open = Directory.GetFileSystemEntries($"/proc/{guard}/fd"))
                .Count(static fd => new FileInfo(fd).LinkTarget?.StartsWith("socket:", StringComparison.Ordinal) == true) == 1);
        // Up to the first free number, whatever higher ones it inherited.
        HashSet<string> taken = [.. open.Select(static fd => Path.GetFileName(fd))];
        await LimitDescriptorsAsync(guard, Enumerable.Range(0, 1024).First(number => !taken.Contains($"{number}")));
        await guarded.GoneAsync();
        // The spare ones are for fences: a file is written when there are others.
        await LimitDescriptorsAsync(guard, 1024);
        FenceFacts report = await Wait.ForAsync("the guard's report", () => Task.FromResult(guarded.Files.ReadReport()));
        Assert.True(report is { Left: 0, Killed: > 3 }, report.ToString());
    }

    /// <summary>
    /// A server stands for PostgreSQL whose child has left the data directory and then lost its parent: nothing ties it to the instance but whose child it is
    /// now.
    /// </summary>
    [Fact]
    public async Task An_orphan_that_left_the_data_directory_does_not_outlive_the_lease()
    {
        await using GuardedInstance guarded = await GuardedInstance.MakeAsync();
        guarded.Hold(Epoch, 120_000);
        string program = Path.Combine(Path.GetDirectoryName(guarded.Instance.Controller.LogFile)!, "server"), told = program + ".child";
        await File.WriteAllTextAsync(program, $"#!/bin/bash\n(cd / && exec sleep 3600) &\necho $! >{told}.new\nmv {told}.new {told}\nwait\n");
        File.SetUnixFileMode(program, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        await Wait.UntilAsync("the guard", () => guarded.Keeper.Pid is not null);
        using var controller = guarded.Keeper.CreateController(
            guarded.Instance.Settings.DataDir, program, guarded.Instance.Controller.LogFile, NullLogger<InstanceController>.Instance);
        Postmaster server = Assert.IsType<LaunchResult.Launched>(controller.Launch(new(LaunchMode.Primary, Epoch, []))).Postmaster;
        await Wait.UntilAsync("its child", () => File.Exists(told));
        int child = int.Parse((await File.ReadAllTextAsync(told)).Trim(), System.Globalization.CultureInfo.InvariantCulture);
        await Wait.UntilAsync("the child to leave the directory", () => Libc.Identify($"/proc/{child}/cwd") == Libc.Identify("/"));
        Libc.Kill(server.Pid, Libc.SigKill);
        await Wait.UntilAsync("it to be the guard's", () => ProcFs.ReadStat(child)?.ParentPid == guarded.Keeper.Pid);
        Assert.Contains(controller.Scan().All, process => process.Pid == child);

        guarded.Tell(new(Epoch, BootClock.NowMs + 300, false));
        guarded.Keeper.Dispose();
        await Wait.UntilAsync("the orphan to be gone", () => ProcFs.ReadStat(child) is not { State: not 'Z' });
    }

    /// <summary>The soft limit alone: an ordinary user may raise it again.</summary>
    private static Task LimitDescriptorsAsync(int pid, int count) => Shell.MustAsync("/usr/bin/prlimit", "--pid", $"{pid}", $"--nofile={count}:");

    /// <summary>It lives for months. What a fence needs for a moment is not kept.</summary>
    [Fact]
    public async Task A_guard_stays_as_small_as_it_was_however_often_it_fences()
    {
        const long MostKilobytes = 4096;
        await using GuardedInstance guarded = await GuardedInstance.LeadingAsync(Epoch);
        int guard = guarded.Keeper.Pid!.Value;
        Epoch epoch = Epoch;
        long before, now = await FencedAsync(2);
        int stretch = 0;
        // The build that is compiled at run time goes on compiling, threads that meet for the first time need memory each, and the kernel may make large pages
        // of small ones: all that comes to an end. What every fence leaves behind is in every stretch of ten.
        do
        {
            before = now;
            now = await FencedAsync(10);
            output.WriteLine($"memory of its own: {before} kB before ten fences, {now} kB after them");
        }
        while (now - before >= MostKilobytes && ++stretch < 3);
        Assert.Equal(guard, guarded.Keeper.Pid);
        Assert.True(now - before < MostKilobytes, $"{before} kB before the last ten fences, {now} kB after them");

        async Task<long> FencedAsync(int times)
        {
            long kilobytes = 0;
            for (int i = 0; i < times; i++)
            {
                Assert.True(guarded.Tell(new(epoch, BootClock.NowMs + 300, false)));
                await guarded.GoneAsync();
                // Nothing is left while the guard still looks whether that is so; it has done all when it tells.
                await Wait.UntilAsync("the guard's report", () => guarded.Keeper.Fenced?.Epoch == epoch);
                kilobytes = OwnKilobytes(guard);
                epoch = new(1, epoch.Index + 1);
                guarded.Hold(epoch, 120_000);
                await guarded.StartPrimaryAsync(epoch);
            }
            return kilobytes;
        }
    }

    private static long OwnKilobytes(int pid) =>
        long.Parse(File.ReadLines($"/proc/{pid}/status").First(static line => line.StartsWith("RssAnon:", StringComparison.Ordinal)).Split(
        (char[])[' ', '\t'], StringSplitOptions.RemoveEmptyEntries)[1], System.Globalization.CultureInfo.InvariantCulture);

    /// <summary>All memory of a guard is locked, that of its threads too. A directory without data is enough to show it.</summary>
    [Fact]
    public async Task A_disk_that_hangs_does_not_cost_a_guard_one_thread_for_every_renewal()
    {
        const int Renewals = 20;
        string dataDir = Directory.CreateTempSubdirectory("guard-").FullName, file = Path.Combine(dataDir, PostmasterPidFile.FileName);
        using GuardKeeper keeper = GuardedInstance.KeeperOf(dataDir);
        Assert.Null(keeper.Prepare());
        keeper.Start();
        await Wait.UntilAsync("the guard", () => keeper.Pid is not null);
        int guard = keeper.Pid!.Value;
        int before = Threads();
        // Whoever reads it waits.
        Assert.Equal(0, ProcessControl.MakePipe(file));
        try
        {
            keeper.Declare(true);
            for (int i = 0; i < Renewals; i++) Assert.True(GuardedInstance.TellByMessage(keeper, new(Epoch, BootClock.NowMs + 120_000, false)));
            Assert.InRange(Threads(), 1, before + Renewals / 2);
        }
        finally
        {
            // Opened for both, a pipe never waits for the other side.
            using (new FileStream(file, FileMode.Open, FileAccess.ReadWrite)) File.Delete(file);
            keeper.End(TimeSpan.FromSeconds(60));
            Directory.Delete(dataDir, recursive: true);
        }

        int Threads() => Directory.GetDirectories($"/proc/{guard}/task").Length;
    }

    [Fact]
    public async Task A_replica_is_left_alone_and_an_order_without_a_lease_is_refused()
    {
        await using GuardedInstance guarded = await GuardedInstance.MakeAsync();
        Assert.Contains("no lease", Assert.IsType<LaunchResult.Refused>(await guarded.LaunchAsync(LaunchMode.Primary, Epoch)).Reason);
        guarded.Hold(Later, 120_000);
        Assert.IsType<LaunchResult.Refused>(await guarded.LaunchAsync(LaunchMode.Primary, Epoch));
        Assert.IsType<LaunchResult.Launched>(await guarded.LaunchAsync(LaunchMode.Standby, Epoch.None));
        await guarded.Instance.UntilAsync(status => status.InRecovery);

        // A lease that ends, and the end of the agent, are nothing to a standby.
        guarded.Tell(new(Later, BootClock.NowMs + 300, false));
        await Task.Delay(600);
        Assert.NotNull(guarded.Controller.Current);
        PromotionMarkFile mark = new(Later, new(1), guarded.Instance.Settings.Name,
            DataIncarnation.ReadOrDraw(guarded.Instance.Settings.DataDir, guarded.Instance.Settings.Name));
        Assert.Contains("over", Assert.IsType<SignalResult.Refused>(guarded.Controller.Promote(mark)).Reason);
        Assert.True((await guarded.Instance.StatusAsync()).InRecovery);

        guarded.Hold(Later, 120_000);
        Assert.IsType<SignalResult.Sent>(guarded.Controller.Promote(mark));
        Assert.NotNull(await guarded.Instance.Commands.WaitPromotedAsync(TimeSpan.FromSeconds(60), default));
        Assert.True(guarded.Tell(null));
        await Wait.UntilAsync("the promoted server, whose lease was taken away, to be gone", () => guarded.Instance.Controller.VerifyStopped() is not null);
    }

    /// <summary>
    /// The steps of a switchover without the pauses between them: the primary is stopped, its lease given up, and it is started as a standby at once. The
    /// fence to which the end of the lease leads finds nothing; it must not find the standby either. Many idle processes make its search long enough to be
    /// overtaken.
    /// </summary>
    [Fact]
    public async Task A_standby_that_follows_a_primary_which_gave_its_lease_up_is_not_fenced_for_it()
    {
        await using GuardedInstance guarded = await GuardedInstance.MakeAsync();
        using var crowd = Crowd.Of(600);
        for (int round = 0; round < 10; round++)
        {
            Epoch epoch = new(1, 10 + round);
            guarded.Hold(epoch, 120_000);
            await guarded.StartPrimaryAsync(epoch);
            Assert.IsType<StopResult.Stopped>(await guarded.Controller.StopAsync(StopMode.Fast, TimeSpan.FromSeconds(60)));
            guarded.Keeper.Declare(false);
            new LeaseFile(guarded.Instance.Settings.DataDir).Write(null);
            guarded.Keeper.Tell(null, false);
            LaunchResult.Launched standby = Assert.IsType<LaunchResult.Launched>(await guarded.LaunchAsync(LaunchMode.Standby, Epoch.None));
            StartProgress progress = await guarded.Controller.WaitReadyAsync(standby.Postmaster, TimeSpan.FromSeconds(60));
            Assert.True(progress is StartProgress.Ready, progress.ToString());
            Assert.Null(guarded.Files.ReadReport());
            Assert.IsType<StopResult.Stopped>(await guarded.Controller.StopAsync(StopMode.Fast, TimeSpan.FromSeconds(60)));
            // A standby's data is made a primary's again without a promotion: only who may start it matters here.
            SignalFiles.Prepare(guarded.Instance.Settings.DataDir, LaunchMode.Primary);
        }
    }

    [Fact]
    public async Task A_start_whose_environment_does_not_fit_into_an_order_says_so()
    {
        await using GuardedInstance guarded = await GuardedInstance.MakeAsync();
        string[] environment = [.. Enumerable.Range(0, 3000).Select(static n => $"VARIABLE_{n}={new string('x', 50)}")];
        LaunchOrder order = new(new(LaunchMode.Standby, Epoch.None, []), "/bin/false", guarded.Controller.LogFile, [.. environment]);
        (ProcessWatch? watch, string? error) = ((ILauncher)guarded.Keeper).Launch(order);
        Assert.Null(watch);
        Assert.Contains("environment", error);
    }

    [Fact]
    public async Task Pause_keeps_it_running_and_the_end_of_pause_is_acknowledged_before_it_counts()
    {
        await using GuardedInstance guarded = await GuardedInstance.LeadingAsync(Epoch);
        // As at the start of a pause: the file alone, written while the guard waits for a deadline that then passes.
        long due = BootClock.NowMs + SoonMs;
        Assert.True(guarded.Tell(new(Epoch, due, false)));
        Assert.True(new LeaseFile(guarded.Instance.Settings.DataDir).Write(new(Epoch, BootClock.NowMs, true)));
        await Wait.UntilAsync("the deadline to be over for a while", () => BootClock.NowMs > due + 500);
        Assert.NotNull(guarded.Controller.Current);
        Assert.True(GuardedInstance.TellByMessage(guarded.Keeper, new(Epoch, BootClock.NowMs, true)));
        Assert.True(guarded.Tell(new(Epoch, BootClock.NowMs + 300, false)));
        await guarded.GoneAsync();
    }

    [Fact]
    public async Task A_killed_guard_is_replaced_without_an_interruption_and_a_second_one_refuses()
    {
        await using GuardedInstance guarded = await GuardedInstance.LeadingAsync(Epoch);
        Postmaster postmaster = guarded.Controller.Current!;
        int first = guarded.Keeper.Pid!.Value;
        Printed second = await Product.RunAsync("/tmp", ["guard", guarded.Instance.Settings.DataDir]);
        Assert.Equal(GuardProgram.AlreadyGuarded, second.ExitCode);

        Libc.Kill(first, Libc.SigKill);
        await Wait.UntilAsync("another guard", () => guarded.Keeper.Pid is { } pid && pid != first);
        Assert.False(postmaster.HasExited);
        // The new one knows all that matters: it fences, and does not need to have launched it.
        Assert.True(guarded.Tell(new(Epoch, BootClock.NowMs + 300, false)));
        guarded.Keeper.Dispose();
        await guarded.GoneAsync();
    }

    [Fact]
    public async Task A_stopped_guard_is_noticed_and_replaced()
    {
        await using GuardedInstance guarded = await GuardedInstance.LeadingAsync(Epoch);
        Postmaster postmaster = guarded.Controller.Current!;
        int first = guarded.Keeper.Pid!.Value;
        Libc.Kill(first, Libc.SigStop);
        // What would shorten the lease is not acknowledged, so it must not be proposed.
        Assert.False(guarded.Tell(new(Epoch, BootClock.NowMs + 60_000, false), attempts: 1));
        await Wait.UntilAsync("another guard", () => guarded.Keeper.Pid is { } pid && pid != first);
        Assert.False(postmaster.HasExited);
    }

    [Fact]
    public async Task The_newest_agent_wins_and_a_guard_of_another_version_is_replaced_when_nothing_runs()
    {
        await using GuardedInstance guarded = await GuardedInstance.LeadingAsync(Epoch);
        Postmaster postmaster = guarded.Controller.Current!;
        int first = guarded.Keeper.Pid!.Value;
        guarded.Keeper.Dispose();

        // An agent of another version finds PostgreSQL armed: it goes on with the old guard.
        GuardKeeper upgraded = guarded.NewKeeper("9.9.9");
        Assert.True(await guarded.TellAsync(upgraded, new(Epoch, BootClock.NowMs + 120_000, false)));
        Assert.Equal(first, upgraded.Pid);
        using InstanceController controller = guarded.NewController(upgraded);
        Assert.Equal(postmaster.Pid, controller.Adopt()!.Pid);
        Assert.IsType<StopResult.Stopped>(await controller.StopAsync(StopMode.Fast, TimeSpan.FromSeconds(60)));
        upgraded.Dispose();

        using GuardKeeper again = guarded.NewKeeper("9.9.9");
        await Wait.UntilAsync("the old guard to be replaced", () => again.Pid is { } pid && pid != first);
        await Wait.UntilAsync("it to end", () => ProcFs.ReadStat(first) is not { State: not 'Z' });
        Assert.True(again.End(TimeSpan.FromSeconds(60)));
        Assert.False(Directory.Exists(guarded.Files.Directory));
    }

    /// <summary>
    /// The place of lease file and socket is lost under a primary that is renewed: it costs nothing, the place comes back, and there is one guard.
    /// </summary>
    [Fact]
    public async Task A_lost_place_costs_nothing_and_the_next_agent_finds_the_same_guard_and_its_lease()
    {
        await using GuardedInstance guarded = await GuardedInstance.LeadingAsync(Epoch);
        Postmaster postmaster = guarded.Controller.Current!;
        int guard = guarded.Keeper.Pid!.Value;
        HeldLease soon = new(Epoch, BootClock.NowMs + SoonMs, false), later = new(Epoch, BootClock.NowMs + 120_000, false);
        Assert.True(guarded.Tell(soon));
        Directory.Delete(guarded.Files.Directory, true);
        // As by an agent that has not noticed, and cannot write: the message is all there is.
        Assert.True(GuardedInstance.TellByMessage(guarded.Keeper, later));
        guarded.Keeper.Dispose();
        using GuardKeeper next = guarded.NewKeeper();
        await Wait.UntilAsync("the guard", () => next.Pid is not null);
        Assert.Equal(guard, next.Pid);
        await Wait.UntilAsync("the deadline before to pass", () => BootClock.NowMs > soon.DeadlineMs);
        Assert.False(postmaster.HasExited);
        Assert.Equal([guard], ProcessControl.GuardsOf(guarded.Instance.Settings.DataDir));
        LeaseFile file = new(guarded.Instance.Settings.DataDir);
        Assert.Equal(later, file.Read());
        // What the guard wrote there never outlasts what its agent says.
        HeldLease shorter = later with { DeadlineMs = later.DeadlineMs - 60_000 };
        Assert.True(GuardedInstance.TellByMessage(next, shorter));
        Assert.Equal(shorter, file.Read());
    }

    /// <summary>A file system without room: renewals reach the guard, and when it fences nevertheless the story is told.</summary>
    [Fact]
    public async Task Files_that_cannot_be_written_cost_neither_the_primary_nor_the_report_of_a_fence()
    {
        await using GuardedInstance guarded = await GuardedInstance.LeadingAsync(Epoch);
        Postmaster postmaster = guarded.Controller.Current!;
        HeldLease soon = new(Epoch, BootClock.NowMs + SoonMs, false);
        Assert.True(guarded.Tell(soon));
        File.Delete(guarded.Files.Lease);
        foreach (string file in (string[])[guarded.Files.Lease, guarded.Files.Report, guarded.Files.Report + ".new"]) Directory.CreateDirectory(file);
        LeaseFile unwritable = new(guarded.Files);
        unwritable.Write(new(Epoch, BootClock.NowMs + 120_000, false));
        Assert.NotEqual("", unwritable.Problem);
        guarded.Tell(new(Epoch, BootClock.NowMs + 120_000, false));
        await Wait.UntilAsync("the deadline before to pass", () => BootClock.NowMs > soon.DeadlineMs);
        Assert.False(postmaster.HasExited);

        guarded.Tell(new(Epoch, BootClock.NowMs + 300, false));
        await guarded.GoneAsync();
        FenceFacts report = await Wait.ForAsync("the report by message", () => Task.FromResult(guarded.Keeper.Fenced));
        Assert.True(report.Killed > 1, report.ToString());
        Assert.Equal(Epoch, report.Epoch);
        // The next agent hears it too.
        guarded.Keeper.Dispose();
        using (GuardKeeper next = guarded.NewKeeper())
            Assert.Equal(report, await Wait.ForAsync("the report again", () => Task.FromResult(next.Fenced)));
        // So does one of another version, which ends this guard and brings its own.
        using GuardKeeper upgraded = guarded.NewKeeper("9.9.9");
        Assert.Equal(report, await Wait.ForAsync("the report after an upgrade", () => Task.FromResult(upgraded.Fenced)));
    }

    [Fact]
    public async Task A_second_guard_of_the_same_directory_under_another_path_refuses()
    {
        await using GuardedInstance guarded = await GuardedInstance.LeadingAsync(Epoch);
        string link = guarded.Instance.Settings.DataDir + ".link";
        File.CreateSymbolicLink(link, guarded.Instance.Settings.DataDir);
        Printed second = await Product.RunAsync("/tmp", ["guard", link], 30);
        Assert.Equal(GuardProgram.AlreadyGuarded, second.ExitCode);
        Assert.False(guarded.Controller.Current!.HasExited);
    }

    [Fact]
    public async Task A_guard_without_agent_and_without_postgresql_ends_by_itself()
    {
        await using GuardedInstance guarded = await GuardedInstance.MakeAsync();
        await Wait.UntilAsync("the guard", () => guarded.Keeper.Pid is not null);
        int pid = guarded.Keeper.Pid!.Value;
        guarded.Keeper.Dispose();
        await Wait.UntilAsync("it to end", () => ProcFs.ReadStat(pid) is not { State: not 'Z' });
    }
}
