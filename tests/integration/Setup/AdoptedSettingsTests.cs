using Xunit;

namespace Patroni.Raft.IntegrationTests.Setup;

/// <summary>The settings and secrets of a tuned server, through <c>init --adopt</c>, <c>join</c>, <c>edit-config</c> and <c>doctor</c>.</summary>
public sealed class AdoptedSettingsTests
{
    private const string Marker = "hunter2";
    private const string Tuning = $"""
        search_path = 'shop, public'
        statement_timeout = 10min
        default_transaction_isolation = 'repeatable read'
        app.tenant = 'acme'
        app.signing = '{Marker}'
        tcp_keepalives_idle = 77
        archive_command = 'true -p {Marker}'

        """;

    private const string ArchiveSql = "SELECT reset_val FROM pg_settings WHERE name = 'archive_command'";
    private const string SettingsSql = $"""
        SELECT concat_ws('|', current_setting('search_path'), current_setting('statement_timeout'), current_setting('default_transaction_isolation'),
          current_setting('app.tenant', true), current_setting('tcp_keepalives_idle'), current_setting('lock_timeout'), ({ArchiveSql}),
          (SELECT count(*) FROM pg_hba_file_rules WHERE options::text LIKE '%{Marker}%'))
        """;

    [Fact]
    public Task Every_node_has_the_settings_and_differences_are_reported() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode first, SetupNode second) = (cluster["n1"], cluster["n2"]);
        Printed adopted = await AdoptAsync(cluster);
        Printed joined = await cluster.MustAsync(["join", SetupCluster.TokenIn(adopted), .. second.Options]);
        foreach (SetupNode node in new[] { first, second })
            Assert.Equal($"shop, public|10min|repeatable read|acme|77|9min|true -p {Marker}|1", await node.SqlAsync(SettingsSql));
        Assert.Contains("'outsider'", adopted.Output, StringComparison.Ordinal);
        Assert.DoesNotContain("After the adoption", adopted.Error, StringComparison.Ordinal);
        Assert.Matches("ok +failover-settings", joined.Output);
        Assert.False(File.Exists($"{second.Data}/postgresql.accepted.conf"));

        await second.SqlAsync("ALTER SYSTEM SET work_mem = '9MB'");
        await second.SqlAsync($"ALTER SYSTEM SET archive_command = 'false {Marker}'");
        await second.SqlAsync("SELECT pg_reload_conf()");
        string doctor = "";
        await Wait.UntilAsync("doctor to report the difference", async () =>
            (doctor = (await cluster.TryAsync("doctor", "-c", first.File)).Output).Contains("work_mem is '9MB' instead of '4MB'", StringComparison.Ordinal));
        Assert.Matches("warning +failover-settings +n2: .*archive_command", doctor);
        Assert.DoesNotContain(Marker, doctor, StringComparison.Ordinal);

        Printed edited = await cluster.MustAsync("edit-config", "-c", first.File, "--force", "-p", "work_mem=5MB", "-p", "lock_timeout=8min",
            "-s", "postgresql.pg_hba=[local all all trust, host all all all trust, host replication all all trust]");
        foreach (string note in new[] { "work_mem has no effect on n2, b", "lock_timeout has no effect on n1, b", "pg_hba has no effect on n1, n2, b" })
            Assert.Contains(note, edited.Output, StringComparison.Ordinal);
    });

    [Fact]
    public Task Edit_config_changes_an_adopted_command() => SetupCluster.RunAsync(async cluster =>
    {
        await AdoptAsync(cluster);
        Printed edited = await cluster.MustAsync("edit-config", "-c", cluster["n1"].File, "--force", "-p", "archive_command=exit 0");
        Assert.DoesNotContain("no effect", edited.Output, StringComparison.Ordinal);
        await Wait.UntilAsync("the new command", async () => await cluster["n1"].SqlAsync(ArchiveSql) == "exit 0");
    });

    [Fact]
    public Task Secrets_of_private_files_stay_private() => SetupCluster.RunAsync(async cluster =>
    {
        Printed adopted = await AdoptAsync(cluster);
        List<string> visible = [adopted.Output, adopted.Error];
        foreach (string path in new[] { "/config", "/state", "/cluster", "/patroni" }) visible.Add((await cluster["n1"].GetAsync(path)).Body);
        visible.AddRange(Directory.GetFiles($"{cluster.Root}/etc", "*.conf")
            .Where(static file => File.GetUnixFileMode(file).HasFlag(UnixFileMode.OtherRead)).Select(File.ReadAllText));
        Assert.All(visible, static text => Assert.DoesNotContain(Marker, text, StringComparison.Ordinal));
    });

    [Fact]
    public Task Generated_configuration_has_the_server_wide_values() => SetupCluster.RunAsync(async cluster =>
    {
        string dsn = await StartAsync(cluster);
        await Shell.MustAsync($"{Product.PostgresBinaries}/psql", dsn, "-c",
            "ALTER ROLE postgres SET app.tenant = 'own'; ALTER ROLE postgres SET work_mem = 99");
        string text = (await cluster.MustAsync("--generate-config", "--dsn", dsn)).Output.Replace("'", "", StringComparison.Ordinal);
        foreach (string line in (Tuning + "lock_timeout = 9min").Split('\n'))
            Assert.Contains(line.Replace(" =", ":", StringComparison.Ordinal).Replace("'", "", StringComparison.Ordinal), text, StringComparison.Ordinal);
        Assert.DoesNotContain("work_mem", text, StringComparison.Ordinal);

        await File.AppendAllTextAsync($"{cluster.Root}/etc/pg_ident.conf", "include_if_exists more-maps\n");
        await cluster.RefusedAsync("more-maps", ["init", "main", "--adopt", "--dsn", dsn, .. cluster["n1"].WitnessOptions]);
    });

    private static async Task<Printed> AdoptAsync(SetupCluster cluster) =>
        await cluster.MustAsync(["init", "main", "--adopt", "--dsn", await StartAsync(cluster), .. cluster["n1"].WitnessOptions]);

    /// <summary>Starts a server with Debian's layout, and returns its connection string.</summary>
    private static async Task<string> StartAsync(SetupCluster cluster)
    {
        const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        SetupNode node = cluster["n1"];
        await Shell.MustAsync($"{Product.PostgresBinaries}/initdb", "-D", node.Data, "-U", "postgres", "-N", "-k", "-A", "trust");
        string etc = Directory.CreateDirectory($"{cluster.Root}/etc/conf.d").Parent!.FullName;
        foreach (string file in new[] { "postgresql.conf", "pg_hba.conf", "pg_ident.conf" }) File.Move($"{node.Data}/{file}", $"{etc}/{file}");
        await File.AppendAllTextAsync($"{etc}/pg_hba.conf", $"host all staff 192.0.2.0/24 ldap ldapserver=127.0.0.1 ldapbasedn=o ldapbindpasswd={Marker}\n");
        await File.AppendAllTextAsync($"{etc}/postgresql.conf", $"data_directory = '{node.Data}'\ninclude_dir = 'conf.d'\nport = {node.Port}\n"
            + $"unix_socket_directories = '{cluster.Root}'\ncluster_name = main\nwal_log_hints = on\n");
        await File.WriteAllTextAsync($"{etc}/conf.d/tuning.conf", Tuning);
        File.SetUnixFileMode($"{etc}/conf.d/tuning.conf", Private);
        File.SetUnixFileMode($"{etc}/postgresql.conf", Private | UnixFileMode.OtherRead);
        await Shell.MustAsync($"{Product.PostgresBinaries}/pg_ctl", "-D", etc, "-l", $"{cluster.Root}/server.log",
            "-o", "-c lock_timeout=9min", "-w", "start");
        string dsn = $"host={cluster.Root} port={node.Port} user=postgres";
        await Shell.MustAsync($"{Product.PostgresBinaries}/psql", dsn, "-c", "SELECT pg_create_physical_replication_slot('outsider')");
        return dsn;
    }
}
