using System.Text.RegularExpressions;
using Patroni.Raft.IntegrationTests.Backups;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Setup;

/// <summary>The surroundings of a production cluster change while its connections stay open.</summary>
public sealed class DriftTests
{
    private const string NoBackups = @"patroni_raft_no_backups\{.*\} 1";
    private const string Rules = "postgresql.pg_hba=[local all all peer, host replication replicator all scram-sha-256, host all {0} all scram-sha-256]";

    private static readonly string[] Codes =
        ["archive.repository", "config.bootstrap-edited", "replication.login", "rewind.unusable", "sync.subscription"];

    [Fact]
    public Task Every_display_reports_the_drifts_until_their_next_steps_are_taken() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode primary, SetupNode standby) = (cluster["n1"], cluster["n2"]);
        string repository = Path.Combine(cluster.Root, "repository");
        string token = SetupCluster.TokenIn(await cluster.MustAsync(["init", "main", "--production", .. primary.Options]));
        await Wait.UntilAsync("the missing backups", async () => Regex.IsMatch((await primary.GetAsync("/metrics")).Body, NoBackups));
        await Wait.UntilAsync("the API to answer over TLS", async () => (await cluster.TryAsync("list", "-c", primary.File)).ExitCode == 0);
        await cluster.SetUpAsync(primary, "--repo", repository, "--force");
        Assert.DoesNotMatch(NoBackups, (await primary.GetAsync("/metrics")).Body);

        // An empty mount point is what a machine without the mount has.
        Directory.Move(repository, repository + ".unmounted");
        Directory.CreateDirectory(repository);
        Assert.Contains("mount the backup repository", (await cluster.MustAsync(["join", token, .. standby.Options])).Output, StringComparison.Ordinal);
        await cluster.SetAsync(primary, "synchronous_mode=true", "synchronous_mode_strict=true", "manage_subscriptions=false",
            Rules.Replace("{0}", "postgres"));
        await Wait.UntilAsync("a synchronous standby", async () => await primary.SqlAsync("SHOW synchronous_standby_names") is { } names
            && names.Contains(standby.Name, StringComparison.Ordinal));
        await primary.SqlAsync($"CREATE SUBSCRIPTION feed CONNECTION 'host={cluster.Root} port=1' PUBLICATION feed WITH (connect = false)");
        await primary.SqlAsync("ALTER SUBSCRIPTION feed ENABLE; ALTER ROLE replicator PASSWORD 'another'");
        primary.Edit("""{"bootstrap": {"dcs": {"primary_start_timeout": 123}}}""");
        await cluster.MustAsync("reload", "main", primary.Name, "--force", "-c", primary.File);

        await Wait.UntilAsync("all problems", async () => (await primary.GetAsync("/cluster")).Body is var members && Codes.All(members.Contains));
        await Wait.UntilAsync("the standby's problems", async () => (await standby.GetAsync("/patroni")).Body is var status
            && status.Contains("archive.repository", StringComparison.Ordinal) && status.Contains("rewind.unusable", StringComparison.Ordinal));
        await ShowsAsync("the metrics", Codes, async () => (await primary.GetAsync("/metrics")).Body);
        foreach (string command in new[] { "list", "explain", "doctor" })
            await ShowsAsync(command, Codes, async () => (await cluster.TryAsync(command, "-c", primary.File)).Output);
        await ShowsAsync("the check", [.. Codes.Except(["config.bootstrap-edited"]), "would block all commits", "no    no member"],
            async () => (await cluster.TryAsync("switchover", "--check", "-c", primary.File)).Output);
        await cluster.RefusedAsync("would block all commits", "switchover", "--candidate", standby.Name, "--force", "-c", primary.File);
        Assert.Equal(200, (await primary.GetAsync("/primary")).Status);

        const string Statement = "ALTER SUBSCRIPTION feed SET (synchronous_commit = on)";
        Assert.Contains(Statement, (await primary.GetAsync("/patroni")).Body, StringComparison.Ordinal);
        await primary.SqlAsync($"{Statement}; ALTER ROLE replicator PASSWORD '{primary.Configuration.Postgresql!.Replication.Password}'");
        await Shell.MustAsync("mv", "-T", repository + ".unmounted", repository);
        await cluster.SetAsync(primary, "primary_start_timeout=123", Rules.Replace("{0}", "all"));
        await Wait.UntilAsync("the problems to end", async () => (await primary.GetAsync("/cluster")).Body is var members
            && members.Contains(standby.Name, StringComparison.Ordinal) && !Codes.Any(members.Contains));
        await cluster.MustAsync("switchover", "--candidate", standby.Name, "--force", "-c", primary.File);
        await standby.SqlAsync("CREATE TABLE committed ()");

        // Neither the repository nor pg_basebackup could fill the directory again.
        string tablespace = Directory.CreateDirectory(Path.Combine(primary.Data, "space")).FullName;
        await standby.SqlAsync($"CREATE TABLESPACE space LOCATION '{tablespace}'");
        await cluster.RefusedAsync("is inside the data directory", "reinit", "main", primary.Name, "--force", "--wait", "-c", primary.File);
        await Wait.UntilAsync("the replica to stream again", primary.StreamsAsync);
        Assert.True(Directory.Exists(tablespace));
    });

    private static Task ShowsAsync(string display, string[] texts, Func<Task<string>> read) =>
        Wait.UntilAsync($"{display} to show {string.Join(", ", texts)}", async () => await read() is var shown && texts.All(shown.Contains));
}
