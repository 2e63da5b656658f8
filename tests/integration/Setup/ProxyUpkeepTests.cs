using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Backups;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Setup;

/// <summary>A proxy through the later changes of its cluster.</summary>
public sealed class ProxyUpkeepTests
{
    [Fact]
    public Task Switchover_works_after_a_change_of_the_Raft_password() => SetupCluster.RunAsync(async cluster =>
    {
        const string New = "the new password of the Raft group";
        (SetupNode a, SetupNode b) = (cluster["a"], cluster["b"]);
        using var proxy = new ProxyMachine(cluster);
        await cluster.MustAsync(["join", await InitAsync(cluster, proxy, a), .. b.Options]);
        await proxy.SetUpAsync();
        await b.IsQuorumStandbyAsync();

        await SetPasswordsAsync(cluster, a.Configuration.Raft.Password!, New, a, b);
        Assert.Contains(ProxyMachine.Address, (await cluster.MustAsync("secrets", "-c", a.File)).Error);
        await proxy.SetUpAsync();
        Assert.Equal("", (await cluster.MustAsync("secrets", "-c", a.File)).Error);
        await SetPasswordsAsync(cluster, New, New, a, b);

        await cluster.MustAsync("switchover", "--candidate", "b", "--force", "-c", a.File);
        await proxy.AwaitAnswerAsync(proxy.PoolerPort, b);
        Assert.Contains("clients_held", (await b.GetAsync("/events")).Body);

        // The proxy needs no token, and then drops the old password.
        await proxy.SetUpAsync();
        await proxy.AwaitAnswerAsync(proxy.PoolerPort, b);
        Assert.Single(JsonNode.Parse(await File.ReadAllTextAsync($"{proxy.Directory}/main.proxy.json"))!["tokens"]!.AsArray());
    });

    /// <summary>Sets up one member and the proxy. Returns a join token.</summary>
    private static async Task<string> InitAsync(SetupCluster cluster, ProxyMachine proxy, SetupNode node)
    {
        string token = SetupCluster.TokenIn(await cluster.MustAsync(["init", "main", "--production", .. node.Options]));
        await cluster.SetAsync(node, "ttl=60");
        await node.SqlAsync("CREATE USER app PASSWORD 'app'");
        await node.SqlAsync("CREATE DATABASE app OWNER app");
        await TlsClients.SaveRootsAsync(cluster, node);
        await proxy.SetUpAsync([await cluster.TokenAsync(node), .. proxy.Options]);
        return token;
    }

    /// <summary>A second password that equals the first counts as absent.</summary>
    private static async Task SetPasswordsAsync(SetupCluster cluster, string first, string second, params SetupNode[] nodes)
    {
        foreach (SetupNode node in nodes)
        {
            node.Edit($$$"""{"raft": {"password": "{{{first}}}", "second_password": "{{{second}}}"}}""");
            await cluster.MustAsync("reload", "main", node.Name, "--force", "-c", node.File);
        }
    }
}
