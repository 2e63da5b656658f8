using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Setup;
using Patroni.Raft.Cli;
using Patroni.Raft.Cli.Migration;
using Patroni.Raft.Cli.Setup;
using Patroni.Raft.Postgres;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.UnitTests.Configuration;
using Xunit;

namespace Patroni.Raft.UnitTests.Cli;

public sealed class DebianScriptTests
{
    private const string Clone = "/usr/share/patroni/pg_clonecluster_patroni", Kept = "/var/lib/postgresql/15/shop";

    private const string OfDebian = $"""
        scope: 15-main
        etcd:
          host: a
        bootstrap:
          # Custom bootstrap method
          method: pg_createcluster
          pg_createcluster:
            command: /usr/share/patroni/pg_createcluster_patroni
          # Written after the bootstrap
          dcs:
            ttl: 30
        postgresql:
          # Custom clone method
          create_replica_method:
            - pg_clonecluster
          pg_clonecluster:
            command: {Clone}

          # All interfaces
          listen: "*:5432"

        """;

    [Fact]
    public void Migrate_drops_both_scripts_and_keeps_the_other_lines()
    {
        SettingMap old = Read(OfDebian);
        string text = StoreExchange.Exchange(OfDebian, old, Read("data_dir: /raft"));
        Assert.EndsWith("""
            bootstrap:
              # Written after the bootstrap
              dcs:
                ttl: 30
            postgresql:

              # All interfaces
              listen: "*:5432"

            """, text);
        Assert.Equal(4, MigrationReport.OfFile(old, Read(text), [], []).Changed.Count);
    }

    [Fact]
    public void Agent_with_the_scripts_runs_neither_and_passes_neither_on()
    {
        using var fixture = new ConfigurationFixture();
        ConfigurationResult read = fixture.Load(ConfigurationFixture.Minimal, set:
        [
            "bootstrap.method=create", "bootstrap.create.command=sudo /usr/share/patroni/pg_createcluster_patroni",
            "postgresql.create_replica_methods=[own, copy]", $"postgresql.copy.command={Clone}", "postgresql.own.command=/bin/true",
        ]);
        NodeConfiguration node = read.Configuration!;
        PostgresSettings settings = AgentSettings.ForPostgres(node, DynamicConfiguration.Default);
        Assert.Equal(["own", "basebackup"], settings.CreateReplicaMethods.Select(static method => method.Name));
        Assert.Null(settings.CustomBootstrap);
        Assert.Null(node.Bootstrap.RestoreMethod);
        Assert.Equal(4, read.Warnings.Count);
        Assert.DoesNotContain("_patroni", SettingJson.Write(InheritedSettings.Of(node, forWitness: false)));
    }

    [Theory]
    [InlineData($"{{create_replica_method: [pg_clonecluster], pg_clonecluster: {{command: {Clone}}}}}", false, "{}")]
    [InlineData("{create_replica_methods: [own], own: {command: sh -c 'pg_dropcluster 15 main'}}", false, "{create_replica_methods: [basebackup]}")]
    [InlineData("{create_replica_methods: [own], own: {command: pgbackrest restore}}", true, "{create_replica_methods: [basebackup]}")]
    [InlineData("{create_replica_methods: [own], own: {command: pgbackrest restore}}", false, null)]
    [InlineData($"{{callbacks: {{on_start: ls {Kept}-ha}}}}", true, null)]
    public void Join_inherits_no_method_that_could_change_other_data(string postgres, bool keepsData, string? expected)
    {
        SettingMap inherited = Filter($"postgresql: {postgres}", keepsData);
        Assert.Equal(SettingJson.Write(Read($"postgresql: {expected ?? postgres}")), SettingJson.Write(inherited));
    }

    [Fact]
    public void Join_refuses_a_command_that_names_the_data_that_it_keeps() => Assert.Contains("postgresql.callbacks.on_start",
        Assert.Throws<CliException>(() => Filter($"postgresql: {{callbacks: {{on_start: rm -r {Kept}/log}}}}", keepsData: true)).Message);

    private static SettingMap Filter(string shared, bool keepsData) =>
        new InheritedCommands(null, keepsData ? new(Kept, ["15", "shop"], null) : null)
            .Filter(Read(shared), new Terminal(TextReader.Null, TextWriter.Null, TextWriter.Null, interactive: false));

    private static SettingMap Read(string text) => ConfigurationFiles.Parse(text, "", new List<ConfigurationProblem>())!;
}
