using Xunit;

namespace Patroni.Raft.IntegrationTests.Setup;

/// <summary>The manual's procedures for a shutdown and for a lost quorum, one after the other on a cluster from <c>init --production</c>.</summary>
public sealed class ProductionProcedureTests
{
    [Fact]
    public Task Cluster_survives_a_shutdown_a_reclone_and_a_lost_quorum() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode first, SetupNode second, SetupNode third) = (cluster["n1"], cluster["n2"], cluster["n3"]);
        string token = SetupCluster.TokenIn(await cluster.MustAsync(["init", "main", "--production", .. first.Options]));
        // A third of the lease is left for the shutdown without a quorum, which must be enough on a busy machine.
        await cluster.MustAsync("edit-config", "-c", first.File, "--force", "--set", "ttl=21", "--set", "retry_timeout=3", "-p", "logging_collector=on");
        await Task.WhenAll(cluster.MustAsync(["join", token, .. second.Options]), cluster.MustAsync(["join", token, .. third.Options]));
        await first.SqlAsync("CREATE UNLOGGED TABLE cache AS SELECT generate_series(1, 1000) AS id; CREATE TABLE t AS SELECT 7 AS id");

        await StopWithOneCommandAsync(cluster, first, [second, third]);
        await StopByHandAsync(first, [second, third]);
        await RecloneAsync(cluster, second);
        await RecoverQuorumAsync(cluster, survivor: second, emptied: first, lost: third);
    });

    private static async Task StopWithOneCommandAsync(SetupCluster cluster, SetupNode primary, SetupNode[] replicas)
    {
        Printed stopped = await cluster.MustAsync("stop-cluster", "-c", primary.File, "--force");
        Assert.DoesNotContain("Warning", stopped.Error);
        foreach (SetupNode replica in replicas) Assert.Equal("shut down in recovery", await ControlAsync(replica, "Database cluster state"));
        Assert.Contains("start-cluster", (await cluster.MustAsync("list", "-c", primary.File)).Output);

        // The worst order: the primary's agent leaves first, and returns last.
        await primary.StopAsync();
        await Task.WhenAll(replicas.Select(static replica => replica.StopAsync()));
        foreach (SetupNode node in replicas.Append(primary))
        {
            node.Start();
            await Wait.UntilAsync($"the agent of {node.Name}", async () => (await node.GetAsync("/patroni")).Json is not null);
        }
        await Wait.UntilAsync("a quorum", async () => (await cluster.TryAsync("raft", "status", "-c", primary.File)).ExitCode == 0);
        Assert.Empty(ProcessControl.WorkingIn(primary.Data));

        await cluster.MustAsync("start-cluster", "-c", primary.File);
        await RequireSamePrimaryAsync(primary, replicas);
    }

    private static async Task StopByHandAsync(SetupNode primary, SetupNode[] replicas)
    {
        foreach (SetupNode replica in replicas) await replica.StopAsync();
        await Wait.UntilAsync("the primary to refuse a read-only start",
            async () => (await primary.GetAsync("/patroni")).Body.Contains("unlogged tables", StringComparison.Ordinal));
        Assert.Equal("shut down", await ControlAsync(primary, "Database cluster state"));
        await primary.StopAsync();

        foreach (SetupNode node in replicas.Prepend(primary)) node.Start();
        await RequireSamePrimaryAsync(primary, replicas);
    }

    private static async Task RecloneAsync(SetupCluster cluster, SetupNode replica)
    {
        await replica.SqlAsync("DO $$ BEGIN RAISE LOG 'the incident'; END $$");
        await cluster.MustAsync("reinit", "-c", replica.File, "main", replica.Name, "--force", "--wait");
        await Wait.UntilAsync("the clone to stream", replica.StreamsAsync);

        string saved = Path.Combine(replica.Configuration.Postgresql!.StateDirectory, "saved-logs");
        Assert.Contains("the incident", string.Concat(Directory.GetFiles(saved, "*", SearchOption.AllDirectories).Select(File.ReadAllText)));
    }

    private static async Task RecoverQuorumAsync(SetupCluster cluster, SetupNode survivor, SetupNode emptied, SetupNode lost)
    {
        foreach (SetupNode node in new[] { emptied, lost, survivor }) await node.CrashAsync();
        await cluster.MustAsync("raft", "force-new-cluster", survivor.File, "--force");
        survivor.Start();
        await Wait.UntilAsync("the survivor to lead", async () => (await survivor.GetAsync("/primary")).Status == 200);

        string token = await cluster.TokenAsync(survivor);
        Assert.Contains($"raft remove {lost.Name}", (await cluster.MustAsync(["join", token, .. cluster["n4"].Options])).Error);
        Directory.Delete(emptied.RaftDirectory, recursive: true);
        Directory.Delete(emptied.Data, recursive: true);
        // The command of a container, which becomes the agent.
        string tokenFile = Path.Combine(cluster.Root, "token");
        await File.WriteAllTextAsync(tokenFile, token);
        Product.StartLogged(cluster.Root, emptied.File + ".log", "join", "--foreground", "--token-file", tokenFile, "--file", emptied.File).Dispose();
        await Wait.UntilAsync("the emptied member to stream", emptied.StreamsAsync);
        await cluster.MustAsync("raft", "remove", lost.Name, "-c", survivor.File, "--force");

        foreach (SetupNode node in new[] { emptied, cluster["n4"] }) Assert.Equal("7", await node.SqlAsync("SELECT id FROM t"));
        await survivor.SqlAsync("INSERT INTO t VALUES (8)");
        await Wait.UntilAsync("doctor to pass with three voters", async () =>
            await cluster.TryAsync("doctor", "-c", emptied.File) is { ExitCode: 0 } doctor && doctor.Output.Contains("3 voters", StringComparison.Ordinal));
    }

    private static async Task RequireSamePrimaryAsync(SetupNode primary, SetupNode[] replicas)
    {
        foreach (SetupNode replica in replicas) await Wait.UntilAsync($"{replica.Name} to stream", replica.StreamsAsync);
        Assert.Equal("1000", await primary.SqlAsync("SELECT count(*) FROM cache"));
        Assert.Equal("1", await ControlAsync(primary, "Latest checkpoint's TimeLineID"));
    }

    private static async Task<string> ControlAsync(SetupNode node, string field) =>
        (await Shell.MustAsync($"{Product.PostgresBinaries}/pg_controldata", node.Data)).Split('\n')
            .Single(line => line.StartsWith(field + ":", StringComparison.Ordinal))[(field.Length + 1)..].Trim();
}
