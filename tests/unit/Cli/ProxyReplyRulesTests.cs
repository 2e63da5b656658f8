using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Proxies;
using Xunit;

namespace Patroni.Raft.UnitTests.Cli;

/// <summary>The descriptions of a cluster that must not become the files of a proxy.</summary>
public sealed class ProxyReplyRulesTests
{
    private static readonly ProxyMember Member = new("a", "10.0.0.1", 5432, "http://10.0.0.1:8008/patroni");
    private static readonly ProxyReply Cluster = new(new("p", 5000, 7000, 0, "p", [], []), [Member], "", false, false, false, "postgres");

    [Fact]
    public void Damaged_descriptions_are_refused()
    {
        Assert.Same(Cluster, ProxyReplyRules.Require(Cluster, new(), isUnattended: true));
        ProxyReply[] damaged =
        [
            Cluster with { Members = [] },
            Cluster with { Members = [Member with { Host = "a\n    bind :80" }] },
            Cluster with { Members = [Member with { Port = 0 }] },
            Cluster with { Members = [Member with { ApiUrl = "no address" }] },
            Cluster with { Members = [Member with { ApiUrl = "https://10.0.0.1:8008/patroni" }] },
            Cluster with { Database = "postgres\n[pgbouncer]" },
            Cluster with { Roots = "no certificate" },
            Cluster with { Secrets = new("ab", "cd", Second: new("\"", "cd")) },
            Cluster with { Secrets = new("ab", "cd", "no certificate") },
        ];
        Assert.All(damaged, static cluster => Assert.Throws<CliException>(() => ProxyReplyRules.Require(cluster, new(), isUnattended: false)));
    }

    [Fact]
    public void Only_the_operator_turns_off_TLS()
    {
        var plan = new ProxyPlan { HasManagedTls = true };
        Assert.Throws<CliException>(() => ProxyReplyRules.Require(Cluster, plan, isUnattended: true));
        Assert.Same(Cluster, ProxyReplyRules.Require(Cluster, plan, isUnattended: false));
    }
}
