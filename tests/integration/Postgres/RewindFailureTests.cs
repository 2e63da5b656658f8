using System.Net;
using System.Net.Sockets;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Markers;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Provisioning;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Postgres;

/// <summary>A rewind that fails never costs data that were intact, and never lets damaged data start.</summary>
public sealed class RewindFailureTests
{
    private const UnixFileMode Writable = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    private static async Task AssertIntactStandbyAsync(DivergedPair pair, RewindResult result, params string[] named)
    {
        Assert.True(result is RewindResult.Failed { DirectoryIsHalfDone: false }, result.ToString());
        Assert.All(named, text => Assert.Contains(text, ((RewindResult.Failed)result).Reason, StringComparison.Ordinal));
        Assert.IsType<DirectoryState.Valid>(await pair.InspectAsync());
        Assert.True(SignalFiles.HasStandby(pair.Target.Settings.DataDir));
    }

    private static async Task AssertHasItsRowsAsync(DivergedPair pair)
    {
        await pair.Target.StartAsync(LaunchMode.Standby);
        Assert.Equal(500L, await pair.Target.SqlAsync("SELECT count(*) FROM lost"));
    }

    [Fact]
    public async Task Missing_privilege_is_named_with_a_grant_that_fixes_it_and_the_first_error_is_kept()
    {
        await using DivergedPair pair = await DivergedPair.WithStandbyAsync();
        await pair.Leader.SqlAsync("REVOKE EXECUTE ON FUNCTION pg_ls_dir(text, boolean, boolean) FROM rewind_user");
        await AssertIntactStandbyAsync(pair, await pair.RewindAsync(), "GRANT EXECUTE ON FUNCTION pg_catalog.pg_ls_dir(text, boolean, boolean) TO rewind_user");
        await AssertIntactStandbyAsync(pair, await pair.RewindAsync(address: new("127.0.0.1", Ports.Free())), "pg_ls_dir");
        await pair.Leader.SqlAsync("REVOKE EXECUTE ON FUNCTION pg_read_binary_file(text) FROM rewind_user");
        string reason = Assert.IsType<RewindResult.Failed>(await pair.RewindAsync()).Reason;
        await pair.Leader.SqlAsync(reason[reason.IndexOf("GRANT", StringComparison.Ordinal)..].Split(';')[0]);
        await pair.AssertRewindsAndFollowsAsync();
    }

    [Fact]
    public async Task Files_and_space_are_checked_before_anything_is_changed()
    {
        await using DivergedPair pair = await DivergedPair.WithStandbyAsync();
        foreach (string key in new[] { pair.InTarget("server.key"), pair.InLeader("server.key"), pair.InTarget("only-here.key") })
        {
            await File.WriteAllTextAsync(key, "key");
            File.SetUnixFileMode(key, UnixFileMode.UserRead);
        }
        await AssertIntactStandbyAsync(pair, await pair.RewindAsync(), pair.InTarget("server.key"));
        File.SetUnixFileMode(pair.InTarget("server.key"), Writable);

        File.SetUnixFileMode(pair.InLeader("server.key"), UnixFileMode.None);
        await AssertIntactStandbyAsync(pair, await pair.RewindAsync(), "the leader's files cannot be read");
        File.SetUnixFileMode(pair.InLeader("server.key"), Writable);

        // The WAL directory is behind a link.
        string wal = Path.Combine(pair.Target.Root, "wal");
        Directory.Move(pair.InTarget("pg_wal"), wal);
        Directory.CreateSymbolicLink(pair.InTarget("pg_wal"), wal);
        File.SetUnixFileMode(wal, UnixFileMode.UserRead | UnixFileMode.UserExecute);
        RewindResult readOnly = await pair.RewindAsync();
        File.SetUnixFileMode(wal, Writable | UnixFileMode.UserExecute);
        await AssertIntactStandbyAsync(pair, readOnly, pair.InTarget("pg_wal"));

        await using (FileStream sparse = File.Create(pair.InLeader("huge"))) sparse.SetLength(new DriveInfo(wal).TotalSize + (1L << 30));
        await AssertIntactStandbyAsync(pair, await pair.RewindAsync(), "MB free");
        File.Delete(pair.InLeader("huge"));

        string space = Directory.CreateDirectory(Path.Combine(pair.Target.Root, "space")).FullName;
        await pair.Leader.SqlAsync($"CREATE TABLESPACE space LOCATION '{space}'");
        File.SetUnixFileMode(space, UnixFileMode.UserRead | UnixFileMode.UserExecute);
        RewindResult noTablespace = await pair.RewindAsync();
        File.SetUnixFileMode(space, Writable | UnixFileMode.UserExecute);
        await AssertIntactStandbyAsync(pair, noTablespace, space);
        await pair.Leader.SqlAsync("DROP TABLESPACE space");

        Directory.CreateDirectory(pair.InTarget("log"));
        await File.WriteAllTextAsync(pair.InTarget("log/incident.log"), "the incident");
        RewindResult result = await pair.RewindAsync();
        Assert.True(result is RewindResult.Done, result.ToString());
        Assert.Single(Directory.GetFiles(pair.Target.Settings.StateDirectory, "incident.log", SearchOption.AllDirectories));
    }

