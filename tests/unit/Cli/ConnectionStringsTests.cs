using Patroni.Raft.Agent.Tls;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Verbs;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Tls;
using Xunit;

namespace Patroni.Raft.UnitTests.Cli;

/// <summary>The addresses and the settings that <c>dsn --driver</c> prints.</summary>
public sealed class ConnectionStringsTests
{
    private const string Members = "a:5432,b:5432,c:5432";

    private static readonly TlsState Tls = new(1, TlsMode.Required, CertificateIssuer.NewAuthority(DateTimeOffset.UtcNow));

    /// <summary>A proxy is written as ADDRESS or ADDRESS>ENDPOINT.</summary>
    [Theory]
    [InlineData(null, null, "", Members, Members, null)]
    [InlineData(null, "vip", "", "vip:5432", Members, null)]
    [InlineData("db", "vip", "", "db:5432", Members, null)]
    [InlineData(null, null, "p", Members, Members, "p:6432")]
    [InlineData(null, "vip", "a b c", "vip:5432", Members, "a:6432")]
    [InlineData("db", "vip", "a>db b>db c>db", "db:5000", "db:5001", "db:6432")]
    [InlineData(null, null, "app p>db q>db", "db:5000", "db:5001", "db:6432")]
    [InlineData("db", null, "p>db", Members, Members, "db:6432")]
    [InlineData("db", "vip", "p>db", "vip:5432", Members, "db:6432")]
    [InlineData(null, null, "q>p p", Members, Members, "q:6432")]
    public void Only_the_pool_can_depend_on_one_host(string? endpoint, string? vip, string proxies, string primary, string readers, string? pool)
    {
        TlsReply cluster = Cluster(proxies) with { VirtualAddress = endpoint ?? vip, VirtualIp = vip };
        ConnectionStrings session = ConnectionStrings.Of(cluster), reading = ConnectionStrings.Of(cluster, ClientUse.Reading);

        Assert.Equal((primary, readers), (Servers(session), Servers(reading)));
        Assert.Equal((null, null), (session.OneHostWarning, reading.OneHostWarning));
        if (pool is null)
        {
            Assert.Throws<CliException>(() => ConnectionStrings.Of(cluster, ClientUse.Pool));
            return;
        }
        ConnectionStrings pooled = ConnectionStrings.Of(cluster, ClientUse.Pool);
        Assert.Equal((pool, primary == "db:5000"), (Servers(pooled), pooled.OneHostWarning is null));
    }

    [Theory]
    [InlineData("p>db")]
    [InlineData("p>db q>db")]
    [InlineData("p q")]
    public void A_load_balancer_to_the_members_keeps_its_port_beside_proxies(string proxies)
    {
        TlsReply cluster = Cluster(proxies) with { VirtualAddress = "db", DirectEndpoint = "db" };

        Assert.Equal("db:5432", Servers(ConnectionStrings.Of(cluster)));
        Assert.Equal(Members, Servers(ConnectionStrings.Of(cluster, ClientUse.Reading)));
        Assert.Equal("p:6432", Servers(ConnectionStrings.Of(cluster, ClientUse.Pool)));
    }

    [Fact]
    public void An_endpoint_is_shared_only_on_the_ports_that_two_proxies_have()
    {
        TlsReply cluster = Cluster("p>db q>db");
        cluster = cluster with { Proxies = [cluster.Proxies![0] with { PoolerPort = 0, ReplicaPort = 0 }, cluster.Proxies[1]] };

        Assert.Equal("db:5000", Servers(ConnectionStrings.Of(cluster)));
        Assert.Equal(Members, Servers(ConnectionStrings.Of(cluster, ClientUse.Reading)));
        Assert.Equal("q:6432", Servers(ConnectionStrings.Of(cluster, ClientUse.Pool)));
    }

    [Fact]
    public void A_driver_for_one_host_gets_a_proxy_only_as_the_last_choice_and_with_a_warning()
    {
        ConnectionStrings Of(TlsReply cluster, ClientUse use = ClientUse.Session) => ConnectionStrings.Of(cluster, use, needsOneHost: true);

        Assert.Equal("vip:5432", Servers(Of(Cluster("p q") with { VirtualIp = "vip" })));
        Assert.Equal(("p:5000", "p:5001"), (Servers(Of(Cluster("p q"))), Servers(Of(Cluster("p q"), ClientUse.Reading))));
        Assert.NotNull(Of(Cluster("p q")).OneHostWarning);
        Assert.Throws<CliException>(() => Of(Cluster("")).For("node-postgres", 10_000));
    }

