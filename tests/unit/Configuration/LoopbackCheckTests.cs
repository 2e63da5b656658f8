using System.Net;
using Patroni.Raft.Agent.Configuration;
using Xunit;

namespace Patroni.Raft.UnitTests.Configuration;

public sealed class LoopbackCheckTests
{
    [Theory]
    [InlineData("restapi.listen raft.self_addr postgresql.listen", "raft.partner_addrs=[remote:7008]")]
    [InlineData("restapi.listen postgresql.listen", "raft.partner_addrs=[]", "raft.join=http://remote:8008", "raft.bind_addr=0.0.0.0:7008")]
    [InlineData("raft.self_addr", "raft.partner_addrs=[remote:7008]", "restapi.listen=0.0.0.0:8008", "postgresql.listen=db1,10.0.0.1:5432")]
    [InlineData("", "raft.partner_addrs=[db1:7009]")]
    [InlineData("", "raft.partner_addrs=[unknown:7008]")]
    [InlineData("", "raft.partner_addrs=[]")]
    public void Own_name_on_loopback_is_a_problem_when_a_peer_is_on_another_machine(string paths, params string[] set)
    {
        using var fixture = new ConfigurationFixture();
        var node = fixture.Load(ConfigurationFixture.Minimal.Replace("127.0.0.1", "db1"), set: ["raft.password=x", .. set]).Configuration!;
        var problems = LoopbackCheck.Of(node, static host => host switch
        {
            "db1" => [IPAddress.Parse("127.0.1.1")],
            "remote" => [IPAddress.Parse("10.0.0.2")],
            _ => [],
        });
        Assert.Equal(paths, string.Join(' ', problems.Select(static problem => problem.Path)));
    }

    [Theory]
    [InlineData("restapi.connect_address", "203.0.113.2", "restapi.connect_address=127.0.0.1:8008")]
    [InlineData("postgresql.connect_address", "203.0.113.2", "postgresql.connect_address=localhost:5432")]
    [InlineData("", "203.0.113.2", "restapi.connect_address=198.51.100.1:18008")]
    [InlineData("", "127.0.0.2", "restapi.connect_address=127.0.0.1:8008")]
    public void Advertised_loopback_is_a_problem_when_a_peer_is_on_another_machine(string paths, string peer, string address)
    {
        using var fixture = new ConfigurationFixture();
        var node = fixture.Load(ConfigurationFixture.Minimal.Replace("127.0.0.1", "203.0.113.1"),
            set: ["raft.password=x", $"raft.partner_addrs=[{peer}:7008]", address]).Configuration!;
        Assert.Equal(paths, string.Join(' ', LoopbackCheck.Of(node).Select(static problem => problem.Path)));
    }
}
