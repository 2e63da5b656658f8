using Patroni.Raft.Guard.Protocol;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>A path that has come to mean another directory leaves no second primary.</summary>
public sealed class MovedDataTests(SharedWitnessCluster shared) : IClassFixture<SharedWitnessCluster>
{
    /// <summary>How the configured path comes to name the copy.</summary>
    public enum Move
    {
        EditedPath,
        /// <summary>As before, but the agent has no record of its directory, as after an upgrade from 0.5.0.</summary>
        EditedPathWithoutRecord,
        ReplacedDirectory,
    }

    [Theory]
    [InlineData(Move.EditedPath)]
    [InlineData(Move.EditedPathWithoutRecord)]
    [InlineData(Move.ReplacedDirectory)]
    public Task New_agent_fences_the_former_server_before_a_standby_is_promoted(Move move) => shared.RunAsync(async cluster =>
    {
        await cluster.StartQuorumModeAsync(strict: false);
        await using Writer writer = await Writer.StartAsync(cluster);
        TestNode old = await cluster.PrimaryAsync(), standby = await cluster.ReplicaAsync();
        await writer.PauseAsync();
        string former = old.DataDirectory, copy = await CopyAsync(old);
        writer.Resume();
        await writer.MoreAsync(20);
        await cluster.PositionsReportedAsync();
        try
        {
            if (move == Move.ReplacedDirectory) former = Replace(old, copy);
            else Configure(cluster, old, copy);
            Printed restart = await cluster.CommandAsync("restart-agent", old.Name);
            old.KillAgent();
            if (move == Move.EditedPathWithoutRecord) File.Delete(Path.Combine(old.RaftDirectory, "managed-directory"));
            old.Start();

            await Wait.UntilAsync($"the promotion of {standby.Name}", standby.IsPrimaryAsync);
            Assert.Empty(ProcessControl.WorkingIn(former));
            Assert.Equal(1, restart.ExitCode);
            Assert.Contains("stop the service", restart.ToString(), StringComparison.Ordinal);
        }
        finally
        {
            ProcessControl.KillAllIn(former);
            if (move != Move.ReplacedDirectory) await RemoveGuardAsync(former);
        }
        await cluster.WholeAsync();
        await cluster.VerifyAsync(writer);
    });

    /// <summary>The shutdown checkpoint goes into the copy's control file, so recovery would skip the missing WAL.</summary>
    [Fact]
    public Task Copy_that_replaced_a_running_standbys_directory_is_not_started() => shared.RunAsync(async cluster =>
    {
        await using Writer writer = await Writer.StartAsync(cluster);
        TestNode primary = await cluster.PrimaryAsync(), standby = await cluster.ReplicaAsync();
        await writer.PauseAsync();
        await cluster.CaughtUpAsync();
        string former = Replace(standby, await CopyAsync(standby));
        writer.Resume();
        await writer.MoreAsync(20);
        await primary.SqlAsync("CHECKPOINT");
        await writer.PauseAsync();
        await cluster.CaughtUpAsync();
        standby.SignalAgent(ProcessControl.SigTerm);
        await standby.AgentExitAsync();
        Assert.Empty(ProcessControl.WorkingIn(former));
        standby.Start();

        await cluster.WholeAsync();
        await cluster.CaughtUpAsync();
        await standby.VerifyAcknowledgedRowsAsync(writer);
    });

