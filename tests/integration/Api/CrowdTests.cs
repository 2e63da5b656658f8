using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;
using Xunit.Abstractions;

namespace Patroni.Raft.IntegrationTests.Api;

/// <summary>A primary at the usual limit of 1,024 descriptors, and clients that hold as many connections as they can.</summary>
public sealed class CrowdTests(ITestOutputHelper output)
{
    private const int Crowd = 2_500;

    [Theory]
    [InlineData("")]
    [InlineData("GET /primary HTTP/1.1\r\nHost: x\r\nX-Slow: ")]
    [InlineData("POST /failover HTTP/1.1\r\nHost: x\r\nContent-Length: 100000\r\n\r\n{\"candidate\"")]
    [InlineData("GET /primary HTTP/1.1\r\nHost: x\r\n\r\n")]
    public async Task Connections_that_are_held_take_neither_the_lease_nor_the_health_checks(string sent)
    {
        await using var cluster = new TestCluster(new() { DataNodes = 1, Ttl = 10, RetryTimeout = 3 });
        TestNode node = cluster.Nodes[0];
        node.Prefix = ["prlimit", "--nofile=1024:1024"];
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            int postmaster = node.PostmasterId();
            long before = await node.LastEventAsync();
            var held = new List<Socket>();
            try
            {
                byte[] bytes = Encoding.ASCII.GetBytes(sent);
                TimeSpan slowest = default;
                for (int i = 0; i < Crowd; i++)
                {
                    held.Add(await ConnectAsync(node.ApiPort, "127.0.0.3"));
                    await SendAsync(held[^1], bytes);
                    if (i % 100 != 99) continue;
                    foreach (string from in (string[])["127.0.0.2", "127.0.0.3"])
                    {
                        var watch = Stopwatch.StartNew();
                        Assert.StartsWith("HTTP/1.1 200", await PrimaryAsync(node, from));
                        if (watch.Elapsed > slowest) slowest = watch.Elapsed;
                    }
                }
                // A whole lease long nothing else changes either.
                long ttl = (long)(await node.GetAsync("/config")).Json!["ttl"]!;
                for (var watch = Stopwatch.StartNew(); watch.Elapsed < TimeSpan.FromSeconds(ttl);)
                    Assert.StartsWith("HTTP/1.1 200", await PrimaryAsync(node, "127.0.0.3"));
                output.WriteLine(
                    $"{Directory.GetFileSystemEntries($"/proc/{node.AgentId}/fd").Length} descriptors of the agent, slowest answer "
                        + $"{slowest.TotalMilliseconds:0} ms");
            }
            finally
            {
                held.ForEach(static socket => socket.Dispose());
            }
            Assert.True(node.AgentRuns);
            Assert.Equal(postmaster, node.PostmasterId());
            JsonArray events = (JsonArray)(await node.GetAsync($"/events?since={before}")).Json!["events"]!;
            Assert.DoesNotContain(events, static record => (string?)record!["event"]!["type"] is "vacancy_opened" or "leader_elected" or "guard_fenced");
        });
    }

    /// <summary>Whatever took them: for a while no file can be opened and no connection made, and afterwards everything is as before.</summary>
    [Fact]
    public async Task A_while_without_any_descriptor_does_not_end_the_agent_of_a_primary()
    {
        await using var cluster = new TestCluster(new() { DataNodes = 1, Ttl = 30, LoopWait = 1, RetryTimeout = 10 });
        TestNode node = cluster.Nodes[0];
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            int postmaster = node.PostmasterId();
            long before = await node.LastEventAsync();
            await LimitAsync(cluster, node, "8:");
            await Task.Delay(TimeSpan.FromSeconds(6));
            await LimitAsync(cluster, node, "4096:");
            await Wait.UntilAsync("the primary to answer again", async () => node.AgentRuns && await node.IsPrimaryAsync());
            Assert.Equal(1L, await node.SqlAsync("SELECT 1::bigint"));
            Assert.Equal(postmaster, node.PostmasterId());
            JsonArray events = (JsonArray)(await node.GetAsync($"/events?since={before}")).Json!["events"]!;
            Assert.DoesNotContain(events, static record => (string?)record!["event"]!["type"] is "vacancy_opened" or "leader_elected" or "guard_fenced");
        });
    }

    private static async Task LimitAsync(TestCluster cluster, TestNode node, string limit)
    {
        Printed result = await Product.RunProgramAsync(cluster.Root, "prlimit", ["--pid", $"{node.AgentId}", $"--nofile={limit}"]);
        Assert.True(result.ExitCode == 0, result.Error);
    }

    /// <summary>libpq prefers the variable to the password file, and any process of the user can read an environment.</summary>
    [Fact]
    public async Task Passwords_of_the_agents_environment_are_not_handed_on()
    {
        await using var cluster = new TestCluster(ClusterOptions.Calm with { DataNodes = 2, Witness = true });
        foreach (TestNode node in cluster.Nodes) node.Prefix = ["env", "PGPASSWORD=not-the-right-one", "PATRONI_REPLICATION_PASSWORD=replicator-of-test"];
        await cluster.RunAsync(async () =>
        {
            // The replica is cloned and streams: what copied it logged in by the password file.
            await cluster.FormAsync();
            foreach (TestNode node in cluster.DataNodes)
            {
                int[] children = [node.GuardId()!.Value, .. node.PostgresProcesses];
                Assert.True(children.Length > 3);
                foreach (int child in children)
                {
                    // A process that ended meanwhile has no environment.
                    if (ReadEnvironment(child) is { } environment) Assert.DoesNotContain("PASSWORD", environment);
                }
                Assert.Contains("PGPASSWORD", ReadEnvironment(node.AgentId));
            }
        });
    }

    private static string? ReadEnvironment(int process)
    {
        try
        {
            return File.ReadAllText($"/proc/{process}/environ");
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    private static async Task<Socket> ConnectAsync(int port, string from)
    {
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        socket.Bind(new IPEndPoint(IPAddress.Parse(from), 0));
        await socket.ConnectAsync(new IPEndPoint(IPAddress.Loopback, port));
        return socket;
    }

    private static async Task SendAsync(Socket socket, byte[] bytes)
    {
        try
        {
            await socket.SendAsync(bytes);
        }
        catch (SocketException)
        {
            // Closed already: there are that many.
        }
    }

    private static async Task<string> PrimaryAsync(TestNode node, string from)
    {
        using Socket socket = await ConnectAsync(node.ApiPort, from);
        await socket.SendAsync(Encoding.ASCII.GetBytes("GET /primary HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"));
        byte[] buffer = new byte[8192];
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(60));
        return Encoding.ASCII.GetString(buffer, 0, await socket.ReceiveAsync(buffer, limit.Token));
    }
}
