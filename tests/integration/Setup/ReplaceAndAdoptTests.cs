using Patroni.Raft.Guard.Protocol;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Setup;

/// <summary><c>join --replace</c> and <c>init --adopt</c>.</summary>
public sealed class ReplaceAndAdoptTests
{
    [Fact]
    public Task Node_that_lost_its_disk_returns_with_one_command() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode first, SetupNode second, SetupNode third) = (cluster["n1"], cluster["n2"], cluster["n3"]);
        string token = await cluster.InitAsync(first);
        await first.SqlAsync("CREATE TABLE t AS SELECT 7 AS id");
        await Task.WhenAll(cluster.MustAsync(["join", token, .. second.Options]), cluster.MustAsync(["join", token, .. third.Options]));

        // A live member is neither replaced by another machine nor by itself.
        token = await cluster.TokenAsync(second, "--uses", "3");
        await cluster.RefusedAsync("is alive", ["join", "--replace", token, .. cluster["n4"].Options.Select(word => word == "n4" ? "n3" : word)]);
        Assert.Contains("already", (await cluster.MustAsync("join", "--replace", "--file", third.File)).Output, StringComparison.Ordinal);

        // The first node loses only its Raft directory. Its agent must not form a second cluster from the intact data.
        await first.CrashAsync();
        Directory.Delete(first.RaftDirectory, recursive: true);
        await cluster.RefusedAsync("join --replace", ["init", "main", .. first.Options]);
        Product.StartLogged(cluster.Root, first.File + ".log", "run", first.File).Dispose();
        await Wait.UntilAsync("the advice", async () => (await first.GetAsync("/patroni")).Body.Contains("join --replace", StringComparison.Ordinal));
        Assert.Empty(ProcessControl.WorkingIn(first.Data));
        await cluster.MustAsync("join", "--replace", token, "--file", first.File);
        await RequireHealthyAsync(cluster, first);

        // A replica loses both directories and keeps its file, so it needs no token.
        SetupNode replica = await second.StreamsAsync() ? second : third;
        await LoseDiskAsync(replica);
        await cluster.MustAsync("join", "--replace", "--file", replica.File);
        await RequireHealthyAsync(cluster, replica);

        // A new machine takes the place of the first node.
        await LoseDiskAsync(first);
        File.Delete(first.File);
        await cluster.RefusedAsync("--replace", ["join", token, .. first.Options]);
        // On a busy machine, the leader's call can come too late for init. An attempt without a start is then undone.
        await Wait.UntilAsync("init to notice the old cluster", async () =>
        {
            Printed init = await cluster.TryAsync(["init", "main", "--no-start", .. first.Options]);
            if (init.ExitCode == 0) Directory.Delete(first.RaftDirectory, recursive: true);
            File.Delete(first.File);
            return init.Error.Contains("still a member", StringComparison.Ordinal);
        });
        await cluster.MustAsync(["join", "--replace", token, .. first.Options]);
        await RequireHealthyAsync(cluster, first);
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public Task Running_server_is_adopted_with_its_data_passwords_and_rules(bool superuserHasPassword) => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode first, SetupNode second) = (cluster["n1"], cluster["n2"]);
        await Shell.MustAsync($"{Product.PostgresBinaries}/initdb", "-D", first.Data, "-U", "postgres", "-N", "--auth-local=trust", "--auth-host=reject");
        // Debian's layout: the configuration is outside the data directory, and names it.
        string etc = Directory.CreateDirectory($"{cluster.Root}/etc/conf.d").Parent!.FullName;
        foreach (string file in Directory.GetFiles(first.Data, "p*.conf").Where(file => !file.EndsWith(".auto.conf", StringComparison.Ordinal)))
            File.Move(file, Path.Combine(etc, Path.GetFileName(file)));
        await File.WriteAllTextAsync($"{etc}/pg_hba.conf", "local all all trust\nhost all replicator,postgres 127.0.0.1/32 md5\n");
        await File.AppendAllTextAsync($"{etc}/postgresql.conf", $"data_directory = '{first.Data}'\ninclude_dir = 'conf.d'\n"
            + $"port = {first.Port}\nunix_socket_directories = '{cluster.Root}'\nwork_mem = 7MB\npassword_encryption = md5\n");
        await Shell.MustAsync($"{Product.PostgresBinaries}/pg_ctl", "-D", etc, "-l", $"{cluster.Root}/server.log", "-w", "start");
        string dsn = $"host={cluster.Root} port={first.Port} user=postgres";
        await Shell.MustAsync($"{Product.PostgresBinaries}/psql", dsn, "-c",
            $"CREATE TABLE t AS SELECT 7 AS id; CREATE ROLE replicator LOGIN PASSWORD 'theirs'; ALTER ROLE postgres PASSWORD {(superuserHasPassword ? "'old'" : "NULL")}");
        int? postmaster = ProcessControl.PostmasterOf(first.Data);

        await cluster.RefusedAsync("--adopt", ["init", "main", .. first.Options]);
        string[] adopt = ["init", "main", "--adopt", "--dsn", dsn, .. first.WitnessOptions];
        await SetStandbysAsync(dsn, "outsider");
        await cluster.RefusedAsync("synchronous_standby_names", adopt);
        await SetStandbysAsync(dsn, "");
        var earlier = new GuardFiles(first.Data);
        Assert.Null(earlier.Prepare());
        await File.WriteAllTextAsync(earlier.Lease, "");
        await cluster.RefusedAsync(earlier.Directory, adopt);
        Directory.Delete(earlier.Directory, recursive: true);
        Printed adopted = await cluster.MustAsync(adopt);
        Assert.Equal(postmaster, ProcessControl.PostmasterOf(first.Data));
        Assert.Equal(200, (await first.GetAsync("/primary")).Status);
        Assert.Equal("1", await first.SqlAsync("SELECT 1", "Username=replicator;Password=theirs"));
        if (superuserHasPassword) Assert.Equal("1", await first.SqlAsync("SELECT 1", "Username=postgres;Password=old"));

        Assert.Contains("patroni-raft restart main n1", adopted.Output, StringComparison.Ordinal);
        await cluster.MustAsync("restart", "main", "n1", "--force", "-c", first.File);
        await cluster.MustAsync(["join", SetupCluster.TokenIn(adopted), .. second.Options]);
        Assert.Equal("7 7MB on", await second.SqlAsync("SELECT concat_ws(' ', id, current_setting('work_mem'), current_setting('wal_log_hints')) FROM t"));
        Assert.Null((await second.GetAsync("/patroni")).Json!["raft"]!["problems"]);
    });

    private static async Task SetStandbysAsync(string dsn, string names)
    {
        string psql = $"{Product.PostgresBinaries}/psql";
        await Shell.MustAsync(psql, dsn, "-c", $"ALTER SYSTEM SET synchronous_standby_names = '{names}'", "-c", "SELECT pg_reload_conf()");
        await Wait.UntilAsync("the reload", async () => (await Shell.MustAsync(psql, dsn, "-Atc", "SHOW synchronous_standby_names")).Trim() == names);
    }

    private static async Task LoseDiskAsync(SetupNode node)
    {
        await node.CrashAsync();
        foreach (string directory in new[] { node.RaftDirectory, node.Data, node.Data + ".agent" }) Directory.Delete(directory, recursive: true);
    }

    private static async Task RequireHealthyAsync(SetupCluster cluster, SetupNode node)
    {
        Assert.Equal("7", await node.SqlAsync("SELECT id FROM t"));
        await Wait.UntilAsync("doctor to pass with three voters", async () =>
            await cluster.TryAsync("doctor", "-c", node.File) is { ExitCode: 0 } doctor && doctor.Output.Contains("3 voters", StringComparison.Ordinal));
    }
}