    [Fact]
    public Task Moved_standby_keeps_its_data_and_spares_the_server_that_got_its_former_path() =>
        shared.RunAsync(async cluster =>
    {
        TestNode standby = await cluster.ReplicaAsync();
        string former = standby.DataDirectory, life = standby.Life, moved = NewPath(standby), link = NewPath(standby);
        await standby.StopServiceAsync();
        Directory.Move(former, moved);
        await PostgresByHand.ToolAsync(cluster, "initdb", "-D", former, "-N");
        await PostgresByHand.ToolAsync(cluster, "pg_ctl", "-D", former, "-l", former + ".log", "-w", "start",
            "-o", $"-c port={Ports.Free()} -c listen_addresses= -k {cluster.Root}");
        try
        {
            // Both names of the directory are accepted.
            Directory.CreateSymbolicLink(link, moved);
            await File.AppendAllLinesAsync(BaseFile(moved), [$"data_directory = '{link}'"]);
            Configure(cluster, standby, moved);
            standby.Start();
            await cluster.WholeAsync();
            int postmaster = standby.PostmasterId();
            Configure(cluster, standby, link);
            Printed restart = await cluster.CommandAsync("restart-agent", standby.Name);
            Assert.True(restart.ExitCode == 0, restart.ToString());
            await cluster.WholeAsync();

            Assert.Equal((life, postmaster), (standby.Life, standby.PostmasterId()));
            Assert.NotEmpty(ProcessControl.WorkingIn(former));
        }
        finally
        {
            await PostgresByHand.ToolAsync(cluster, "pg_ctl", "-D", former, "-m", "immediate", "-w", "stop");
            Configure(cluster, standby, moved);
        }
        await standby.StopServiceAsync();
        await RemoveSettingAsync(BaseFile(moved));
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public Task No_server_runs_in_the_directory_that_data_directory_names(bool hasCrashed) => shared.RunAsync(async cluster =>
    {
        TestNode old = await cluster.PrimaryAsync();
        if (hasCrashed)
        {
            // The former primary needs crash recovery before pg_rewind. The line is in an included file.
            await cluster.ShortenLeaseAsync();
            await old.SuspendSenderAsync(await cluster.ReplicaAsync());
            await old.SqlAsync("SET synchronous_commit = local; SELECT pg_logical_emit_message(true, 'lost', 'x')::text");
            old.Crash();
            await cluster.RestoreTtlAsync();
        }
        else
        {
            await old.StopServiceAsync();
        }
        await cluster.OtherPrimaryAsync(old);
        string copy = await CopyAsync(old), file = BaseFile(old.DataDirectory);
        if (hasCrashed)
        {
            await File.AppendAllLinesAsync(file, ["include_if_exists 'disk.conf'"]);
            file = Path.Combine(old.DataDirectory, "disk.conf");
        }
        await File.AppendAllLinesAsync(file, [$"Data_Directory '{copy}'"]);
        string control = Path.Combine(copy, "global", "pg_control");
        byte[] untouched = await File.ReadAllBytesAsync(control);
        try
        {
            old.Start();
            await Wait.UntilAsync("a refusal", async () =>
            {
                Assert.Equal(untouched, await File.ReadAllBytesAsync(control));
                return (await old.GetAsync("/patroni")).Body.Contains($"{file} names {copy}", StringComparison.Ordinal);
            });
        }
        finally
        {
            ProcessControl.KillAllIn(copy);
        }
        await RemoveSettingAsync(file);
        await cluster.WholeAsync();
    });

    [Fact]
    public Task Line_that_a_clone_has_copied_is_disabled() => shared.RunAsync(async cluster =>
    {
        TestNode primary = await cluster.PrimaryAsync(), standby = await cluster.ReplicaAsync();
        string line = $"data_directory = '{primary.DataDirectory}'";
        await File.AppendAllLinesAsync(BaseFile(primary.DataDirectory), [line]);

        Printed reinit = await cluster.CommandAsync("reinit", TestCluster.Scope, standby.Name, "--force", "--wait");
        Assert.True(reinit.ExitCode == 0, reinit.ToString());
        await cluster.WholeAsync();
        Assert.Contains($"# {line}", await File.ReadAllLinesAsync(BaseFile(standby.DataDirectory)));
        await RemoveSettingAsync(BaseFile(primary.DataDirectory));
    });

    [Fact]
    public Task Server_that_a_wrapper_starts_elsewhere_is_killed_and_not_started_again() => shared.RunAsync(async cluster =>
    {
        TestNode standby = await cluster.ReplicaAsync();
        await standby.StopServiceAsync();
        string copy = await CopyAsync(standby), starts = copy + ".starts";
        File.Delete(Path.Combine(copy, "standby.signal"));
        string programs = ServerPrograms.Make(NewPath(standby),
            $"""case " $* " in *" -C "*) ;; " -D "*) echo >>{starts}; set -- "$@" --data_directory={copy} ;; esac""");
        cluster.Document["nodes"]![standby.Name]!["postgresql"]!["bin_dir"] = programs;
        cluster.WriteFile();
        try
        {
            standby.Start();
            await Wait.UntilAsync("three attempts to start", async () =>
                (await File.ReadAllTextAsync(standby.Log)).Split($"because it started in {copy}").Length > 3
                && (await standby.GetAsync("/patroni")).Body.Contains(copy, StringComparison.Ordinal));
            Assert.Single(await File.ReadAllLinesAsync(starts));
            Assert.Empty(ProcessControl.WorkingIn(copy));
        }
        finally
        {
            ProcessControl.KillAllIn(copy);
        }
        await standby.StopServiceAsync();
        cluster.Document["nodes"]![standby.Name]!["postgresql"]!.AsObject().Remove("bin_dir");
        cluster.WriteFile();
    });

    private static string NewPath(TestNode node) => Path.Combine(node.Directory, $"disk{Guid.NewGuid():N}"[..10]);

    private static string BaseFile(string dataDirectory) => Path.Combine(dataDirectory, "postgresql.base.conf");

    /// <summary>The agent's temporary files may vanish during the copy, so the result of cp is not checked.</summary>
    private static async Task<string> CopyAsync(TestNode node)
    {
        string copy = NewPath(node);
        await Product.RunProgramAsync(node.Directory, "/bin/cp", ["-a", node.DataDirectory, copy]);
        Assert.True(File.Exists(Path.Combine(copy, "global", "pg_control")));
        return copy;
    }

    /// <summary>Puts the copy in the place of the data directory, as a mount would. Returns the original's new path.</summary>
    private static string Replace(TestNode node, string copy)
    {
        string former = copy + ".former";
        Directory.Move(node.DataDirectory, former);
        Directory.Move(copy, node.DataDirectory);
        return former;
    }

    private static void Configure(TestCluster cluster, TestNode node, string dataDirectory)
    {
        cluster.Document["nodes"]![node.Name]!["postgresql"]!["data_dir"] = node.DataDirectory = dataDirectory;
        cluster.WriteFile();
    }

    private static async Task RemoveSettingAsync(string file) => await File.WriteAllLinesAsync(file,
        (await File.ReadAllLinesAsync(file))
            .Where(static line => !line.StartsWith("data_dir", StringComparison.OrdinalIgnoreCase)));

    private static async Task RemoveGuardAsync(string dataDirectory)
    {
        foreach (int guard in ProcessControl.GuardsOf(dataDirectory)) ProcessControl.Signal(guard, ProcessControl.SigKill);
        await Wait.UntilAsync("the end of the former guard", () => ProcessControl.GuardsOf(dataDirectory).Count == 0);
        new GuardFiles(dataDirectory).Remove();
    }
}
