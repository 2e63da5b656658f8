using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.StateMachine.Configuration;
using Xunit;
using static Patroni.Raft.UnitTests.Configuration.ConfigurationFixture;

namespace Patroni.Raft.UnitTests.Configuration;

/// <summary>A file with which Patroni forms a cluster loads, unless its mistake turns off a protection.</summary>
public sealed class IgnoredSettingsTests : IDisposable
{
    private readonly ConfigurationFixture files = new();

    public void Dispose() => files.Dispose();

    [Theory]
    [InlineData("bootstrap.dcs.pg_cluster=x")]
    [InlineData("bootstrap.dcs.backup=true")]
    [InlineData("bootstrap.dcs.backup.schedule=nightly")]
    [InlineData("bootstrap.dcs.use_pg_rewind=true")]
    [InlineData("bootstrap.dcs.pg_hba=[host all all all md5]")]
    [InlineData("bootstrap.dcs.postgresql.wal_level=replica")]
    [InlineData("bootstrap.dcs.postgresql.data_dir=/elsewhere")]
    [InlineData("bootstrap.dcs.postgresql.parameters.max_wal_senders=1")]
    [InlineData("bootstrap.dcs.postgresql.parameters.wal_level=archive")]
    [InlineData("bootstrap.dcs.postgresql.parameters.wal_keep_size=0")]
    [InlineData("bootstrap.dcs.synchronous_node_count=0")]
    [InlineData("bootstrap.method=missing")]
    [InlineData("ttl=30")]
    [InlineData("vip={owner: ansible}")]
    [InlineData("tags=[]")]
    [InlineData("restapi.cacert=/ca.crt")]
    [InlineData("postgresql.scope=batman")]
    [InlineData("postgresql.parameters.max_connections=10")]
    [InlineData("postgresql.authentication.superuser.unix_socket_directories=.")]
    public void Setting_that_Patroni_ignores_is_a_warning(string setting)
    {
        ConfigurationResult result = files.Load(Minimal, set: [setting]);
        Assert.Empty(result.Problems);
        ConfigurationProblem warning = Assert.Single(result.Warnings);
        Assert.Equal(setting.Split('=')[0], warning.Path);
        Assert.Contains(warning.ToString(), result.Configuration!.Notices);
        Assert.Null(result.Configuration.Document.Find(warning.Path));
        Assert.Empty(DynamicConfiguration.Validate(result.Configuration.Bootstrap.DynamicJson));
    }

    [Theory]
    [InlineData("restapi.authentification={username: a, password: b}")]
    [InlineData("restapi.password=secret")]
    [InlineData("restapi.cert_file=/server.crt")]
    [InlineData("restapi.alowlist=[10.0.0.1]")]
    [InlineData("allowlist=[10.0.0.1]")]
    [InlineData("raft.partner_addr=[10.0.0.1:7008]")]
    [InlineData("postgresql.authentication.replication.ssl_mode=verify-full")]
    [InlineData("postgresql.pg_hab=[hostssl all all all cert]")]
    [InlineData("postgresql.pre_promot=/bin/fence")]
    [InlineData("bootstrap.dcs.synchronous_mod=true")]
    [InlineData("bootstrap.dcs.synchronous_mode=maybe")]
    [InlineData("bootstrap.dcs.standby_clustr={host: remote}")]
    [InlineData("tags.nofailover=maybe")]
    public void Mistake_that_turns_off_a_protection_is_refused(string setting) =>
        Assert.Equal(setting.Split('=')[0], Assert.Single(files.Load(Minimal, set: [setting]).Problems).Path);

    [Theory]
    [InlineData("postgresql.create_replica_methods={basebackup: {checkpoint: fast}}")]
    [InlineData("bootstrap.dcs.postgresql.create_replica_method={basebackup: {checkpoint: fast}}")]
    [InlineData("restapi.password=stray")]
    public void Misplaced_setting_that_changes_nothing_is_a_warning(string setting)
    {
        ConfigurationResult result = files.Load(Minimal, set: ["restapi.authentication={username: a, password: b}", setting]);
        Assert.Empty(result.Problems);
        Assert.Equal(setting.Split('=')[0], Assert.Single(result.Warnings).Path);
    }

