using System.Net.Security;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.StateMachine.Configuration;
using Xunit;

namespace Patroni.Raft.UnitTests.Configuration;

/// <summary>Keys as container images and older files spell them, and addresses without a part.</summary>
public sealed class SpellingTests : IDisposable
{
    private readonly ConfigurationFixture fixture = new();

    public void Dispose() => fixture.Dispose();

    /// <summary>What an image writes: the name below postgresql, an API on every address.</summary>
    [Fact]
    public void The_name_may_stand_below_postgresql_and_the_API_listen_everywhere()
    {
        NodeConfiguration node = Load(ConfigurationFixture.Minimal.Replace("name: node1\n", "").Replace("postgresql:\n", "postgresql:\n  name: pod-0\n"),
            "restapi.listen=:8008");
        Assert.Equal("pod-0", node.Name.Value);
        Assert.Equal(new HostPort("*", 8008), node.RestApi.Listen);
        Assert.Equal("node1", Load(ConfigurationFixture.Minimal.Replace("postgresql:\n", "postgresql:\n  name: pod-0\n")).Name.Value);
    }

    [Fact]
    public void Users_may_stand_beside_the_present_section()
    {
        NodeConfiguration node = Load(
            ConfigurationFixture.Minimal.Replace("  authentication:\n    superuser: {username: postgres, password: a}\n    replication:",
            "  pg_rewind: {username: postgres, password: a}\n  replication:"));
        Assert.Equal(("postgres", "a", "replicator"),
            (node.Postgresql!.Superuser.Username, node.Postgresql.Superuser.Password, node.Postgresql.Replication.Username));
        Assert.True(SettingReader.Boolean(node.Postgresql.Document["use_pg_rewind"]));
    }

    [Theory]
    [InlineData("127.0.0.1,[::1]:5444", "127.0.0.1 ::1", 5444, 5433)]
    [InlineData("'*'", "*", 5432, 5433)]
    [InlineData("10.0.0.1", "10.0.0.1", 5432, 5433)]
    public void PostgreSQL_listens_where_it_is_told(string listen, string hosts, int port, int connectPort)
    {
        NodeConfiguration node = Load(ConfigurationFixture.Minimal, $"postgresql.listen={listen}", "postgresql.connect_address=10.0.0.1:5433");
        Assert.Equal((hosts, port, connectPort), (string.Join(' ', node.Postgresql!.ListenHosts), node.Postgresql.Port, node.Postgresql.ConnectAddress.Port));
        Assert.Equal(
            port, Load(ConfigurationFixture.Minimal, $"postgresql.listen={listen}", "postgresql.connect_address=10.0.0.1").Postgresql!.ConnectAddress.Port);
    }

    [Theory]
    [InlineData("postgresql.listen=:5432", "unix socket only")]
    [InlineData("postgresql.listen=127.0.0.1, ::1:5432", "[::1]:5432")]
    [InlineData("postgresql.proxy_address=:6432", "wildcard address")]
    [InlineData("restapi.ciphers=HIHG", "HIHG")]
    [InlineData("log.format=%(levelnam)s", "levelnam")]
    [InlineData("log.format=[message]", "log.type: json")]
    [InlineData("log.dateformat=%Y-%Q", "%Q")]
    [InlineData("log.mode=644", "leading 0")]
    [InlineData("log.loggers={patroni.ha: LOUD}", "DEBUG")]
    public void Refused_with_what_to_write(string set, string hint)
    {
        ConfigurationProblem problem = Assert.Single(fixture.Load(ConfigurationFixture.Minimal, set: [set]).Problems);
        Assert.StartsWith(set.Split('=')[0], problem.Path);
        Assert.Contains(hint, problem.Message);
    }

    /// <summary>Variables of the store that was left behind do not stop a container; those of Citus do, as the section does.</summary>
    [Fact]
    public void Variables_of_a_store_are_said_and_those_of_Citus_refused()
    {
        ConfigurationResult read = fixture.Load(ConfigurationFixture.Minimal, environment: [("PATRONI_ETCD3_HOSTS", "'a:2379'")]);
        Assert.Empty(read.Problems);
        Assert.Contains("PATRONI_ETCD3_HOSTS", Assert.Single(read.Notices));
        Assert.Equal("citus", Assert.Single(fixture.Load(ConfigurationFixture.Minimal, environment: [("PATRONI_CITUS_GROUP", "0")]).Problems).Path);
    }

    [Theory]
    [InlineData("raft.min_timeout=0.8", 800)]
    [InlineData("raft.max_timeout=4", 2000)]
    [InlineData("raft.election_timeout=300ms", 300)]
    public void Patronis_election_timeouts_count(string set, int lowerMs) =>
        Assert.Equal(lowerMs, Load(ConfigurationFixture.Minimal, set, "bootstrap.dcs.ttl=30").Raft.ElectionTimeoutLower.TotalMilliseconds);

    [Theory]
    [InlineData("ECDHE-RSA-AES256-GCM-SHA384:DHE-RSA-AES256-GCM-SHA384:!SSLv1:!SSLv2:!SSLv3:!TLSv1:!TLSv1.1", 2)]
    [InlineData("ECDHE+AESGCM:ECDHE+CHACHA20:!aNULL", 6)]
    [InlineData("HIGH:!DHE:!SHA1:!ECDSA", 5)]
    public void Cipher_strings_mean_what_they_mean_to_OpenSSL(string ciphers, int suites)
    {
        (var read, string? problem) = CipherList.Read(ciphers);
        Assert.Null(problem);
        Assert.Equal(
            suites, read.Count(
                suite => !suite.ToString().StartsWith("TLS_AES", StringComparison.Ordinal) && suite != TlsCipherSuite.TLS_CHACHA20_POLY1305_SHA256));
    }

    private NodeConfiguration Load(string text, params string[] set)
    {
        ConfigurationResult read = fixture.Load(text, set: set);
        Assert.Empty(read.Problems);
        return read.Configuration!;
    }
}