    [Theory]
    [InlineData(StopMode.Fast)]
    [InlineData(StopMode.Immediate)]
    public async Task Standby_stays_valid_when_pg_rewind_fails_for_missing_wal(StopMode stop)
    {
        await using DivergedPair pair = await DivergedPair.WithStandbyAsync(stop);
        // pg_rewind announces the divergence, and then finds no WAL. The renamed files keep their modification times.
        RewindResult result = await pair.RewindWithAsync(
            $"mv pg_wal ../wal; mkdir pg_wal; '{pair.Target.Settings.Binary("pg_rewind")}' \"$@\"; status=$?; rmdir pg_wal; mv ../wal pg_wal; exit $status");
        await AssertIntactStandbyAsync(pair, result);
        await AssertHasItsRowsAsync(pair);
    }

    [Fact]
    public async Task After_a_crash_of_the_agent_the_files_decide()
    {
        await using DivergedPair pair = await DivergedPair.WithStandbyAsync();
        await AssertIntactStandbyAsync(pair, await pair.RewindWithAsync($"cp '{pair.Mark}' '{pair.Mark}.then'; kill -9 $$"));
        string mark = await File.ReadAllTextAsync(pair.Mark + ".then"), boot = (await File.ReadAllTextAsync("/proc/sys/kernel/random/boot_id")).Trim();
        await File.WriteAllTextAsync(pair.Mark, mark);
        // A tool that outlived the agent may still write.
        using (var orphan = System.Diagnostics.Process.Start(
            new System.Diagnostics.ProcessStartInfo("cat") { WorkingDirectory = pair.Target.Settings.DataDir, RedirectStandardInput = true })!)
        {
            Assert.IsType<DirectoryState.HalfDone>(await pair.InspectAsync());
            orphan.StandardInput.Close();
            await orphan.WaitForExitAsync();
        }
        Assert.IsType<DirectoryState.Valid>(await pair.InspectAsync());

        // After a power loss, modification times prove neither that the data are intact nor that they are damaged.
        await File.WriteAllTextAsync(pair.Mark, mark.Replace(boot, Guid.Empty.ToString(), StringComparison.Ordinal));
        await File.AppendAllTextAsync(pair.InTarget("pg_hba.conf"), "# edited by the operator\n");
        Assert.Null(Assert.IsType<DirectoryState.HalfDone>(await pair.InspectAsync()).MustBeCloned);
        await File.WriteAllTextAsync(pair.InTarget("base/1/pg_filenode.map"), "");
        Assert.NotNull(Assert.IsType<DirectoryState.HalfDone>(await pair.InspectAsync()).MustBeCloned);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Broken_connection_with_debug_output_leaves_the_directory_half_done(bool isWalKept)
    {
        await using DivergedPair pair = await DivergedPair.StartAsync();
        await pair.Target.StopAsync(StopMode.Immediate);
        // pg_rewind prints every name, and fetches after each 1000 files in path order: "many" comes before pg_wal, and "zany" after it.
        string folder = Directory.CreateDirectory(pair.InLeader(isWalKept ? "many" : "zany")).FullName;
        for (int i = 0; i < 1500; i++) await File.WriteAllTextAsync(Path.Combine(folder, $"{i}{new string('x', 200)}"), "x");
        using TcpListener proxy = new(IPAddress.Loopback, 0);
        proxy.Start();
        _ = ForwardAsync(proxy, pair.Leader.Settings.Port, 2 << 20);
        RewindResult result = await pair.RewindAsync(
            pair.Target.Settings with { RewindOptions = [new("debug")] }, new PostgresAddress("127.0.0.1", ((IPEndPoint)proxy.LocalEndpoint).Port));
        Assert.True(result is RewindResult.Failed { DirectoryIsHalfDone: true }, result.ToString());
        string first = ((RewindResult.Failed)result).Reason;
        string? mustBeCloned = Assert.IsType<DirectoryState.HalfDone>(await pair.InspectAsync()).MustBeCloned;
        if (!isWalKept)
        {
            Assert.Contains(first, mustBeCloned, StringComparison.Ordinal);
            return;
        }
        Assert.Null(mustBeCloned);
        Assert.Contains(first, Assert.IsType<RewindResult.Failed>(await pair.RewindWithAsync("exit 1")).Reason, StringComparison.Ordinal);
        await pair.AssertRewindsAndFollowsAsync();
    }

    [Fact]
    public async Task Unfinished_rewind_is_not_repeated_against_another_leader()
    {
        await using DivergedPair pair = await DivergedPair.StartAsync();
        await pair.Target.StopAsync();
        Assert.IsType<RewindResult.Failed>(await pair.RewindWithAsync(": > base/1/pg_filenode.map; exit 1"));
        Assert.Null(Assert.IsType<DirectoryState.HalfDone>(await pair.InspectAsync()).MustBeCloned);
        await pair.Leader.StopAsync();
        await pair.Leader.StartAsync(LaunchMode.Standby);
        await pair.Leader.PromoteAsync();
        await pair.Leader.CheckpointAsync();
        Assert.IsType<RewindResult.Impossible>(await pair.RewindAsync());
        Assert.NotNull(Assert.IsType<DirectoryState.HalfDone>(await pair.InspectAsync()).MustBeCloned);
    }

    [Fact]
    public async Task Old_damaged_or_stale_mark_does_not_permit_removal()
    {
        await using DivergedPair pair = await DivergedPair.WithStandbyAsync();
        string dataDir = pair.Target.Settings.DataDir;
        long now = DateTimeOffset.UtcNow.ToUnixTimeSeconds();
        // The format of earlier versions.
        await File.WriteAllTextAsync(pair.Mark, $"Rewind\n{now}\nleader\n{dataDir}\n");
        Assert.Null(Assert.IsType<DirectoryState.HalfDone>(await pair.InspectAsync()).MustBeCloned);
        foreach (string mark in new[] { "Rew", $"Clone\n{now - 86400}\nleader\n{dataDir}\n", $"Rewind\n{now - 86400}\nleader\n{dataDir}\n" })
        {
            await File.WriteAllTextAsync(pair.Mark, mark);
            Assert.Contains(pair.Mark, Assert.IsType<DirectoryState.Unreadable>(await pair.InspectAsync()).Reason, StringComparison.Ordinal);
        }
        File.Delete(pair.Mark);

        // The operator replaces a directory that pg_rewind ruined with a copy taken before.
        await Shell.MustAsync("cp", "-r", dataDir, dataDir + ".copy");
        await pair.RewindWithAsync($"'{pair.Target.Settings.Binary("pg_rewind")}' \"$@\"; exit 1");
        Assert.NotNull(Assert.IsType<DirectoryState.HalfDone>(await pair.InspectAsync()).MustBeCloned);
        await Shell.MustAsync("sh", "-c", "rm -r \"$0\"/* && cp -r \"$0\".copy/. \"$0\"", dataDir);
        Assert.IsType<DirectoryState.Unreadable>(await pair.InspectAsync());
        Assert.IsType<CloneResult.Refused>(await pair.Target.Cloner.RunAsync(new(pair.Leader.AsSource(), pair.Target.Controller.VerifyStopped()!)));
        File.Delete(pair.Mark);
        await AssertHasItsRowsAsync(pair);
    }

    /// <summary>Forwards connections to a local port, and breaks each one after the server has sent a number of bytes.</summary>
    private static async Task ForwardAsync(TcpListener listener, int port, int limit)
    {
        while (true) _ = OneAsync(await listener.AcceptTcpClientAsync());

        async Task OneAsync(TcpClient accepted)
        {
            using TcpClient client = accepted, server = new("127.0.0.1", port);
            _ = client.GetStream().CopyToAsync(server.GetStream());
            byte[] buffer = new byte[8192];
            for (int sent = 0, read; sent < limit && (read = await server.GetStream().ReadAsync(buffer)) > 0; sent += read)
                await client.GetStream().WriteAsync(buffer.AsMemory(0, read));
        }
    }
}
