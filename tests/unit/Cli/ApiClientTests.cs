using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Cli;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Tests.Shared;
using Xunit;

namespace Patroni.Raft.UnitTests.Cli;

/// <summary>Nodes that are dead, hung or cut off do not keep the command line from the others.</summary>
public sealed class ApiClientTests : IAsyncLifetime, IDisposable
{
    private static readonly CtlSettings Plain = new()
    { Authentication = null, Insecure = false, CaCert = null, CertFile = null, KeyFile = null, KeyFilePassword = null };

    private readonly TcpListener hung = new(IPAddress.Loopback, 0); // Takes connections as a stopped process does: the kernel answers for it.
    private FakeApi api = null!;

    public async Task InitializeAsync()
    {
        hung.Start();
        api = await FakeApi.StartAsync();
    }

    public async Task DisposeAsync() => await api.DisposeAsync();

    public void Dispose() => hung.Dispose();

    private Uri Hung => new($"http://127.0.0.1:{((IPEndPoint)hung.LocalEndpoint).Port}");

    private static Uri Dead => new("http://127.0.0.1:1");

    private ApiClient Client(params Uri[] nodes) => new(nodes, Plain, false, "");

    [Fact]
    public async Task A_read_does_not_wait_for_a_hung_node()
    {
        TimeSpan best = TimeSpan.MaxValue;
        // The next node is asked after a quarter of a second, and a hung one has 5 s. The best of several: how busy the machine is with other things is not
        // measured.
        for (int round = 0; round < 5 && best >= TimeSpan.FromSeconds(4); round++)
        {
            using var fresh = Client(Hung, Dead, new Uri(api.Url));
            var watch = Stopwatch.StartNew();
            Assert.Equal(200, (await fresh.GetAsync("/cluster", default)).Status);
            if (watch.Elapsed < best) best = watch.Elapsed;
        }
        SpeedLimit.Check("The read", best.TotalMilliseconds, 4000, busyLimit: 4900);
        using var client = Client(Hung, Dead, new Uri(api.Url));
        await client.GetAsync("/cluster", default);

        // Whoever answered is asked first from now on: the hung one gets nothing more, unless a busy machine takes that quarter of a second for the answer.
        var isSpared = false;
        for (var round = 0; round < 20 && !isSpared; round++)
        {
            while (hung.Pending())
            {
                (await hung.AcceptTcpClientAsync()).Dispose();
            }

            await client.GetAsync("/config", default);
            isSpared = !hung.Pending();
        }

        Assert.True(isSpared);
    }

    [Fact]
    public async Task A_change_goes_past_a_hung_node_without_being_sent_to_it()
    {
        api.Answers["POST /switchover"] = (200, "done");
        using var client = Client(Dead, new Uri(api.Url));
        Assert.Equal("done", (await client.ChangeAsync(Hung, HttpMethod.Post, "/switchover", null, default)).Body);
        Assert.Equal(["POST /switchover"], api.Requests);
        using var connection = await hung.AcceptTcpClientAsync();
        using var reader = new StreamReader(connection.GetStream());
        Assert.StartsWith("HEAD /liveness", await reader.ReadLineAsync());
    }

    [Fact]
    public async Task A_change_for_one_node_says_that_it_cannot_be_reached()
    {
        using var client = Client(new Uri(api.Url));
        var refusal = await Assert.ThrowsAsync<CliException>(() => client.ChangeOnlyAsync(Dead, HttpMethod.Post, "/restart", null, default));
        Assert.Equal("127.0.0.1:1 refused the connection. Check that the agent is running and listens on this port.", refusal.Message);
    }

    [Fact]
    public async Task Without_any_answer_every_node_and_the_origin_are_named()
    {
        using var client = new ApiClient([Dead, Hung], Plain, false, "/etc/x.yml");
        var refusal = await Assert.ThrowsAsync<CliException>(() => client.GetAsync("/cluster", default));
        Assert.Equal(
            "No node can be reached (addresses from /etc/x.yml):\n  127.0.0.1:1 refused the connection. Check that the agent is running and listens on this port.\n"
                + $"  {Hung.Authority} did not respond in time. Check the host, the agent and the firewall.", refusal.Message);
    }

