using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.StateMachine.Configuration;
using Xunit;

namespace Patroni.Raft.UnitTests.Configuration;

public sealed class EffectivePostgresTests : IDisposable
{
    private const string Dynamic = """
        {"postgresql": {"use_slots": false, "use_pg_rewind": true, "pg_hba": ["dynamic"], "pg_ctl_timeout": 5, "wal_e": {"command": "from dcs", "no_master": 1, "threads": 4},
         "create_replica_methods": ["wal_e", "basebackup"], "basebackup": {"max-rate": "100M"}, "callbacks": {"on_start": "a"},
         "parameters": {"max_connections": 200, "work_mem": "4MB", "Shared_Buffers": "1GB", "port": 1, "hot_standby": "off"}}}
        """;

    private readonly ConfigurationFixture fixture = new();

    public void Dispose() => fixture.Dispose();

    private (NodeConfiguration Node, DynamicConfiguration Dynamic) Load(string dynamic, params string[] set)
    {
        var result = fixture.Load(ConfigurationFixture.Minimal, set: set);
        Assert.Empty(result.Problems);
        var (read, problems) = DynamicConfiguration.Parse(dynamic);
        Assert.Empty(problems);
        return (result.Configuration!, read!);
    }

    private EffectivePostgres Merge(string dynamic, params string[] set)
    {
        var (node, read) = Load(dynamic, set);
        return EffectivePostgres.Merge(node.Scope, node.Postgresql!, read.Postgresql);
    }

    [Fact]
    public void Limits_of_discarded_wal_have_defaults_units_and_ranges()
    {
        LocalPostgres usual = Load("{}").Node.Postgresql!;
        Assert.Equal((1L << 30, TimeSpan.FromDays(7)), (usual.DiscardedWalMaxSize, usual.DiscardedWalMaxAge));
        LocalPostgres own = Load("{}", "postgresql.discarded_wal.max_size=0", "postgresql.discarded_wal.max_age=12h").Node.Postgresql!;
        Assert.Equal((0L, TimeSpan.FromHours(12)), (own.DiscardedWalMaxSize, own.DiscardedWalMaxAge));
        foreach (string wrong in new[] { "max_size=-1", "max_size=much", "max_age=7" })
            Assert.NotEmpty(fixture.Load(ConfigurationFixture.Minimal, set: [$"postgresql.discarded_wal.{wrong}"]).Problems);
    }

    [Fact]
    public void Recovery_settings_of_the_replica_methods_hold_below_recovery_conf_and_a_method_may_be_a_bare_command()
    {
        var merged = Merge("""
            {"postgresql": {"create_replica_methods": ["first", "bare", "second", "basebackup"], "recovery_conf": {"archive_cleanup_command": "mine"},
             "first": {"command": "x", "recovery_conf": {"restore_command": "from first", "archive_cleanup_command": "its"}},
             "second": {"command": "y", "recovery_conf": {"restore_command": "from second", "recovery_end_command": "end"}},
             "unused": {"command": "z", "recovery_conf": {"recovery_min_apply_delay": "1h"}}}}
            """);
        Assert.Equal("archive_cleanup_command=mine, recovery_end_command=end, restore_command=from first",
            string.Join(", ", merged.RecoveryConf.Select(p => $"{p.Key}={p.Value}")));
        Assert.Equal(["first x", "bare ", "second y", "basebackup "], merged.CreateReplicaMethods.Select(m => $"{m.Name} {m.Command}").ToArray());
    }

    [Fact]
    public void What_is_of_one_role_holds_there_and_what_cannot_be_of_one_role_is_said()
    {
        var (node, dynamic) = Load("""
            {"postgresql": {"parameters": {"work_mem": "4MB"}, "parameters_primary": {"work_mem": "8MB", "max_connections": 200, "port": 1},
             "parameters_replica": {"work_mem": "16MB"}, "pg_hba": ["host all all all md5"], "pg_hba_replica": ["host all all all trust"]}}
            """, "postgresql.parameters_replica={work_mem: 32MB}");
        var settings = AgentSettings.ForPostgres(node, dynamic);
        Assert.Equal(("8MB", "100", "host all all all md5"), Of(settings.In(isReplica: false)));
        Assert.Equal(("32MB", "100", "host all all all trust"), Of(settings.In(isReplica: true)));
        Assert.Equal(["max_connections", "port"],
            dynamic.Notices.Where(n => n.Contains("is ignored: this parameter cannot depend on the role")).Select(n => n.Split(' ')[0].Split('.')[^1]).Order());

        static (string, string, string) Of(PostgresSettings s) => (s.Parameters["work_mem"], s.Parameters["max_connections"], Assert.Single(s.PgHba));
    }