    [Fact]
    public void A_broken_proxy_is_not_named_while_another_is_left()
    {
        ProxyInfo[] verdicts = [new("p", "p", 5000, "broken", [], 6432), new("q", "q", 5000, "unknown", [], 6432)];
        Assert.Equal("q:6432", Servers(ConnectionStrings.Of(DsnVerb.WithBrokenProxiesLast(Cluster("p q"), verdicts), ClientUse.Pool)));
    }

    [Fact]
    public void Readers_avoid_a_replica_with_noloadbalance_but_keep_the_primary()
    {
        SettingMap tags = SettingJson.ParseObject("""{"noloadbalance": true}""", [])!;
        ClusterMember[] listed = [new("a", "leader", Tags: tags), new("b", "replica", Tags: tags), new("c", "replica")];
        TlsReply cluster = DsnVerb.WithoutExcludedReplicas(Cluster(""), ClusterView.From(new(listed), null));
        Assert.Equal("a:5432,c:5432", Servers(ConnectionStrings.Of(cluster, ClientUse.Reading)));
    }

    /// <summary>A timeout that cancels a commit and waits for the answer would report success.</summary>
    [Fact]
    public void Every_string_verifies_the_server_and_ends_a_timeout_with_an_error() => Assert.All(
        from proxies in new[] { "p", "p>db q>db" }
        from use in Enum.GetValues<ClientUse>()
        select (Cluster: Cluster(proxies), Use: use),
        static one =>
        {
            ConnectionStrings strings = ConnectionStrings.Of(one.Cluster, one.Use);
            string npgsql = strings.For("npgsql", 10_000), jdbc = strings.For("jdbc", 10_000), libpq = strings.Libpq();
            string node = ConnectionStrings.Of(one.Cluster, one.Use, needsOneHost: true).For("node-postgres", 10_000);

            Assert.Contains("Command Timeout=40;Cancellation Timeout=-1", npgsql);
            Assert.Contains("socketTimeout=30", jdbc);
            Assert.Contains("query_timeout=30000", node);
            Assert.Contains("SSL Mode=VerifyFull", npgsql);
            Assert.All([jdbc, libpq, node], static text => Assert.Contains("sslmode=verify-full", text));
            Assert.All([npgsql, jdbc, libpq, node], static text => Assert.DoesNotContain("statement_timeout", text));
            Assert.Equal(one.Use == ClientUse.Pool, jdbc.Contains("prepareThreshold=0"));
            Assert.Equal(one.Use != ClientUse.Reading, libpq.Contains("read-write"));
        });

    [Fact]
    public void Only_the_pool_is_verified_if_PostgreSQL_has_the_certificate_of_the_operator()
    {
        TlsReply cluster = Cluster("p>db q>db") with { HasOwnCertificate = true };
        Assert.Equal(ServerTrust.Encrypted, ConnectionStrings.Of(cluster).Tls);
        Assert.Equal(ServerTrust.Verified, ConnectionStrings.Of(cluster, ClientUse.Pool).Tls);
    }

    [Theory]
    [InlineData("--pooled")]
    [InlineData("--driver libpq --pooled --unpooled")]
    [InlineData("--driver libpq --pooled --role replica")]
    [InlineData("--driver libpq --role any")]
    [InlineData("--driver libpq --all")]
    public async Task Contradicting_options_are_refused(string options)
    {
        await using FakeApi api = await FakeApi.StartAsync();
        (int code, string output, _) = await api.RunAsync($"dsn {options}");
        Assert.Equal((2, ""), (code, output));
    }

    private static string Servers(ConnectionStrings strings) => string.Join(',', strings.Route.Servers);

    private static TlsReply Cluster(string proxies) => new(
        [new("a", "", false, "a", 5432), new("b", "", false, "b", 5432), new("c", "", false, "c", 5432), new("witness", "", true)], Tls,
        Proxies:
        [
            .. from proxy in proxies.Split(' ', StringSplitOptions.RemoveEmptyEntries)
               let names = proxy.Split('>')
               select new ProxyHost(names[0], 5000, 7000, 6432, names[^1], [], ["ca"]) { ReplicaPort = 5001 },
        ]);
}
