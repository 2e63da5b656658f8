using Patroni.Raft.IntegrationTests.Backups;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Setup;

/// <summary>The procedures of docs/membership.md in which the addresses in <c>raft.join</c> are of no use.</summary>
public sealed class MovedClusterTests
{
    [Fact]
    public Task Cluster_moves_to_other_addresses_and_later_loses_its_first_node_and_its_quorum() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode a, SetupNode b, SetupNode c) = (cluster["a"], cluster["b"], cluster["c"]);
        await cluster.MustAsync(["init", "main", "--production", .. a.Options]);
        await cluster.SetAsync(a, "ttl=15", "postgresql.parameters.work_mem=7MB");
        await cluster.SetUpAsync(a, "--repo", Path.Combine(cluster.Root, "repository"));
        foreach (SetupNode node in new[] { b, c }) await cluster.MustAsync(["join", await cluster.TokenAsync(a), .. node.Options]);
        await a.SqlAsync("CREATE TABLE t AS SELECT 7 AS id");

        await MoveAsync(cluster, a, [b, c]);
        await RejoinAfterLostQuorumAsync(cluster, lost: a, emptied: b, survivor: c);
    });

    private static async Task MoveAsync(SetupCluster cluster, SetupNode primary, SetupNode[] replicas)
    {
        SetupNode[] nodes = [primary, .. replicas];
        string authority = (await TlsClients.SaveRootsAsync(cluster, primary)).Output;
        string[] backups = BackupSteps.FullBackups(Path.Combine(cluster.Root, "repository"));
        await cluster.MustAsync("stop-cluster", "-c", primary.File, "--force");
        foreach (SetupNode node in nodes) await node.StopAsync();
        // A clone or a rewind would remove this file.
        foreach (SetupNode node in nodes) File.WriteAllText(Path.Combine(node.Data, "kept-" + node.Name), "");
        foreach (SetupNode node in nodes) node.MoveTo("127.0.0.77");

        await cluster.RefusedAsync("--new-address", "run", primary.File);
        await cluster.RefusedAsync("--new-address", "raft", "force-new-cluster", primary.File, "--force");
        await cluster.MustAsync("raft", "force-new-cluster", "--new-address", primary.File, "--force");
        primary.Start();
        await Wait.UntilAsync("the moved agent", async () => (await primary.GetAsync("/patroni")).Json is not null);
        await cluster.MustAsync("start-cluster", "-c", primary.File);
        await RefuseRivalAsync(cluster, primary, replicas[1]);
        foreach (SetupNode node in replicas) await cluster.MustAsync("join", "--replace", await cluster.TokenAsync(primary), "--file", node.File);

        await primary.SqlAsync("INSERT INTO t VALUES (8)");
        foreach (SetupNode node in replicas) await node.IsQuorumStandbyAsync();
        foreach (SetupNode node in nodes)
        {
            Assert.True(File.Exists(Path.Combine(node.Data, "kept-" + node.Name)));
            Assert.Equal(authority, (await cluster.MustAsync("tls", "show", "-c", node.File)).Output);
            await Wait.UntilAsync($"the rows on {node.Name}", async () => await node.SqlAsync("SELECT sum(id) FROM t") == "15");
            Assert.Equal("7MB", await node.SqlAsync("SHOW work_mem", $"{Superuser(node)};SSL Mode=VerifyFull;Root Certificate={TlsClients.RootsOf(node)}"));
        }
        Assert.DoesNotContain("127.0.0.1:", (await cluster.MustAsync("list", "-c", primary.File)).Output);

        await cluster.MustAsync("switchover", "--candidate", replicas[0].Name, "--force", "-c", primary.File);
        await replicas[0].ArchiveRowAsync();
        await cluster.BackupAsync(primary, "now");
        Assert.Equal(backups, BackupSteps.FullBackups(Path.Combine(cluster.Root, "repository")));
        await replicas[1].IsQuorumStandbyAsync();
    }

    /// <summary>The operator has followed the advice on a second machine too.</summary>
    private static async Task RefuseRivalAsync(SetupCluster cluster, SetupNode primary, SetupNode rival)
    {
        await cluster.MustAsync("raft", "force-new-cluster", "--new-address", rival.File, "--force");
        rival.Start();
        await Wait.UntilAsync("the rival's agent", async () => (await rival.GetAsync("/patroni")).Json?["raft"]?["role"]?.ToString() == "leader");
        await cluster.RefusedAsync("another Raft group", "join", "--replace", await cluster.TokenAsync(primary), "--file", rival.File);
        await rival.StopAsync();
    }

    private static async Task RejoinAfterLostQuorumAsync(SetupCluster cluster, SetupNode lost, SetupNode emptied, SetupNode survivor)
    {
        string tokenFile = Path.Combine(cluster.Root, "token");
        string[] join = ["join", "--token-file", tokenFile, "--file", emptied.File];
        await cluster.TokenAsync(lost, "--token-file", tokenFile);
        foreach (SetupNode node in new[] { survivor, lost, emptied }) await node.CrashAsync();
        await cluster.MustAsync("raft", "force-new-cluster", survivor.File, "--force");
        survivor.Start();
        await Wait.UntilAsync("the survivor to lead", async () => (await survivor.GetAsync("/primary")).Status == 200);
        string token = await cluster.TokenAsync(survivor);
        await cluster.MustAsync(["join", token, .. cluster["d"].Options]);

        foreach (string directory in new[] { emptied.RaftDirectory, emptied.Data, lost.RaftDirectory, lost.Data })
            Directory.Delete(directory, recursive: true);
        // The old token names only the dead first node.
        Assert.Contains("use a new token", (await cluster.MustAsync([.. join, "--no-start"])).Error);
        await cluster.TokenAsync(survivor, "--token-file", tokenFile);
        await cluster.MustAsync(join);
        Assert.Equal("15", await emptied.SqlAsync("SELECT sum(id) FROM t"));
        // A container repeats the command at every start, whatever has become of the token.
        await File.WriteAllTextAsync(tokenFile, "no token");
        Assert.Contains("already set up", (await cluster.MustAsync(join)).Output);

        // An enabled service starts by itself, and creates an empty Raft log.
        lost.Start();
        await Wait.UntilAsync("the emptied node to wait", async () => (await lost.GetAsync("/patroni")).Body.Contains("waiting to be added"));
        await cluster.MustAsync("join", token, "--file", lost.File);
        Assert.Equal("15", await lost.SqlAsync("SELECT sum(id) FROM t"));
    }

    private static string Superuser(SetupNode node) => $"Username=postgres;Password={node.Configuration.Postgresql!.Superuser.Password}";
}
