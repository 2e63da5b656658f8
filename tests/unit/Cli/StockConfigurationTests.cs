using Patroni.Raft.Cli.Proxies;
using Xunit;

namespace Patroni.Raft.UnitTests.Cli;

/// <summary>Which units of a distribution <c>proxy setup</c> may disable, and which ports it must leave to them.</summary>
public sealed class StockConfigurationTests
{
    private const string Example = """
        frontend main
            bind *:5000
        backend static
            server      static 127.0.0.1:4331 check
        backend app
            server  app1 127.0.0.1:5001 check
            server  app2 127.0.0.1:5002 check
            server  app3 127.0.0.1:5003 check
            server  app4 127.0.0.1:5004 check

        """;

    [Theory]
    [InlineData("global\n    daemon\n#   bind *:80\n", false, "")]
    [InlineData(Example, false, "5000")]
    [InlineData(Example + "    server app5 10.0.0.5:80\n", true, "5000")]
    [InlineData(Example + "listen stats\n    bind :::7000 v4v6\n", true, "5000 7000")]
    [InlineData("listen web\n\tbind 10.0.0.1:80,[::1]:4999-5001 ssl\n", true, "80 4999 5000 5001")]
    [InlineData("listen local\n    bind /run/web.sock\n", true, "")]
    public void Haproxy_is_used_if_it_has_a_listener_that_is_not_the_example(string text, bool isUsed, string ports)
    {
        StockConfiguration found = StockConfiguration.OfHaproxy(text);
        Assert.Equal((isUsed, ports), (found.IsUsed, string.Join(' ', found.Ports)));
    }

    [Theory]
    [InlineData("[databases]\n;app = host=db\n\n[pgbouncer]\n;listen_port = 1\n", false, 6432)]
    [InlineData("[databases]\n; ours\napp = host=db\n[pgbouncer]\nlisten_port = 6543\n", true, 6543)]
    [InlineData("%include /etc/pgbouncer/more.ini\n", true, 6432)]
    public void PgBouncer_is_used_if_it_may_have_a_database(string text, bool isUsed, int port)
    {
        StockConfiguration found = StockConfiguration.OfPgBouncer(text);
        Assert.Equal((isUsed, port), (found.IsUsed, Assert.Single(found.Ports)));
    }
}
