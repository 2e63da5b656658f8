using System.Net;
using System.Net.Sockets;
using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>An agent that cannot work says so: exit code not 0, a message that names the key, nothing changed on disk.</summary>
public sealed class StartRefusalTests
{
    [Theory]
    [InlineData("postgresql.bin_dir", "\"/nonexistent/bin\"")]
    [InlineData("raft.data_dri", "\"/tmp/x\"")]
    [InlineData("raft.self_addr", "7008")]
    [InlineData("restapi.listen", "[1, 2]")]
    [InlineData("bootstrap.dcs.ttl", "\"soon\"")]
    [InlineData("bootstrap.dcs.loop_wait", "-1")]
    [InlineData("postgresql.authentication.superuser.username", "{}")]
    [InlineData("restapi.verfy_client", "\"required\"")]
    [InlineData("postgresql.parameters.ssl_cert_fle", "\"server.crt\"")]
    [InlineData("bootstrap.dcs.postgresql.parameters.pasword_encryption", "\"scram-sha-256\"")]
    public Task A_wrong_value_or_an_unsafe_misspelling_is_named(string key, string value) =>
        RefusedAsync(key, section => Set(section, key, JsonNode.Parse(value)!));

    [Theory]
    [InlineData("restapi.listen")]
    [InlineData("raft.self_addr")]
    [InlineData("postgresql.listen")]
    public async Task A_port_in_use_is_named(string key)
    {
        using var other = new TcpListener(IPAddress.Loopback, 0);
        other.Start();
        await RefusedAsync(key, section => Set(section, key, $"127.0.0.1:{((IPEndPoint)other.LocalEndpoint).Port}"));
    }

    [Fact]
    public async Task Agent_refuses_to_run_in_its_data_directory()
    {
        await using TestCluster cluster = new(new() { DataNodes = 1 });
        TestNode node = cluster.Nodes[0];
        node.Prefix = ["env", "-C", Directory.CreateDirectory(node.DataDirectory).FullName];
        node.Start();
        Assert.Equal(1, await node.AgentExitAsync());
        Assert.Contains("postgresql.data_dir", await File.ReadAllTextAsync(node.Log));
    }

    [Fact]
    public Task A_port_in_use_by_somebody_else_keeps_PostgreSQL_from_starting_and_the_member_says_so() =>
    TestCluster.RunAsync(new() { DataNodes = 1 }, async cluster =>
    {
        TestNode node = cluster.Nodes[0];
        bool knowsJson = (int)(await node.SqlAsync("SELECT current_setting('server_version_num')::int"))! >= 150_000;
        foreach (string destination in knowsJson ? new[] { "stderr", "csvlog", "jsonlog" } : ["stderr", "csvlog"])
        {
            // Where packages and people have PostgreSQL write, and not where the agent sees its output.
            string logs = Path.Combine(cluster.Root, $"elsewhere-{destination}");
            Assert.Equal(200, (await cluster.PatchConfigAsync(JsonNode.Parse(
                $$$$"""{"postgresql": {"parameters": {"logging_collector": "on", "log_destination": "{{{{destination}}}}", "log_directory": "{{{{logs}}}}"}}}""")!)).Status);
            await Wait.UntilAsync("the change to be written",
                () => Task.FromResult(File.ReadAllText(Path.Combine(node.DataDirectory, "postgresql.conf")).Contains(logs, StringComparison.Ordinal)));
            node.Crash();
            var other = new TcpListener(IPAddress.Loopback, node.PostgresPort);
            other.Start();
            node.Start();
            await Wait.UntilAsync("the member to report that PostgreSQL does not start", async () =>
                (await node.GetAsync("/patroni")).Json is { } status && (string?)status["state"] == "start failed"
                && ((string?)status["raft"]!["note"] ?? "").Contains("could not create any TCP/IP sockets", StringComparison.Ordinal));
            other.Stop();
            await cluster.WholeAsync();
        }
    });