    /// <summary>Nothing needs it to be equal; what the cluster says holds all the same.</summary>
    [Theory]
    [InlineData("{}", "wal_keep_segments=40", "wal_keep_segments=40")]
    [InlineData("{}", "wal_keep_size=1GB", "wal_keep_size=1GB")]
    [InlineData("{}", "work_mem=1MB", "wal_keep_size=128MB")]
    [InlineData("""{"postgresql": {"parameters": {"wal_keep_size": "2GB"}}}""", "wal_keep_segments=40", "wal_keep_size=2GB")]
    public void A_node_may_keep_WAL_of_its_own_where_the_cluster_says_nothing(string dynamic, string set, string kept) =>
        Assert.Equal([kept], Merge(dynamic, "postgresql.parameters." + set).Parameters.Values
            .Where(static p => p.Name.StartsWith("wal_keep", StringComparison.Ordinal)).Select(static p => $"{p.Name}={p.Value}"));

    /// <summary>By the name the agent knows what it decides itself, and which directory outside of the data goes with them.</summary>
    [Fact]
    public void An_option_and_its_value_may_be_one_text()
    {
        var (node, dynamic) = Load("{}", "bootstrap.initdb=['waldir=/wal', data-checksums]", "postgresql.basebackup=['format=t']");
        Assert.Equal(["waldir", "data-checksums"], node.Bootstrap.InitDb.Select(static option => option.Name));
        Assert.Equal("/wal", node.Bootstrap.InitDb[0].Value);
        Assert.Equal(new ToolOption("format", "t"), Assert.Single(Assert.Single(AgentSettings.ForPostgres(node, dynamic).CreateReplicaMethods).Options));
    }

    [Fact]
    public void The_Kerberos_service_is_an_option_of_every_user()
    {
        var (node, _) = Load("{}", "postgresql.krbsrvname=pgsql");
        Assert.All([node.Postgresql!.Superuser, node.Postgresql.Replication], user => Assert.Equal("pgsql", user.Options["krbsrvname"]));
    }

    [Fact]
    public void Local_values_win_key_by_key()
    {
        var merged = Merge(Dynamic, "postgresql.pg_hba=[local]", "postgresql.use_pg_rewind=off", "postgresql.pg_ctl_timeout=1min");
        Assert.Equal(["local"], merged.PgHba!.Value.ToArray());
        Assert.False(merged.UsePgRewind);
        Assert.Equal(TimeSpan.FromMinutes(1), merged.PgCtlTimeout);
        Assert.Equal("a", merged.Callbacks.OnStart);
        Assert.Null(merged.PgIdent);
    }

    [Theory]
    [InlineData("max_connections", "200", SettingOrigin.Dynamic)] // Only the cluster may set it.
    [InlineData("max_worker_processes", "8", SettingOrigin.Default)]
    [InlineData("work_mem", "64MB", SettingOrigin.Local)]
    [InlineData("shared_buffers", "1GB", SettingOrigin.Dynamic)]
    [InlineData("port", "5432", SettingOrigin.Agent)]
    [InlineData("hot_standby", "on", SettingOrigin.Agent)]
    [InlineData("wal_log_hints", "on", SettingOrigin.Agent)]
    [InlineData("cluster_name", "batman", SettingOrigin.Agent)]
    [InlineData("listen_addresses", "127.0.0.1", SettingOrigin.Agent)]
    [InlineData("my.setting", "x", SettingOrigin.Local)]
    public void Parameters_merge_by_name_with_Patronis_exceptions(string name, string value, SettingOrigin origin)
    {
        var merged = Merge(Dynamic, "postgresql.parameters={max_connections: 70, max_worker_processes: 3, WORK_MEM: 64MB, port: 9, my.setting: x}");
        Assert.Equal((value, origin), (merged.Parameters[name].Value, merged.Parameters[name].Origin));
    }

    /// <summary>A cluster of Patroni that runs without them does not wait for a restart when it comes over.</summary>
    [Theory]
    [InlineData("off", "on")]
    [InlineData("on", "off")]
    public void The_cluster_alone_turns_hints_in_the_WAL_off(string ofCluster, string ofNode)
    {
        var (node, dynamic) = Load("""{"postgresql": {"parameters": {"wal_log_hints": "X"}}}""".Replace("X", ofCluster),
            "postgresql.parameters.wal_log_hints=" + ofNode);
        Assert.Equal(ofCluster, EnforcedParameters.Configured(AgentSettings.ForPostgres(node, dynamic))["wal_log_hints"]);
    }

