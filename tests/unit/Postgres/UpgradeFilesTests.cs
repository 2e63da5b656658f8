using System.Security.Cryptography;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Upgrades;
using Patroni.Raft.StateMachine.Observations;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

public sealed class UpgradeFilesTests : IDisposable
{
    private readonly string root = Directory.CreateTempSubdirectory().FullName;

    public void Dispose() => Directory.Delete(root, recursive: true);

    [Theory]
    [InlineData("/var/lib/postgresql/15/main", "/var/lib/postgresql/18/main")]
    [InlineData("/var/lib/pgsql/15/data", "/var/lib/pgsql/18/data")]
    [InlineData("/usr/pgsql-15/bin", "/usr/pgsql-18/bin")]
    [InlineData("/srv/pg15_data", "/srv/pg18_data")]
    [InlineData("/data/node15/150/2015/15.4", "/data/node15/150/2015/15.4")]
    public void A_path_follows_the_version_only_where_it_names_it(string path, string expected) =>
        Assert.Equal(expected, UpgradeLayout.Versioned(path, 15, 18));

    [Theory]
    [InlineData("data_directory = '/pg/15/main'\r\n", "data_directory = '/pg/17/main'\r\n")]
    [InlineData("ssl_key_file = '/pg/15/main/key' # Schl\u00fcssel", "ssl_key_file = '/pg/17/main/key' # Schl\u00fcssel")]
    [InlineData("log_directory = '/pg/15/main-log:/mnt/pg/15/main'", "log_directory = '/pg/15/main-log:/mnt/pg/15/main'")]
    [InlineData("a = 1\n  Old_Snapshot_Threshold=1\nb = 2", "a = 1\n# PostgreSQL 17 does not have this parameter:   Old_Snapshot_Threshold=1\nb = 2")]
    [InlineData("force_parallel_mode on", "debug_parallel_query on")]
    public void A_configuration_file_gets_the_new_paths_and_loses_removed_parameters(string text, string expected) =>
        Assert.Equal(expected, new CarriedFiles(17, ("/pg/15/main", "/pg/17/main")).Translate(text));

    [Fact]
    public void Empty_pages_count_only_before_a_used_page()
    {
        byte[] pages = new byte[5 * 8192];
        // The second page has an LSN, and the third has rows that were loaded without WAL.
        (pages[8192], pages[(2 * 8192) + 12], pages[(3 * 8192) + 12]) = (1, 28, 24);
        File.WriteAllBytes(Path.Combine(root, "16384"), pages);
        Assert.Equal(3 * 8192, UpgradeManifest.UsedLength(Path.Combine(root, "16384")));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(100)]
    public void A_truncated_or_damaged_manifest_is_refused(int bytes)
    {
        File.WriteAllBytes(Path.Combine(root, "manifest"), new byte[bytes]);
        Assert.ThrowsAny<IOException>(() => UpgradeManifest.Verify(Path.Combine(root, "manifest"), 0));
    }

    /// <summary>A reserve keeps its manifest until the finish, and can get a new agent meanwhile.</summary>
    [Fact]
    public void An_uncompressed_manifest_of_feature_level_10_opens()
    {
        UpgradeLayout layout = LayoutOf(Make("data"));
        Make("data.upgrade");
        byte[] body =
        [
            .. BitConverter.GetBytes(7ul), 1, 4, .. "base"u8,
            3, 10, .. "PG_VERSION"u8, .. BitConverter.GetBytes(3L), .. BitConverter.GetBytes(3L), .. "17\n"u8, 0,
        ];
        File.WriteAllBytes(layout.ManifestFile, [.. body, .. SHA256.HashData(body)]);
        UpgradeManifest.Build(layout, 7, CancellationToken.None);
        Assert.True(Directory.Exists(Path.Combine(layout.Staged, "base")));
        Assert.Equal("17\n", File.ReadAllText(Path.Combine(layout.Staged, "PG_VERSION")));
    }

    [Fact]
    public void Every_path_that_the_configuration_may_name_leads_to_the_version_in_effect()
    {
        UpgradeRecord record = UpgradeRecord.None.Moved("/15", "/17").Moved("/17", "/15").Moved("/15", "/18");
        Assert.Equal(["/18", "/18", "/18", "/other"], new[] { "/15/", "/17", "/18", "/other" }.Select(record.Map));
    }

