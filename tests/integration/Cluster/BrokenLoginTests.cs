using System.Text.RegularExpressions;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>Files of running servers disappear. The open connections go on working, so only a rehearsal can notice.</summary>
public sealed class BrokenLoginTests
{
    [Fact]
    public Task Deleted_files_are_repaired_or_reported() => TestCluster.RunAsync(ClusterOptions.Calm, async cluster =>
    {
        await cluster.ConfigureAsync("""{"primary_stall_timeout": 10}""");
        TestNode primary = await cluster.PrimaryAsync(), broken = await cluster.ReplicaAsync();
        TestNode other = cluster.DataNodes.Single(node => node != primary && node != broken);
        await primary.SqlAsync("CREATE TABLE kept AS SELECT 1");
        // Before version 15, a login needs no dynamic shared memory.
        if (await primary.SqlAsync<int>("SELECT current_setting('server_version_num')::int") < 150_000) return;

        // The pause keeps the standby broken for as long as the test looks at it.
        await cluster.PauseAsync(true);
        await cluster.CaughtUpAsync();
        await DeleteSharedMemoryAsync(broken);
        string library = Path.Combine(cluster.Root, "removed.so"), passwords = Path.Combine(other.Directory, "pgpass");
        string rules = Path.Combine(other.DataDirectory, "pg_hba.conf");
        string tablespace = Directory.CreateDirectory(Path.Combine(other.DataDirectory, "space")).FullName;
        await primary.SqlAsync($"CREATE TABLESPACE space LOCATION '{tablespace}'");
        File.Delete(passwords);
        File.Delete(rules);
        await Wait.UntilAsync("the missing library", async () =>
        {
            // An agent that still applies the pause takes the library out of the setting.
            await primary.SqlAsync($"ALTER SYSTEM SET shared_preload_libraries = '{library}'");
            return await primary.HasProblemAsync("postgres.start-files");
        });
        await primary.SqlAsync("ALTER SYSTEM RESET ALL");

        await Wait.UntilAsync("the agent's own files", () => File.Exists(passwords) && File.Exists(rules));
        await GatedArchive.ReportsAsync(other, "data.inner-tablespace");
        await GatedArchive.ReportsAsync(broken, "postgres.logins-fail");
        Assert.False(await broken.PassesAsync("/replica"));
        await Wait.UntilAsync("the refusal of the candidate", async () =>
            await cluster.CommandAsync("switchover", "--check", "--candidate", broken.Name) is { ExitCode: 1 } check
            && check.Output.Contains("cannot take over: all new logins", StringComparison.Ordinal));

        await cluster.PauseAsync(false);
        await Wait.UntilAsync("the restarted standby", async () => await broken.TrySqlAsync("SELECT 1") is 1 && await broken.PassesAsync("/replica"));
        Assert.Same(primary, await cluster.PrimaryAsync());

        string life = other.Life;
        Printed reinit = await cluster.CommandAsync("reinit", TestCluster.Scope, other.Name, "--force", "--wait");
        Assert.Contains("is inside the data directory", reinit.ToString(), StringComparison.Ordinal);
        await cluster.WholeAsync();
        Assert.Equal(life, other.Life);
        await primary.SqlAsync("DROP TABLESPACE space");
        await cluster.CaughtUpAsync();

        await Task.WhenAll(cluster.DataNodes.Select(DeleteSharedMemoryAsync));
        foreach (TestNode node in cluster.DataNodes)
            await Wait.UntilAsync($"logins on {node.Name}", async () => await node.TrySqlAsync("SELECT count(*) FROM kept") is 1L, seconds: 240);
        await cluster.WholeAsync();
    });

    /// <summary>Does what systemd's RemoveIPC does, but only to the files that this node's processes have mapped.</summary>
    private static Task DeleteSharedMemoryAsync(TestNode node) => Wait.UntilAsync($"logins on {node.Name} to fail", async () =>
    {
        // The statistics of these catalogs outgrow the main shared memory.
        await node.TrySqlAsync("SELECT count(*) FROM information_schema.columns");
        foreach (int process in node.PostgresProcesses)
        {
            Printed maps = await Shell.RunAsync("cat", [$"/proc/{process}/maps"]);
            foreach (Match file in Regex.Matches(maps.Output, @"/dev/shm/PostgreSQL\.\d+$", RegexOptions.Multiline)) File.Delete(file.Value);
        }
        return await node.TrySqlAsync("SELECT 1") is null;
    });
}
