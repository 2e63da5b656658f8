using System.Globalization;
using Patroni.Raft.IntegrationTests.Cluster;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;
using Site = Patroni.Raft.IntegrationTests.CommandLine.BackupTests.Site;

namespace Patroni.Raft.IntegrationTests.CommandLine;

/// <summary><c>restore</c> delivers the point that it names or fails, with the recipes of <c>docs/backup.md</c>.</summary>
public sealed class RestoreTargetTests(RestoreTargetTests.Sites sites) : IClassFixture<RestoreTargetTests.Sites>
{
    private const string PgBackRest = "pgBackRest", Barman = "Barman";

    [Fact]
    public Task A_gap_in_the_archive_fails_the_restore_and_is_named() => sites.RunAsync(PgBackRest, async (site, primary) =>
    {
        await site.MustAsync(primary, "patroni-raft restore --latest --force");
        Assert.Contains("first deletes the copy", await site.MustAsync(primary, "! echo n | patroni-raft restore --latest"), StringComparison.Ordinal);
        Assert.True(Directory.Exists(primary.DataDirectory + ".restored"));
        string segment = await ArchiveAsync(primary, "in the gap"), time = await MarkAsync(primary, "after the gap");
        string stored = Directory.GetFiles(Path.Combine(site.Etc, "..", "repository"), segment + "-*", SearchOption.AllDirectories).Single();
        string hidden = Path.Combine(site.Etc, "..", "hidden-segment");
        File.Move(stored, hidden);
        try
        {
            foreach ((string target, string effect) in new[] { ("--latest", "was deleted"), ($"--to '{time}'", "Nothing has changed") })
                Assert.Matches($"(?s){segment}.*{effect}", await site.MustAsync(primary, $"! patroni-raft restore {target} --force"));
            Assert.False(Directory.Exists(primary.DataDirectory + ".restored"));
        }
        finally
        {
            File.Move(hidden, stored);
        }
    });

    [Fact]
    public Task Dropped_SSH_connections_fail_a_restore_of_the_latest_data() => sites.RunAsync(Barman, async (site, primary) =>
    {
        string segment = await ArchiveAsync(primary, "not fetched");
        string ssh = Path.Combine(site.Etc, "..", "ssh"), mended = ssh + ".mended", script = await File.ReadAllTextAsync(ssh);
        // From version 15 on, PostgreSQL repeats a request that failed while it was reading ahead, so one dropped connection is not always enough.
        string drop = $"case \"$*\" in *get-wal*{segment}*) [ -e '{mended}' ] || exit 255 ;; esac";
        // Replaced by a rename, because the archiver may be running the script.
        await File.WriteAllTextAsync(ssh + ".new", script.Replace("#!/bin/sh\n", $"#!/bin/sh\n{drop}\n", StringComparison.Ordinal));
        File.SetUnixFileMode(ssh + ".new", File.GetUnixFileMode(ssh));
        File.Move(ssh + ".new", ssh, overwrite: true);

        try
        {
            string told = await site.MustAsync(primary, "! patroni-raft restore --latest --force");
            Assert.Contains($"{segment} with exit status 2", told, StringComparison.Ordinal);
        }
        finally
        {
            await File.WriteAllTextAsync(mended, "");
        }
    });

    [Theory]
    [InlineData(PgBackRest, "pgbackrest --stanza=main backup")]
    [InlineData(Barman, "barman backup --immediate-checkpoint --wait main")]
    public Task A_restore_point_before_the_newest_backup_is_found(string tool, string backup) => sites.RunAsync(tool, async (site, primary) =>
    {
        await MarkAsync(primary, "before the point");
        await primary.SqlAsync("SELECT pg_create_restore_point('before release')::text");
        await MarkAsync(primary, "after the point");
        await site.MustAsync(primary, backup);
        Assert.Equal("before the point", await RestoreAsync(site, primary, "--to-name 'before release'"));
    });

