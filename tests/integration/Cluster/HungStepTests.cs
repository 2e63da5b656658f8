using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>Writes resume although a hook or a stop hangs. The limits on their total time outlast the test.</summary>
public sealed class HungStepTests
{
    private const string Dynamic = """
        { "ttl": 10, "loop_wait": 1, "retry_timeout": 3, "primary_stall_timeout": 10, "primary_start_timeout": 3600,
          "postgresql": { "use_pg_rewind": true, "pg_ctl_timeout": 3600, "parameters": { "shared_buffers": "16MB" } } }
        """;

    [Fact]
    public async Task Writes_resume_while_hooks_or_a_stop_hang()
    {
        await using var cluster = new TestCluster(new() { DataNodes = 2, Witness = true, Dynamic = Dynamic });
        foreach (TestNode node in cluster.DataNodes)
            foreach (string hook in new[] { "before_stop", "pre_promote" })
                cluster.Document["nodes"]![node.Name]!["postgresql"]![hook] = $"sh -c 'test ! -e $0 || . $0' {Script(node, hook)}";
        cluster.WriteFile();
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            TestNode primary = await cluster.PrimaryAsync(), candidate = await cluster.ReplicaAsync();
            await primary.SqlAsync("CREATE TABLE kept ()");

            // The checkpointer hangs only after the stop has begun, and refused clients keep the postmaster busy.
            int checkpointer = await primary.SqlAsync<int>("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'");
            await File.WriteAllTextAsync(Script(primary, "before_stop"), $"rm $0; kill -STOP {checkpointer}");
            await SwitchAsync(cluster, primary, candidate);
            await cluster.WholeAsync();

            (primary, candidate) = (await cluster.PrimaryAsync(), await cluster.ReplicaAsync());
            await File.WriteAllTextAsync(Script(primary, "before_stop"), "rm $0; sleep 600");
            await File.WriteAllTextAsync(Script(candidate, "pre_promote"), "sleep 600");
            await SwitchAsync(cluster, primary, candidate);
            File.Delete(Script(candidate, "pre_promote"));
        });
    }

    private static string Script(TestNode node, string hook) => Path.Combine(node.Directory, hook);

    private static async Task SwitchAsync(TestCluster cluster, TestNode primary, TestNode candidate)
    {
        const string Start = "pg_postmaster_start_time()::text";
        string before = await primary.SqlAsync<string>($"SELECT {Start}");
        Task<ApiAnswer> asked = primary.AskForSwitchoverAsync(candidate, Wait.Seconds);
        await Wait.UntilAsync("the standstill to be reported", async () =>
            (await primary.GetAsync("/patroni")).Body.Contains("command.stalled", StringComparison.Ordinal));
        await Wait.UntilAsync("a commit on another postmaster", async () =>
            (await Task.WhenAll(cluster.DataNodes.Select(static node => node.TrySqlAsync($"INSERT INTO kept DEFAULT VALUES RETURNING {Start}"))))
                .Any(start => start is string now && now != before));
        await asked;
    }
}