    [Fact]
    public async Task A_node_that_is_cut_off_is_passed_over_and_believed_only_with_a_warning()
    {
        await using var cutOff = await FakeApi.StartAsync();
        cutOff.Answers["GET /patroni"] = (200, """{"raft": {"leader": null}}""");
        cutOff.Answers["GET /cluster"] = (200, """{"members": [], "scope": "old"}""");
        // Also when it would answer sooner than the node that knows better.
        using var past = new ManualResetEventSlim();
        cutOff.Answered = key =>
        {
            if (key == "GET /cluster") past.Set();
        };
        api.Answered = key =>
        {
            if (key == "GET /cluster") past.Wait(TimeSpan.FromSeconds(1));
        };
        var warnings = new List<string>();
        using (var both = new ClusterClient(new FoundCluster(null, [new Uri(cutOff.Url), new Uri(api.Url)], Plain, ""), false, warnings.Add))
        {
            Assert.Equal("lab", (await both.ReadAsync(default)).Scope);
            Assert.Empty(warnings);
        }

        using var alone = new ClusterClient(new FoundCluster(null, [new Uri(cutOff.Url), Dead], Plain, ""), false, warnings.Add)
        { ElectionPatience = TimeSpan.Zero };
        Assert.Equal("old", (await alone.ReadAsync(default)).Scope);
        Assert.Contains("No reachable node has contact with a majority", Assert.Single(warnings));
    }

    [Fact]
    public async Task An_election_is_no_reason_to_warn()
    {
        await using var electing = await FakeApi.StartAsync();
        electing.Answers["GET /patroni"] = (200, """{"raft": {"leader": null}}""");
        // Between two looks the group has elected.
        electing.Answered = key =>
        {
            if (key == "GET /cluster") electing.Answers["GET /patroni"] = (200, """{"raft": {"leader": "10.0.0.1:7008"}}""");
        };
        var warnings = new List<string>();
        using var client = new ClusterClient(new FoundCluster(null, [new Uri(electing.Url)], Plain, ""), false, warnings.Add)
        { ElectionPatience = TimeSpan.FromMinutes(1) };
        await client.ReadAsync(default);
        Assert.Empty(warnings);
    }

    [Fact]
    public async Task The_others_are_asked_when_the_only_node_that_was_named_has_just_begun()
    {
        await using var begun = await FakeApi.StartAsync();
        begun.Answers["GET /patroni"] = (200, """{"raft": {"leader": null}}""");
        begun.Answers["GET /cluster"] = (200,
            $$"""{"members": [{"name": "node0", "role": "leader", "state": "running", "api_url": "{{api.Url}}/patroni"}], "scope": "old"}""");
        var warnings = new List<string>();
        using var client = new ClusterClient(new FoundCluster(null, [new Uri(begun.Url)], Plain, ""), false, warnings.Add)
        { ElectionPatience = TimeSpan.FromMinutes(1) };
        Assert.Equal("lab", (await client.ReadAsync(default)).Scope);
        Assert.Empty(warnings);
    }

    [Fact]
    public async Task Slow_key_derivation_does_not_count_against_the_node()
    {
        using ApiClient client = new([new(api.Url.ToString())], Plain, false, "")
        {
            Key = new(static () =>
            {
                Thread.Sleep(TimeSpan.FromSeconds(6));
                return null;
            }),
        };
        Assert.NotNull(await client.TryGetAsync(client.Nodes[0], "/raft/members", default));
    }

    [Fact]
    public async Task Wait_without_a_total_limit_ends_when_the_node_hangs()
    {
        using ApiClient client = Client(Hung);
        Assert.Equal(NodeAccess.Down, (await client.AskSlowAsync(Hung, "/site", default)).Access);
    }
}
