using System.Text.RegularExpressions;
using Patroni.Raft.IntegrationTests.Setup;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Backups;

/// <summary><c>restore</c> and <c>init --from-repo</c> give what they have announced, or fail.</summary>
public sealed class ExactRecoveryTests
{
    private const string Contents = """
        SELECT (SELECT count(*) FROM orders) || ' ' || coalesce(string_agg(datname, ' ' ORDER BY datname), '') FROM pg_database
        WHERE oid >= 16384 AND datconnlimit <> -2 AND (pg_stat_file('base/' || oid, true)).size IS NOT NULL
        """;

    [Fact]
    public Task A_time_before_a_drop_has_the_database_and_exactly_the_earlier_commits() => SetupCluster.RunAsync(async cluster =>
    {
        SetupNode a = cluster["a"];
        string repository = Path.Combine(cluster.Root, "repository");
        await cluster.MustAsync(["init", "main", "--production", .. a.Options]);
        foreach (string sql in new[] { "CREATE DATABASE quiet", "CREATE DATABASE busy", "CREATE TABLE orders (id int)" }) await a.SqlAsync(sql);
        await cluster.SetUpAsync(a, "--repo", repository);

        // The last commit is two segments before the drop.
        await a.SqlAsync("INSERT INTO orders VALUES (1)");
        for (int count = 0; count < 2; count++) await a.SqlAsync("SELECT pg_create_restore_point('filler'), pg_switch_wal()");
        string beforeQuiet = await NowAsync(a), position = (await a.SqlAsync("SELECT pg_current_wal_insert_lsn()::text"))!;
        await a.SqlAsync("DROP DATABASE quiet");

        // Other sessions commit up to the target, and again while the drop waits for its checkpoint.
        await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => a.SqlAsync("INSERT INTO orders VALUES (2)")));
        string beforeBusy = await NowAsync(a);
        int checkpointer = int.Parse((await a.SqlAsync("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'"))!);
        ProcessControl.Signal(checkpointer, ProcessControl.SigStop);
        Task drop = a.SqlAsync("DROP DATABASE busy");
        await Wait.UntilAsync("the drop", async () => await a.SqlAsync("SELECT datconnlimit FROM pg_database WHERE datname = 'busy'") == "-2");
        await Task.WhenAll(Enumerable.Range(0, 4).Select(_ => a.SqlAsync("INSERT INTO orders VALUES (3)")));
        string during = await NowAsync(a);
        ProcessControl.Signal(checkpointer, ProcessControl.SigCont);
        await drop;
        string after = await NowAsync(a);
        await a.ArchiveRowAsync();

        Assert.Equal("1 busy quiet", (await RestoreAsync(cluster, a, Contents, "--to", beforeQuiet)).Answer);
        Assert.Equal("1 busy quiet", (await RestoreAsync(cluster, a, Contents, "--to-lsn", position)).Answer);
        Assert.Equal("9 busy", (await RestoreAsync(cluster, a, Contents, "--to", beforeBusy)).Answer);
        Assert.Equal(("13", ""), await RestoreAsync(cluster, a, Contents, "--to", after));
        (string answer, string warnings) = await RestoreAsync(cluster, a, Contents, "--to", during);
        Assert.Equal(("13", true), (answer, warnings.Contains("the database busy cannot be used")));
        await cluster.RefusedAsync("it is empty", "restore", "-c", a.File, "--to", "", "--force");
        await cluster.MustAsync("restore", "-c", a.File, "--cancel");