    [Fact]
    public Task A_time_that_an_accepted_restore_discarded_is_restored_from_its_own_timeline() => sites.RunAsync(PgBackRest, async (site, primary) =>
    {
        string early = await MarkAsync(primary, "early"), late = await MarkAsync(primary, "late");
        // The newest backup is not an ancestor of either restored timeline.
        await site.MustAsync(primary, "pgbackrest --stanza=main backup");
        Assert.Equal("early", await RestoreAsync(site, primary, $"--to '{early}'"));
        await AcceptAsync("early");
        await MarkAsync(primary, "on the second timeline");

        Assert.Equal("late", await RestoreAsync(site, primary, $"--to '{late}'"));
        await AcceptAsync("late");
        await MarkAsync(primary, "on the third timeline");
        Assert.Equal("on the third timeline", await RestoreAsync(site, primary, "--latest"));

        async Task AcceptAsync(string expected)
        {
            await site.MustAsync(primary, "patroni-raft restore --accept --force");
            await site.Cluster.WholeAsync();
            foreach (TestNode node in site.Cluster.Nodes)
                await Wait.UntilAsync($"'{expected}' on {node.Name}", async () => (string?)await node.TrySqlAsync("TABLE mark") == expected);
        }
    });

    /// <summary>No commit follows that time on its own timeline, so recovery has to follow the switchover.</summary>
    [Fact]
    public Task A_time_just_before_a_switchover_is_restored() => sites.RunAsync(PgBackRest, async (site, former) =>
    {
        string time = await MarkAsync(former, "before the switchover");
        (_, TestNode primary) = await site.Cluster.SwitchOverAsync();
        await site.Cluster.WholeAsync();
        await primary.SqlAsync("UPDATE mark SET value = 'after the switchover'");
        Assert.Equal("before the switchover", await RestoreAsync(site, primary, $"--to '{time}'"));
    });

    /// <summary>Commits a value and returns a time after that commit. The time is in a later second, because pgBackRest compares whole seconds.</summary>
    private static async Task<string> MarkAsync(TestNode primary, string value)
    {
        long begun = DateTimeOffset.UtcNow.ToUnixTimeSeconds();
        await primary.SqlAsync($"UPDATE mark SET value = '{value}'");
        await Wait.UntilAsync("the next second", () => DateTimeOffset.UtcNow.ToUnixTimeSeconds() > begun);
        var time = (DateTime)(await primary.SqlAsync("SELECT clock_timestamp()"))!;
        return time.ToUniversalTime().ToString("yyyy-MM-dd HH:mm:ss.ffffff+00", CultureInfo.InvariantCulture);
    }

    /// <summary>Commits a value and returns the name of its segment once that is archived.</summary>
    private static async Task<string> ArchiveAsync(TestNode primary, string value)
    {
        await primary.SqlAsync($"UPDATE mark SET value = '{value}'");
        var segment = (string)(await primary.SqlAsync("SELECT pg_walfile_name(pg_switch_wal())"))!;
        await Wait.UntilAsync($"{segment} to be archived",
            async () => await primary.SqlAsync($"SELECT last_archived_wal >= '{segment}' FROM pg_stat_archiver") is true);
        return segment;
    }

    private static async Task<string> RestoreAsync(Site site, TestNode primary, string target)
    {
        string told = await site.MustAsync(primary, $"patroni-raft restore {target} --force");
        return (await site.MustAsync(primary, BackupTests.Psql(told) + " -Atc 'TABLE mark'")).Trim();
    }

    /// <summary>One cluster with a first backup for each tool.</summary>
    public sealed class Sites : IAsyncLifetime
    {
        private readonly Dictionary<string, Site> byTool = [];

        public Task InitializeAsync() => Task.CompletedTask;

        public async Task DisposeAsync()
        {
            foreach (Site site in byTool.Values) await site.DisposeAsync();
        }

        internal async Task RunAsync(string tool, Func<Site, TestNode, Task> scenario)
        {
            bool isNew = !byTool.ContainsKey(tool);
            Site site = isNew ? byTool[tool] = new() : byTool[tool];
            await site.Cluster.RunAsync(async () =>
            {
                await site.Cluster.FormAsync();
                TestNode primary = await site.Cluster.PrimaryAsync();
                if (isNew)
                {
                    await primary.SqlAsync("CREATE TABLE mark AS SELECT 'first' AS value");
                    await site.FollowAsync(tool == Barman ? "## Set up Barman" : $"## {tool}", primary);
                }
                await scenario(site, primary);
                await site.MustAsync(primary, "patroni-raft restore --cancel || true");
            });
        }
    }
}