    [Fact]
    public void Whole_number_with_a_decimal_point_is_an_integer()
    {
        ConfigurationResult result = files.Load(Minimal, set:
            ["bootstrap.dcs={synchronous_node_count: 2.0, postgresql: {parameters: {max_connections: 120.0, random_page_cost: 2.0}}}"]);
        Assert.Empty(result.Warnings);
        DynamicConfiguration read = DynamicConfiguration.ReadAccepted(result.Configuration!.Bootstrap.DynamicJson);
        Assert.Equal((2, "120"), (read.SynchronousNodeCount, read.Postgresql.Parameters["max_connections"]));
        Assert.Equal("2.0", read.Postgresql.Parameters["random_page_cost"]);
    }

    [Fact]
    public void Invalid_slot_is_omitted_whole()
    {
        ConfigurationResult result = files.Load(Minimal, set:
            ["bootstrap.dcs={slots: {odd: {type: logic}, feed: {type: logical, database: d, plugin: p}, kept: {type: physical, a.b: 1}}}"]);
        Assert.Equal(3, result.Warnings.Count);
        Assert.Equal(["kept"], DynamicConfiguration.ReadAccepted(result.Configuration!.Bootstrap.DynamicJson).PermanentSlots.Select(slot => slot.Name));
    }

    [Fact]
    public void Last_value_of_a_repeated_key_counts_unless_a_protection_is_lost()
    {
        ConfigurationResult result = files.Load(Minimal + "\n  listen: 127.0.0.1:5433\n");
        Assert.Equal((5433, "postgresql.listen"), (result.Configuration!.Postgresql!.Port, Assert.Single(result.Warnings).Path));
        result = files.Load("restapi:\n  authentication: {username: a, password: b}\n" + Minimal);
        Assert.Equal("restapi", Assert.Single(result.Problems).Path);
    }

    [Fact]
    public void Omitted_settings_get_defaults()
    {
        NodeConfiguration node = files.Load("""
            scope: batman
            name: node1
            restapi: {listen: '0.0.0.0:8008', auth: 'admin:se:cret'}
            raft: {self_addr: '127.0.0.5:7008', data_dir: raft}
            bootstrap: {dcs: {postgresql: {bin_dir: /opt/pg/bin}}}
            postgresql:
              listen: '*:5433'
              data_dir: data
              authentication: {replication: {username: replicator}}
              create_replica_methods: [wal_e, other, basebackup]
              wal_e: {retries: 2}
            """).Configuration!;
        Assert.Equal(("127.0.0.5:8008", "127.0.0.5:5433"), ($"{node.RestApi.ConnectAddress}", $"{node.Postgresql!.ConnectAddress}"));
        Assert.Equal(("admin", "se:cret"), (node.RestApi.Authentication!.Username, node.RestApi.Authentication.Password));
        Assert.Equal((Environment.UserName, "/opt/pg/bin"), (node.Postgresql.Superuser.Username, node.Postgresql.BinDirectory));
        Assert.Equal("--retries=2", AgentSettings.ForPostgres(node, DynamicConfiguration.Default).CreateReplicaMethods[0].Options.Single().ToString());
    }

    [Fact]
    public void Labels_in_the_dynamic_configuration_that_Patroni_saved_do_not_prevent_the_adoption()
    {
        files.Write("""{"ttl": 30, "pg_cluster": "x", "synchronous_mode": true}""", DynamicConfigurationCache.FileName);
        List<ConfigurationProblem> warnings = [];
        DynamicConfiguration read = DynamicConfiguration.Parse(DynamicConfigurationCache.Read(files.Directory, warnings).Json!).Configuration!;
        Assert.Equal((30_000, SynchronousMode.On, "pg_cluster"), (read.TtlMs, read.SynchronousMode, Assert.Single(warnings).Path));
    }
}