        await TablespaceInterruptsTheWindowAsync(cluster, a);
        await a.CrashAsync();
        Directory.Delete(Path.Combine(cluster.Root, "space"), recursive: true);
        foreach ((string option, string target, string expected) in new[] { ("--to", beforeBusy, "9 busy"), ("--to-lsn", position, "1 busy quiet") })
        {
            SetupNode copy = cluster[$"copy{option}"];
            await cluster.MustAsync(["init", "main", "--from-repo", repository, option, target, .. copy.Options]);
            Assert.Equal(expected, await copy.SqlAsync(Contents));
            await copy.CrashAsync();
        }
        Assert.Empty(Directory.GetDirectories(cluster.Root, "*.failed-*"));
    });

    [Fact]
    public Task A_time_just_before_a_failover_during_a_bulk_load_is_restored() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode a, SetupNode b) = (cluster["a"], cluster["b"]);
        string repository = Path.Combine(cluster.Root, "repository");
        string token = SetupCluster.TokenIn(await cluster.MustAsync(["init", "main", "--production", .. a.Options]));
        await cluster.MustAsync(["join", token, .. b.Options]);
        await cluster.MustAsync(["join", token, "--witness", .. cluster["w"].WitnessOptions]);
        await cluster.SetUpAsync(a, "--repo", repository);
        await a.ArchiveRowAsync();
        await a.SqlAsync("INSERT INTO orders VALUES (2)");
        await b.IsQuorumStandbyAsync();

        // The primary archives WAL without a commit, which the standby never receives.
        ProcessControl.Signal(int.Parse((await a.SqlAsync("SELECT pid FROM pg_stat_replication"))!), ProcessControl.SigStop);
        string time = await NowAsync(a), segment = (await a.SqlAsync("SELECT pg_walfile_name(pg_switch_wal()) FROM pg_create_restore_point('load')"))!;
        await Wait.UntilAsync($"{segment} in the archive", () => Directory.GetFiles(repository, segment + "-*.lz4", SearchOption.AllDirectories).Length > 0);
        await a.CrashAsync();
        await Wait.UntilAsync("the promotion", async () => (await b.GetAsync("/primary")).Status == 200);
        await b.ArchiveRowAsync();

        Assert.Equal("2", (await RestoreAsync(cluster, b, "SELECT count(*) FROM orders", "--to", time)).Answer);
        await cluster.MustAsync("restore", "-c", b.File, "--cancel");
    });

    [Fact]
    public Task An_accepted_loss_does_not_cover_WAL_that_cannot_be_read() => SetupCluster.RunAsync(async cluster =>
    {
        SetupNode a = cluster["a"];
        string repository = Path.Combine(cluster.Root, "repository"), hidden = Path.Combine(cluster.Root, "hidden");
        await cluster.MustAsync(["init", "main", "--production", .. a.Options]);
        await cluster.SetUpAsync(a, "--repo", repository);
        List<string> files = [];
        for (int count = 0; count < 5; count++) files.Add(BackupSteps.Stored(repository, await a.ArchiveRowAsync()));
        await a.CrashAsync();
        string[] Rebuild(string node) => ["init", "main", "--from-repo", repository, "--accept-data-loss", .. cluster[node].Options];
        string early = Path.GetFileName(files[1])[..24];

        await Shell.MustAsync("chmod", "0", files[1]);
        await cluster.RefusedAsync(early, Rebuild("new"));
        File.Move(files[3], hidden);
        await cluster.RefusedAsync(early, Rebuild("new"));
        await Shell.MustAsync("chmod", "600", files[1]);
        await cluster.MustAsync(Rebuild("new"));
        Assert.Equal("3", await cluster["new"].SqlAsync("SELECT count(*) FROM orders"));
        await cluster["new"].CrashAsync();

        // Damage is accepted only if no smaller loss was announced.
        await Shell.MustAsync("truncate", "--size=100", files[1]);
        await cluster.RefusedAsync(early, Rebuild("other"));
        File.Move(hidden, files[3]);
        Assert.Contains("lacks all later commits", (await cluster.MustAsync(Rebuild("other"))).Error);
        Assert.Equal("1", await cluster["other"].SqlAsync("SELECT count(*) FROM orders"));
    });

    private static async Task TablespaceInterruptsTheWindowAsync(SetupCluster cluster, SetupNode node)
    {
        await node.SqlAsync($"CREATE TABLESPACE space LOCATION '{Directory.CreateDirectory(Path.Combine(cluster.Root, "space")).FullName}'");
        (long createdMs, string later) = (RowHistory.NowMs, await NowAsync(node));
        await node.ArchiveRowAsync();
        await cluster.RefusedAsync("backup now", "restore", "-c", node.File, "--latest", "--check");
        Assert.InRange((long)Assert.Single((await cluster.ListAsync(node))["window"]!.AsArray())!["end_unix_ms"]!, 0, createdMs);

        await cluster.WarningsAsync(node);
        await node.SucceedsAsync("diff", "schedule");
        Assert.Equal(2, (await cluster.ListAsync(node))["window"]!.AsArray().Count);
        await cluster.RefusedAsync("was created after the backup", "restore", "-c", node.File, "--to", later, "--check");
        Assert.Equal("1", (await RestoreAsync(cluster, node, "SELECT count(*) FROM pg_tablespace WHERE spcname = 'space'", "--latest")).Answer);
        await cluster.MustAsync("restore", "-c", node.File, "--cancel");
    }

    private static async Task<string> NowAsync(SetupNode node) => (await node.SqlAsync("SELECT clock_timestamp()::text"))!;

    /// <summary>Restores a copy, and returns the answer to a query in it and the command's warnings.</summary>
    private static async Task<(string Answer, string Warnings)> RestoreAsync(SetupCluster cluster, SetupNode node, string query, params string[] target)
    {
        Printed printed = await cluster.MustAsync(["restore", "-c", node.File, "--force", .. target]);
        string[] psql = Regex.Match(printed.Output, "psql (-h .*)").Groups[1].Value.Split(' ');
        return ((await Shell.MustAsync(Path.Combine(Product.PostgresBinaries, "psql"), [.. psql, "-XAtc", query])).Trim(), printed.Error);
    }
}