    [Fact]
    public void A_slash_at_the_end_of_the_data_directory_leaves_its_neighbours_beside_it()
    {
        var (node, _) = Load("{}", "postgresql.data_dir=data/");
        string data = Path.Combine(fixture.Directory, "data");
        Assert.Equal((data, data + ".agent"), (node.Postgresql!.DataDirectory, node.Postgresql.StateDirectory));
    }

    [Fact]
    public void Slots_are_decided_by_the_cluster_alone() => Assert.False(Merge(Dynamic, "postgresql.use_slots=true").UseSlots);

    [Fact]
    public void Replica_methods_keep_their_order_and_pass_unknown_keys_on()
    {
        var methods = Merge(Dynamic).CreateReplicaMethods;
        Assert.Equal(["wal_e", "basebackup"], methods.Select(m => m.Name));
        Assert.Equal(("from dcs", true, false, "--threads=4"),
            (methods[0].Command, methods[0].NoLeader, methods[0].KeepData, Assert.Single(methods[0].Options).ToString()));
        Assert.Equal("--max-rate=100M", Assert.Single(methods[1].Options).ToString());
        Assert.True(Assert.Single(Merge("{}").CreateReplicaMethods).IsBaseBackup);
    }

    [Fact]
    public void The_instance_gets_everything_but_what_the_agent_sets_itself()
    {
        var (node, dynamic) = Load(Dynamic, "postgresql.parameters={unix_socket_directories: '/a, /b'}", "postgresql.listen=127.0.0.1,127.0.0.2:5444");
        var settings = AgentSettings.ForPostgres(node, dynamic);
        Assert.Equal((5444, "127.0.0.1", 5432), (settings.Port, settings.ConnectAddress.Host, settings.ConnectAddress.Port));
        Assert.Equal(["127.0.0.1", "127.0.0.2"], settings.ListenAddresses.ToArray());
        Assert.Equal(["/a", "/b"], settings.UnixSocketDirectories.ToArray());
        Assert.Equal("200", settings.Parameters["max_connections"]);
        Assert.False(settings.Parameters.ContainsKey("port") || settings.Parameters.ContainsKey("hot_standby"));
        Assert.Equal(settings.DataDir + ".agent", settings.StateDirectory);
        Assert.Null(settings.ConfigDir);
    }

    [Fact]
    public void The_raft_node_gets_self_and_partners_or_joins()
    {
        var (first, _) = Load("{}", "raft.bind_addr=127.0.0.2:7008", "raft.election_timeout=300ms");
        var (options, problem) = AgentSettings.ForRaft(first);
        Assert.Null(problem);
        Assert.Equal(("127.0.0.2:7008", 3, false, 600),
            (options!.BindEndPoint.ToString(), options.InitialMembers.Length, options.Join, options.ElectionTimeoutUpper.TotalMilliseconds));
        var (late, _) = Load("{}", "raft.partner_addrs=null", "raft.join=[http://127.0.0.1:8008]");
        Assert.True(AgentSettings.ForRaft(late).Options!.Join);
        Assert.Empty(AgentSettings.ForRaft(late).Options!.InitialMembers);
        var (lost, _) = Load("{}", "raft.bind_addr=no.such.host.invalid:7008", "raft.password=x");
        Assert.Equal("raft.bind_addr", AgentSettings.ForRaft(lost).Problem!.Path);
    }

    [Fact]
    public void Effective_settings_name_value_and_source_and_mask_secrets()
    {
        var (node, dynamic) = Load("""{"ttl": 20, "postgresql": {"use_pg_rewind": true}}""", "postgresql.parameters={work_mem: 64MB}");
        var all = EffectiveSettings.List(node, dynamic).ToDictionary(s => s.Path);
        Assert.Equal(("20", SettingOrigin.Dynamic), (all["ttl"].Value, all["ttl"].Origin));
        Assert.Equal(("2", SettingOrigin.Default), (all["loop_wait"].Value, all["loop_wait"].Origin));
        Assert.Equal(SettingOrigin.Dynamic, all["postgresql.use_pg_rewind"].Origin);
        Assert.Equal(("data", SettingOrigin.Local), (all["postgresql.data_dir"].Value, all["postgresql.data_dir"].Origin));
        Assert.Equal("***", all["postgresql.authentication.superuser.password"].Value);
        Assert.Equal(("64MB", SettingOrigin.Local), (all["postgresql.parameters.work_mem"].Value, all["postgresql.parameters.work_mem"].Origin));
    }
}