    [Fact]
    public void Without_the_Raft_directory_the_copy_counts_only_for_the_same_data()
    {
        (string raft, string old, string moved) = (Make("raft"), Path.Combine(root, "15"), Path.Combine(root, "17"));
        (UpgradeRecord.None.Moved(old, moved) with { System = 7 }).Write(raft, old);
        Assert.Equal(moved, UpgradeRecord.Read(raft, old).Map(old));
        string[] damaged =
        [
            "{}", "null", """{"paths": null, "steps": [], "old_directories": []}""",
            """{"paths": {}, "steps": null, "old_directories": []}""",
        ];
        foreach (string text in damaged)
        {
            File.WriteAllText(Path.Combine(raft, UpgradeRecord.FileName), text);
            Assert.Throws<InvalidDataException>(() => UpgradeRecord.Read(raft, old));
        }

        Directory.Delete(raft, recursive: true);
        Assert.Equal(old, UpgradeRecord.Read(raft, old).Map(old));
        File.WriteAllBytes(Path.Combine(Make("17/global"), "pg_control"), BitConverter.GetBytes(7ul));
        Assert.Equal(moved, UpgradeRecord.Read(raft, old).Map(old));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void An_interrupted_switch_is_completed_from_any_step(int done)
    {
        (string data, string aside) = (Make("data"), Path.Combine(root, "data.old-15"));
        File.WriteAllText(Path.Combine(data, "PG_VERSION"), "15");
        File.WriteAllText(Path.Combine(Make("data.upgrade/data"), "PG_VERSION"), "17");
        DirectoryStep[] steps = [new(data, aside), new(Path.Combine(aside, "pg_wal"), "/wal.old-15", IsLink: true), new(data + ".upgrade/data", data)];
        foreach (DirectoryStep step in steps[..done])
        {
            if (step.IsLink) File.CreateSymbolicLink(step.From, step.To);
            else Directory.Move(step.From, step.To);
        }

        UpgradeLayout layout = LayoutOf(data);
        VersionSwitch.Complete(new() { Stage = UpgradeStage.Switching, Steps = [.. steps], Next = UpgradeRecord.None }, layout);
        Assert.Equal(["17", "15"], new[] { data, aside }.Select(static directory => File.ReadAllText(Path.Combine(directory, "PG_VERSION"))));
        Assert.Equal([data, aside], Directory.GetDirectories(root).Order(StringComparer.Ordinal));
    }

    [Theory]
    [InlineData("space/PG_15_1", false)]
    [InlineData("space/PG_15_1/5", false)]
    [InlineData("alias/PG_15_1", false)]
    [InlineData("space", false)]
    [InlineData("old", false)]
    [InlineData("data", false)]
    [InlineData("space/PG_17_2", true)]
    [InlineData("data.old-17", true)]
    public void Only_a_directory_outside_the_data_in_use_is_deleted(string directory, bool isDeleted)
    {
        File.WriteAllText(Path.Combine(Make("data"), "PG_VERSION"), "15\n");
        Directory.CreateSymbolicLink(Path.Combine(Make("data/pg_tblspc"), "16384"), Make("space"));
        Directory.CreateSymbolicLink(Path.Combine(root, "alias"), "space");
        Directory.CreateSymbolicLink(Path.Combine(root, "data/pg_wal"), Make("old/wal"));
        string path = Make(directory);

        Assert.Equal((isDeleted, !isDeleted), (LiveData.TryDelete(path, Path.Combine(root, "data")), Directory.Exists(path)));
    }

    [Theory]
    [InlineData("postgresql.conf", "include '../shared.conf'", "15")]
    [InlineData("postgresql.conf", "include = 'ROOT/outer.conf'", "15")]
    [InlineData("postgresql.auto.conf", "archive_command = 'cp %p ../archive/%f'", "15")]
    [InlineData("pg_hba.conf", "host all @../admins all md5", "15")]
    [InlineData("postgresql.conf", "include_dir 'conf.d' # not ../conf.d", "17")]
    [InlineData("postgresql.conf", "ssl_key_file = 'ROOT/15/main/key'", "17")]
    public void The_data_directory_moves_only_if_every_configured_path_can_follow(string file, string line, string version)
    {
        File.WriteAllText(Path.Combine(Make("15/main"), file), line.Replace("ROOT", root));
        File.WriteAllText(Path.Combine(root, "outer.conf"), $"include '{root}/15/main/inner.conf'");
        Assert.Equal($"{root}/{version}/main", LayoutOf($"{root}/15/main").PathsOf(15, 17).Data);
    }

    [Theory]
    [InlineData("data")]
    [InlineData("15/main")]
    public void A_key_of_the_agent_in_the_data_directory_is_refused(string directory)
    {
        string data = Make(directory), key = Path.Combine(data, "api.key");
        File.WriteAllText(key, "");
        var check = new UpgradeCheck(LayoutOf(data), 15, 17) { Prepares = false, Rehearses = false, AgentSettings = [new("restapi.keyfile", key)] };
        Assert.Contains("restapi.keyfile", Assert.Throws<IOException>(check.CheckPaths).Message);
    }

    private static UpgradeLayout LayoutOf(string data) => new(new PostgresSettings
    {
        Name = new("a"),
        Scope = "main",
        DataDir = data,
        StateDirectory = data + ".agent",
        ConnectAddress = new("a", 5432),
        PgPass = "",
        Superuser = new() { Username = "postgres" },
        Replication = new() { Username = "postgres" },
    });

    private string Make(string directory) => Directory.CreateDirectory(Path.Combine(root, directory)).FullName;
}
