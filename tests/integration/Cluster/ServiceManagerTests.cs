using System.Collections.Concurrent;
using System.Net.Sockets;
using System.Text;
using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>What an agent tells the service manager that started it, at a socket as systemd gives it to a unit of <c>Type=notify</c>.</summary>
public sealed class ServiceManagerTests
{
    [Fact]
    public async Task A_unit_is_started_reloaded_and_stopped_and_says_what_its_node_is()
    {
        await using var cluster = new TestCluster(new() { DataNodes = 1 });
        TestNode node = cluster["node1"];
        using var manager = new NotifySocket(Path.Combine(cluster.Root, "notify"));
        // SIGHUP must reload even if the agent inherits it as ignored, as under nohup.
        node.Prefix = ["env", "--ignore-signal=HUP", $"NOTIFY_SOCKET={manager.Path}"];
        await cluster.RunAsync(async () =>
        {
            node.Start();
            await manager.HearAsync("READY=1");
            Assert.Equal(200, (await node.GetAsync("/liveness")).Status);
            await manager.HearAsync("STATUS=primary, timeline 1");

            node.SignalAgent(ProcessControl.SigHup);
            await ReloadAsync();
            Assert.Equal(202, (await Rest.SendAsync(HttpMethod.Post, node.ApiUrl + "/reload", new JsonObject())).Status);
            await ReloadAsync();

            // The guard, and PostgreSQL below it, may say nothing of the unit in the agent's name.
            Assert.DoesNotContain("NOTIFY_SOCKET", await File.ReadAllTextAsync($"/proc/{node.GuardId()}/environ"));

            node.SignalAgent(ProcessControl.SigTerm);
            await manager.HearAsync("STOPPING=1");
            Assert.Equal(0, await node.AgentExitAsync());
        });

        async Task ReloadAsync()
        {
            string begun = await manager.HearAsync("RELOADING=1");
            Assert.Contains("\nMONOTONIC_USEC=", begun);
            await manager.HearAsync("READY=1");
        }
    }

    /// <summary>A group begins when all its first nodes run, and whoever starts them one after the other waits for each unit.</summary>
    [Fact]
    public async Task The_first_node_of_a_group_does_not_hold_up_the_start_of_the_others()
    {
        await using var cluster = new TestCluster(new() { DataNodes = 1, Witness = true });
        using var manager = new NotifySocket(Path.Combine(cluster.Root, "notify"));
        cluster["node1"].Prefix = ["env", $"NOTIFY_SOCKET={manager.Path}"];
        await cluster.RunAsync(async () =>
        {
            cluster["node1"].Start();
            Assert.Contains("STATUS=waiting for", await manager.HearAsync("READY=1"));
            cluster["witness1"].Start();
            await manager.HearAsync("STATUS=primary, timeline 1");
        });
    }

    /// <summary>The other end: takes messages in the order in which they arrive.</summary>
    private sealed class NotifySocket : IDisposable
    {
        private readonly Socket socket = new(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
        private readonly ConcurrentQueue<string> heard = new();

        public NotifySocket(string path)
        {
            Path = path;
            socket.Bind(new UnixDomainSocketEndPoint(path));
            _ = ListenAsync();
        }

        public string Path { get; }

        /// <summary>The next message with a line; what came before it is gone.</summary>
        public Task<string> HearAsync(string line) => Wait.ForAsync($"the service manager to hear {line}", () =>
        {
            while (heard.TryDequeue(out string? message))
                if (message.Split('\n').Contains(line)) return Task.FromResult<string?>(message);
            return Task.FromResult<string?>(null);
        });

        public void Dispose() => socket.Dispose();

        private async Task ListenAsync()
        {
            byte[] buffer = new byte[4096];
            try
            {
                while (true) heard.Enqueue(Encoding.UTF8.GetString(buffer, 0, await socket.ReceiveAsync(buffer)));
            }
            catch (Exception e) when (e is SocketException or ObjectDisposedException)
            {
                // The test is over.
            }
        }
    }
}
