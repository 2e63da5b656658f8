using Npgsql;
using Patroni.Raft.IntegrationTests.Backups;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Setup;

/// <summary>The recommended cluster on the versions that new users install: PostgreSQL 18, and pgBackRest 2.60 or later.</summary>
public sealed class CurrentVersionTests
{
    [Fact]
    public Task No_commit_is_lost_in_a_switchover_a_failover_a_rewind_and_a_restore() => SetupCluster.RunAsync(async cluster =>
    {
        await cluster.UseCurrentProgramsAsync();
        (SetupNode a, SetupNode b, SetupNode c) = (cluster["a"], cluster["b"], cluster["c"]);
        SetupNode[] nodes = [a, b, c];
        string repository = Path.Combine(cluster.Root, "repository");
        await cluster.MustAsync(["init", "main", "--production", .. a.Options]);
        await cluster.SetUpAsync(a, "--repo", repository);
        foreach (SetupNode node in nodes[1..]) await cluster.MustAsync(["join", await cluster.TokenAsync(a), .. node.Options]);
        foreach (SetupNode node in nodes[1..]) await node.IsQuorumStandbyAsync();
        Assert.StartsWith("18", await b.SqlAsync("SHOW server_version_num"));
        await a.SqlAsync("CREATE TABLE written (id bigint PRIMARY KEY, at timestamptz DEFAULT clock_timestamp())");
        await using var writer = new Writer([ConnectionStringOf(nodes)], TimeSpan.FromMilliseconds(20));
        await writer.MoreAsync(5);

        await cluster.MustAsync("switchover", "-c", a.File, "--candidate", b.Name, "--force");
        Assert.Equal(200, (await b.GetAsync("/primary")).Status);
        foreach (SetupNode node in new[] { a, c }) await node.IsQuorumStandbyAsync();
        await writer.MoreAsync(5);

        await b.CrashAsync();
        SetupNode primary = await Wait.ForAsync("another primary", async () =>
            (await a.GetAsync("/primary")).Status == 200 ? a : (await c.GetAsync("/primary")).Status == 200 ? c : null);
        await writer.MoreAsync(5);
        // Crash recovery ends with a checkpoint, which the new primary lacks.
        await Shell.MustAsync("sh", "-c", """ "$0/postgres" --single -D "$1" postgres </dev/null""", b.PostgresBinaries, b.Data);
        b.Start();
        await b.IsQuorumStandbyAsync();
        Assert.Contains("Rewound ", await File.ReadAllTextAsync(b.File + ".log"));
        await writer.StopAsync();
        foreach (SetupNode node in nodes) await HasAllRowsAsync(node, writer);

        // The only backup is older than both changes of the primary.
        await primary.ArchiveRowAsync();
        foreach (SetupNode node in nodes) await node.CrashAsync();
        await cluster.MustAsync(["init", "main", "--from-repo", repository, .. cluster["rebuilt"].Options]);
        await HasAllRowsAsync(cluster["rebuilt"], writer);
    });

    private static string ConnectionStringOf(SetupNode[] nodes) => new NpgsqlConnectionStringBuilder
    {
        Host = string.Join(',', nodes.Select(static node => $"127.0.0.1:{node.Port}")),
        Username = nodes[0].Configuration.Postgresql!.Superuser.Username,
        Password = nodes[0].Configuration.Postgresql!.Superuser.Password,
        Database = "postgres",
        TargetSessionAttributes = "read-write",
        HostRecheckSeconds = 0,
        Pooling = false,
        // A cancelled insert would succeed although no standby has it.
        CommandTimeout = 300,
        CancellationTimeout = -1,
    }.ConnectionString;

    private static Task HasAllRowsAsync(SetupNode node, Writer writer) => Wait.UntilAsync($"all rows on {node.Name}", async () =>
        await node.SqlAsync($"SELECT count(*) FROM written WHERE id IN ({string.Join(',', writer.AcknowledgedRows)})")
            == $"{writer.AcknowledgedRows.Count}");
}
