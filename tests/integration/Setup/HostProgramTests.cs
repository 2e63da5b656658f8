using System.Text.RegularExpressions;
using Patroni.Raft.IntegrationTests.Api;
using Patroni.Raft.IntegrationTests.Backups;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Setup;

/// <summary>A production cluster with what the distribution's packages bring: extensions, and minor updates.</summary>
public sealed class HostProgramTests
{
    [Fact]
    public Task Recipe_for_pg_cron_and_pgaudit_runs_jobs_and_audits_the_superuser_but_no_polling() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode a, SetupNode b) = (cluster["a"], cluster["b"]);
        await cluster.MustAsync(["join", SetupCluster.TokenIn(await cluster.MustAsync(["init", "main", "--production", .. a.Options])), .. b.Options]);
        await cluster.SetAsync(a, "ttl=30");
        await a.SqlAsync("CREATE DATABASE app");
        string[] recipe = Repository.Read("docs/settings.md").Split("### pg_cron and pgaudit")[1].Split("```")[1]
            .Replace("\\\n", "").Split('\n', StringSplitOptions.TrimEntries);
        foreach (string line in recipe.Where(static line => line.StartsWith("patroni-raft ", StringComparison.Ordinal)))
            await cluster.MustAsync([.. line.Split(' ', StringSplitOptions.RemoveEmptyEntries)[1..], "-c", a.File]);

        SetupNode primary = (await a.GetAsync("/primary")).Status == 200 ? a : b, standby = primary == a ? b : a;
        await InAppAsync(primary, "CREATE EXTENSION pg_cron; CREATE EXTENSION pgaudit; CREATE ROLE app LOGIN");
        await InAppAsync(primary, "CREATE TABLE runs (port text); GRANT INSERT ON runs TO app");
        await InAppAsync(primary, "SELECT cron.schedule_in_database('job', '* * * * *', $$INSERT INTO runs VALUES (current_setting('port'))$$, 'app', 'app')");
        await cluster.MustAsync("switchover", "--candidate", standby.Name, "--force", "-c", a.File);
        await Wait.UntilAsync("a job on the new primary", async () =>
            await InAppAsync(standby, $"SELECT count(*) > 0 FROM runs WHERE port = '{standby.Port}'") == "True", seconds: 150);

        // The second job comes a minute after the first, so the period has a round of every recurring check.
        int before = AuditRecords(primary).Length + AuditRecords(standby).Length;
        await Wait.UntilAsync("a second job", async () =>
            await InAppAsync(standby, $"SELECT count(*) > 1 FROM runs WHERE port = '{standby.Port}'") == "True", seconds: 150);
        string[] records = [.. AuditRecords(primary), .. AuditRecords(standby)];
        Assert.Contains(records, static record => record.Contains("SELECT count(*) > 1 FROM runs"));
        string[] others = [.. records.Where(static record => !record.Contains(" runs "))];
        Assert.True(records.Length - before - records.Count(static record => record.Contains("> 1 FROM runs")) < 30, string.Join('\n', others.TakeLast(40)));
    });

    [Fact]
    public Task Only_the_cluster_that_replaces_the_original_keeps_its_pg_cron_jobs() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode a, SetupNode staging, SetupNode rebuilt) = (cluster["a"], cluster["staging"], cluster["new"]);
        string repository = Path.Combine(cluster.Root, "repository");
        const string Active = "SELECT count(*) FROM cron.job WHERE active";
        await cluster.MustAsync(["init", "main", "--production", .. a.Options]);
        await a.SqlAsync("CREATE DATABASE app");
        await cluster.MustAsync("edit-config", "--force", "-c", a.File, "-p", "shared_preload_libraries=pg_cron",
            "-p", "cron.database_name=app", "-p", "cron.use_background_workers=on", "-p", "cron.max_running_jobs=4");
        await cluster.MustAsync("restart", "--rolling", "--pending", "--force", "-c", a.File);
        await InAppAsync(a, "CREATE EXTENSION pg_cron; CREATE TABLE runs (port text)");
        // This job runs whenever the scheduler starts.
        await InAppAsync(a, "SELECT cron.schedule('@reboot', $$INSERT INTO runs VALUES (current_setting('port'))$$)");
        await cluster.SetUpAsync(a, "--repo", repository);
        await a.CrashAsync();

        Printed copied = await cluster.MustAsync(
            ["init", "staging", "--from-repo", repository, "--from-cluster", "main", .. staging.Options]);
        await cluster.MustAsync(["init", "main", "--from-repo", repository, .. rebuilt.Options]);

        await Wait.UntilAsync("the job in the rebuilt cluster",
            async () => await InAppAsync(rebuilt, $"SELECT count(*) FROM runs WHERE port = '{rebuilt.Port}'") != "0");
        Assert.Equal("0", await InAppAsync(staging, $"SELECT count(*) FROM runs WHERE port = '{staging.Port}'"));
        Assert.Equal("0", await InAppAsync(staging, Active));
        await InAppAsync(staging, Regex.Match(copied.Error, @"UPDATE cron\.job .*\)").Value);
        Assert.Equal("1", await InAppAsync(staging, Active));
    });

    [Fact]
    public Task List_names_the_restart_after_a_minor_update() => SetupCluster.RunAsync(async cluster =>
    {
        string programs = cluster.PostgresBinaries = Directory.CreateDirectory(Path.Combine(cluster.Root, "bin")).FullName;
        foreach (string file in Directory.GetFiles(Product.PostgresBinaries)) File.CreateSymbolicLink(Path.Combine(programs, Path.GetFileName(file)), file);
        SetupNode a = cluster["a"];
        await cluster.InitAsync(a);
        string major = $"{int.Parse((await a.SqlAsync("SHOW server_version_num"))!) / 10_000}", postgres = Path.Combine(programs, "postgres");

        File.Delete(postgres);
        File.WriteAllText(postgres, $"#!/bin/sh\necho 'postgres (PostgreSQL) {major}.99'\n");
        File.SetUnixFileMode(postgres, UnixFileMode.UserRead | UnixFileMode.UserExecute);
        string command = await Wait.ForAsync("the advice", async () =>
            Regex.Match(Regex.Replace((await cluster.MustAsync("status", "-c", a.File)).Output, @"\s+", " "), "'patroni-raft (restart [^']+)'")
                is { Success: true } match ? match.Groups[1].Value : null);
        Assert.Equal($"restart --rolling --pg-version {major}.99", command);
        Assert.Contains(a.Name, (await cluster.MustAsync([.. command.Split(' '), "--check", "-c", a.File])).Output);
    });

    private static Task<string?> InAppAsync(SetupNode node, string sql) =>
        node.SqlAsync(sql, $"Database=app;Username=postgres;Password={node.Configuration.Postgresql!.Superuser.Password}");

    private static string[] AuditRecords(SetupNode node) =>
    [
        .. Directory.GetFiles(node.Configuration.Postgresql!.StateDirectory, "postgresql.log*").SelectMany(File.ReadLines)
            .Where(static line => line.Contains("AUDIT:", StringComparison.Ordinal)),
    ];
}