    /// <summary>
    /// The same node once more, and a node of another cluster on this machine that was given the directory of the first by mistake: its agent would take the
    /// primary for one without a lease.
    /// </summary>
    [Fact]
    public async Task A_second_agent_for_one_data_directory_is_refused_and_the_primary_in_it_goes_on()
    {
        await using var cluster = new TestCluster(ClusterOptions.Calm with { DataNodes = 1 });
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            TestNode first = cluster.Nodes[0];
            string epoch = await cluster.EpochAsync(), link = first.DataDirectory + ".link";
            int postmaster = first.PostmasterId();
            Printed again = await Product.RunAsync(cluster.Root, ["run", cluster.File, "--name", first.Name]);
            Assert.NotEqual(0, again.ExitCode);
            Assert.NotEmpty(again.Error);

            File.CreateSymbolicLink(link, first.DataDirectory);
            JsonObject document = Merged(cluster.Document, new TestNode(cluster, "other", false).Section());
            document["name"] = "other";
            document["scope"] = "another";
            document["postgresql"]!["data_dir"] = link;
            string file = Path.Combine(cluster.Root, "other.json");
            await File.WriteAllTextAsync(file, document.ToJsonString());

            Printed refused = await Product.RunAsync(cluster.Root, ["run", file]);
            Assert.NotEqual(0, refused.ExitCode);
            Assert.Contains("postgresql.data_dir", refused.Error, StringComparison.Ordinal);
            Assert.Contains(first.Name, refused.Error, StringComparison.Ordinal);
            await cluster.WholeAsync();
            Assert.Equal((postmaster, epoch), (first.PostmasterId(), await cluster.EpochAsync()));
        });
    }

    [Fact]
    public async Task A_node_with_the_name_of_another_is_refused_and_the_other_goes_on()
    {
        await using var cluster = new TestCluster(ClusterOptions.Calm with { DataNodes = 1 });
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            TestNode first = cluster.Nodes[0];
            string epoch = await cluster.EpochAsync();
            TestNode second = cluster.AddNode("node2", [first.ApiUrl]);
            // The same name from a file of its own.
            string file = Path.Combine(cluster.Root, "second.json");
            var section = (JsonObject)cluster.Document["nodes"]!["node2"]!.DeepClone();
            section["name"] = first.Name;
            JsonObject document = Merged(cluster.Document, section);
            await File.WriteAllTextAsync(file, document.ToJsonString());
            second.Start(file);
            await Wait.UntilAsync("the second node's API", async () => (await second.GetAsync("/liveness")).Status != 0);
            Printed added = await Product.RunAsync(cluster.Root, ["raft", "add", second.RaftAddress, "--force", "-c", cluster.File, "-d", first.ApiUrl]);
            Assert.True(added.ExitCode == 0, added.Error + added.Output);

            Assert.NotEqual(0, await second.AgentExitAsync());
            Assert.False(Directory.Exists(second.DataDirectory) && Directory.EnumerateFileSystemEntries(second.DataDirectory).Any());
            Assert.Equal(epoch, await cluster.EpochAsync());
        });
    }

    /// <summary>Runs one node with a changed file and expects the refusal.</summary>
    private static async Task RefusedAsync(string key, Action<JsonObject> change)
    {
        await using var cluster = new TestCluster(new() { DataNodes = 1 });
        JsonObject document = Merged(cluster.Document, (JsonObject)cluster.Document["nodes"]!["node1"]!);
        document["name"] = "node1";
        change(document);
        string file = Path.Combine(cluster.Root, "one.json");
        await File.WriteAllTextAsync(file, document.ToJsonString());
        string[] before = [.. Directory.EnumerateFileSystemEntries(cluster.Root, "*", SearchOption.AllDirectories).Order(StringComparer.Ordinal)];

        Printed refused = await Product.RunAsync(cluster.Root, ["run", file]);

        Assert.NotEqual(0, refused.ExitCode);
        Assert.True(refused.Error.Contains(key, StringComparison.Ordinal), refused.Error);
        Assert.Equal(before, Directory.EnumerateFileSystemEntries(cluster.Root, "*", SearchOption.AllDirectories).Order(StringComparer.Ordinal));
    }

    internal static JsonObject Merged(JsonObject cluster, JsonObject section)
    {
        var merged = (JsonObject)cluster.DeepClone();
        merged.Remove("nodes");
        Merge(merged, section);
        return merged;
    }

    private static void Merge(JsonObject target, JsonObject over)
    {
        foreach ((string key, JsonNode? value) in over)
        {
            if (value is JsonObject map && target[key] is JsonObject known) Merge(known, map);
            else target[key] = value?.DeepClone();
        }
    }

    private static void Set(JsonObject document, string path, JsonNode value)
    {
        string[] keys = path.Split('.');
        JsonObject at = document;
        foreach (string key in keys[..^1]) at = (JsonObject)(at[key] ??= new JsonObject());
        at[keys[^1]] = value;
    }
}
