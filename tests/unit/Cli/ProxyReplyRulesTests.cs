using System.Text.RegularExpressions;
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

    /// <summary>Only PostgreSQL 18 reports search_path to its clients.</summary>
    [Theory]
    [InlineData("1.21", 18, true)]
    [InlineData("1.21", 17, false)]
    [InlineData("1.18", 18, false)]
    public void PgBouncer_tracks_the_search_path_where_the_versions_allow_it(string pooler, int major, bool isTracked)
    {
        var plan = new ProxyPlan { Address = "p", PoolerPort = 6432, PoolerVersion = Version.Parse(pooler) };
        ProxyReply cluster = Cluster with { Server = new(major, 100, 1, [], "", true) };
        string settings = new PgBouncerFiles("main", "/absent", plan, cluster).Render()[^1].Text;
        Assert.Equal(isTracked, settings.Contains("search_path"));
        Assert.DoesNotContain("server_reset_query_always", settings);
    }

    /// <summary>HAProxy 3.3 sends the Host header as the server name by default, and rejects two sections of one name.</summary>
    [Fact]
    public void HAProxy_files_also_fit_the_versions_from_3_3()
    {
        ProxyReply cluster = Cluster with { Members = [Member with { ApiUrl = "https://a.example:8008/patroni" }] };
        string generated = new HaproxyFiles("main", "/absent", new(), cluster, new("/absent", static _ => [])).Render()[^1].Text;
        Assert.Matches(@"\.if version_atleast\(3\.3\)\s+default-server no-sni-auto\s+\.endif\s+server a .* verifyhost a\.example", generated);

        static string Shipped(string name) => File.ReadAllText(Path.Combine(RepositoryFiles.Root, "packaging", name));
        Assert.All([generated, Shipped("haproxy.cfg"), Shipped("kubernetes.yml")], static text => Assert.Distinct(
            Regex.Matches(text, @"(?m)^ *(?:frontend|backend|listen) (\S+)").Select(static section => section.Groups[1].Value)));
    }

    [Fact]
    public void Only_the_operator_turns_off_TLS()
    {
        var plan = new ProxyPlan { HasManagedTls = true };
        Assert.Throws<CliException>(() => ProxyReplyRules.Require(Cluster, plan, isUnattended: true));
        Assert.Same(Cluster, ProxyReplyRules.Require(Cluster, plan, isUnattended: false));
    }
}
