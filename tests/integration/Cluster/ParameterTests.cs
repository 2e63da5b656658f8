using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>A wrong parameter is refused where it is written, and one that got in all the same stops no PostgreSQL.</summary>
[Collection(SharedClusterCollection.Name)]
public sealed class ParameterTests(SharedCluster shared)
{
    private static JsonObject Parameter(string name, JsonNode? value) =>
        new() { ["postgresql"] = new JsonObject { ["parameters"] = new JsonObject { [name] = value } } };

    [Fact]
    public Task A_parameter_that_the_server_does_not_take_is_refused_by_name_in_every_way_to_set_it() => shared.RunAsync(async cluster =>
    {
        string before = (await cluster.Nodes[0].GetAsync("/config")).Body;
        foreach ((string name, string value, string told) in new[]
        {
            ("work_men", "8MB", "did you mean 'work_mem'?"), ("work_mem", "1kB", "64 kB to"), ("work_mem", "8XB", "\"8XB\""),
            ("bytea_output", "octal", "escape, hex"),
            ("wal_keep_segmets", "40", "did you mean"), ("shared_preload_libraries", "no_such_library", "no_such_library"),
            ("ssl", "on", "server.crt"),
        })
        {
            ApiAnswer answer = await cluster.PatchConfigAsync(Parameter(name, value));
            Assert.Equal(400, answer.Status);
            Assert.Contains($"postgresql.parameters.{name}: ", answer.Body);
            Assert.Contains(told, answer.Body);
        }
        var whole = (JsonObject)JsonNode.Parse(before)!;
        whole["postgresql"]!["parameters"]!["work_men"] = "8MB";
        Assert.Equal(400, (await Rest.SendAsync(HttpMethod.Put, cluster.Nodes[0].ApiUrl + "/config", whole)).Status);
        Printed edited = await cluster.CommandAsync("edit-config", "-p", "work_men=8MB", "--force");
        Assert.NotEqual(0, edited.ExitCode);
        Assert.Contains("'work_mem'", edited.Error);
        Assert.Equal(before, (await cluster.Nodes[0].GetAsync("/config")).Body);
        // What an extension may know one day.
        Assert.Equal(200, (await cluster.PatchConfigAsync(Parameter("my_extension.setting", "x"))).Status);
        Assert.Equal(200, (await cluster.PatchConfigAsync(Parameter("my_extension.setting", null))).Status);
        await cluster.WholeAsync();
    });
}

/// <summary>What holds in one role only goes with the role.</summary>
[Collection(SharedClusterCollection.Name)]
public sealed class RoleSettingsTests(SharedCluster shared)
{
    private const string Written = """
        {"postgresql": {"parameters_primary": {"work_mem": "5111kB"}, "parameters_replica": {"work_mem": "5222kB"},
         "pg_hba_replica": ["local all all trust", "host all all 127.0.0.1/32 scram-sha-256",
          "host replication replicator 127.0.0.1/32 scram-sha-256", "host all reports 127.0.0.1/32 trust"]}}
        """;

    private const string Removed = """{"postgresql": {"parameters_primary": null, "parameters_replica": null, "pg_hba_replica": null}}""";

    [Fact]
    public Task Parameters_and_access_rules_go_with_the_role() => shared.RunAsync(async cluster =>
    {
        Assert.Equal(200, (await cluster.PatchConfigAsync(JsonNode.Parse(Written)!)).Status);
        await InForceAsync(cluster);
        TestNode former = await cluster.PrimaryAsync();
        var change = new JsonObject { ["leader"] = former.Name };
        Assert.Equal(200, (await Rest.SendAsync(HttpMethod.Post, former.ApiUrl + "/switchover", change, Wait.Seconds)).Status);
        await cluster.WholeAsync();
        Assert.NotSame(former, await cluster.PrimaryAsync());
        await InForceAsync(cluster);
        Assert.Equal(200, (await cluster.PatchConfigAsync(JsonNode.Parse(Removed)!)).Status);
        await cluster.WholeAsync();
    });

    private static async Task InForceAsync(TestCluster cluster)
    {
        TestNode primary = await cluster.PrimaryAsync();
        foreach (TestNode node in cluster.DataNodes)
        {
            await Wait.UntilAsync($"{node.Name} to have what is written for its role", async () =>
                (string?)await node.TrySqlAsync(
                    "SELECT current_setting('work_mem') || ' ' || (SELECT count(*) FROM pg_hba_file_rules WHERE user_name = '{reports}')")
                    == (node == primary ? "5111kB 0" : "5222kB 1"));
        }
    }
}

/// <summary>The same on a node of its own, whose server takes everything at first, as an agent that did not ask it.</summary>
public sealed class AcceptedParameterTests
{
    private static JsonObject Parameters(params (string Name, JsonNode? Value)[] parameters) =>
        new() { ["postgresql"] = new JsonObject { ["parameters"] = new JsonObject(parameters.Select(p => KeyValuePair.Create(p.Name, p.Value))) } };

    private static Task ToldAsync(TestNode node, string what) => Wait.UntilAsync($"{node.Name} to tell of {what}", async () =>
        ((string?)(await node.GetAsync("/patroni")).Json?["raft"]?["note"] ?? "").Contains(what, StringComparison.Ordinal));

    /// <summary>That a file is missing, or that there is not enough memory, is known only when PostgreSQL is started with it.</summary>
    [Fact]
    public async Task PostgreSQL_keeps_the_former_value_of_what_it_does_not_start_with_until_that_is_mended()
    {
        await using var cluster = new TestCluster(new() { DataNodes = 1 });
        // Made by the agent, as by Patroni.
        cluster.Document["postgresql"]!["parameters"]!["unix_socket_directories"] = Path.Combine(cluster.Root, "sockets");
        cluster.WriteFile();
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            TestNode node = cluster.Nodes[0];
            string usual = Path.Combine(node.DataDirectory, "pg_hba.conf"), other = Path.Combine(cluster.Root, "other-hba.conf");
            Assert.Equal(200, (await cluster.PatchConfigAsync(Parameters(("hba_file", other), ("work_mem", "5434kB")))).Status);
            await Wait.UntilAsync("the change to be in force", async () => (string?)await node.TrySqlAsync("SHOW work_mem") == "5434kB");
            // Also where the agent did not start the PostgreSQL that it looks after.
            File.Delete(Assert.Single(Directory.GetFiles(cluster.Root, "started-with", SearchOption.AllDirectories)));
            ApiAnswer refused = await RestartAsync();
            Assert.Equal(503, refused.Status);
            Assert.Contains(other, refused.Body);
            Assert.Equal(usual, await node.SqlAsync("SHOW hba_file"));
            Assert.Equal("5434kB", await node.SqlAsync("SHOW work_mem"));
            await ToldAsync(node, other);
            // The restart that people are told to make is still to come.
            await Wait.UntilAsync("the value to wait for a restart",
                async () => (await node.GetAsync("/patroni")).Json?["pending_restart_reason"]?["hba_file"] is not null);
            Assert.Equal(200, (await cluster.PatchConfigAsync(Parameters(("work_mem", "5435kB")))).Status);
            await Wait.UntilAsync("another change to be in force", async () => (string?)await node.TrySqlAsync("SHOW work_mem") == "5435kB");
            await ToldAsync(node, other);
            node.Crash();
            node.Start();
            await cluster.WholeAsync();
            Assert.Equal(usual, await node.SqlAsync("SHOW hba_file"));
            await ToldAsync(node, other);

            File.Copy(usual, other);
            Assert.Equal(200, (await RestartAsync()).Status);
            Assert.Equal(other, await node.SqlAsync("SHOW hba_file"));
            Assert.DoesNotContain(other, (await node.GetAsync("/patroni")).Body);

            Task<ApiAnswer> RestartAsync() => Rest.SendAsync(HttpMethod.Post, node.ApiUrl + "/restart", null, Wait.Seconds);
        });
    }

    /// <summary>PostgreSQL takes another port only when it is started again.</summary>
    [Fact]
    public async Task A_primary_whose_port_was_changed_is_looked_after_where_it_listens_until_its_restart()
    {
        await using var cluster = new TestCluster(new() { DataNodes = 1 });
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            TestNode node = cluster.Nodes[0];
            async Task<int?> ToldPortAsync() => (int?)(await node.GetAsync("/cluster")).Json?["members"]?[0]?["port"];
            string epoch = await cluster.EpochAsync();
            int port = Ports.Free();
            cluster.Document["nodes"]!["node1"]!["postgresql"]!["listen"] = $"127.0.0.1:{port}";
            cluster.WriteFile();
            Assert.Equal(202, (await Rest.SendAsync(HttpMethod.Post, node.ApiUrl + "/reload")).Status);
            await Wait.UntilAsync("the port to wait for a restart",
                async () => (await node.GetAsync("/patroni")).Json?["pending_restart_reason"]?["port"] is not null);
            Assert.True(await node.IsPrimaryAsync());
            Assert.Equal(node.PostgresPort, await ToldPortAsync());

            ApiAnswer restart = await Rest.SendAsync(HttpMethod.Post, node.ApiUrl + "/restart", null, Wait.Seconds);
            Assert.Equal((200, "restarted successfully"), (restart.Status, restart.Body));
            Assert.Null((await node.GetAsync("/patroni")).Json!["pending_restart"]);
            await Wait.UntilAsync("the others to be told the new port", async () => await ToldPortAsync() == port);
            Assert.True(await node.IsPrimaryAsync());
            Assert.Equal(epoch, await cluster.EpochAsync());
        });
    }

    [Fact]
    public async Task A_wrong_parameter_of_an_accepted_configuration_is_left_out_and_told_and_every_start_succeeds()
    {
        await using var cluster = new TestCluster(new() { DataNodes = 1 });
        string everything = Path.Combine(cluster.Root, "takes-everything");
        cluster.Document["postgresql"]!["bin_dir"] = ServerPrograms.Make(cluster.Root, $"[ \"$1\" = -C ] && [ -e {everything} ] && exit 0");
        cluster.WriteFile();
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            TestNode node = cluster.Nodes[0];
            string file = Path.Combine(node.DataDirectory, "postgresql.conf");
            File.WriteAllText(everything, "");
            Assert.Equal(200, (await cluster.PatchConfigAsync(Parameters(("work_men", "8MB"), ("wal_keep_size", null), ("wal_keep_segments", 40)))).Status);
            await Wait.UntilAsync("the parameter to be written",
                async () => (await File.ReadAllTextAsync(file)).Contains("work_men", StringComparison.Ordinal));
            File.Delete(everything);
            node.Crash();
            node.Start();
            await cluster.WholeAsync();
            Assert.DoesNotContain("work_men", await File.ReadAllTextAsync(file));
            Assert.Equal("640MB", await node.SqlAsync("SHOW wal_keep_size"));
            await ToldAsync(node, "did you mean 'work_mem'?");
            // The list tells what the log has, and the node knows it first.
            await Wait.UntilAsync("the list to name it",
                async () => (await cluster.CommandAsync("list")).Output.Contains("work_men", StringComparison.Ordinal));

            // It hinders no other change, and no restart.
            Assert.Equal(200, (await cluster.PatchConfigAsync(Parameters(("work_mem", "5432kB")))).Status);
            await Wait.UntilAsync("the change to be in force", async () => (string?)await node.SqlAsync("SHOW work_mem") == "5432kB");
            Assert.Equal(200, (await Rest.SendAsync(HttpMethod.Post, node.ApiUrl + "/restart", null, Wait.Seconds)).Status);

            // A person's mistakes in the included file, one of which makes PostgreSQL take nothing at all: neither a change nor a start is held up.
            string own = Path.Combine(node.DataDirectory, "postgresql.base.conf"), right = await File.ReadAllTextAsync(own);
            await File.AppendAllTextAsync(own, "\nmaintenance_work_mem = '1XB'\nmaintenance_work_men = '9MB'\n");
            await ToldAsync(node, "postgresql.base.conf line ");
            Assert.Equal(200, (await cluster.PatchConfigAsync(Parameters(("work_mem", "5433kB")))).Status);
            await Wait.UntilAsync("the change to be in force", async () => (string?)await node.SqlAsync("SHOW work_mem") == "5433kB");
            Assert.Equal(200, (await Rest.SendAsync(HttpMethod.Post, node.ApiUrl + "/restart", null, Wait.Seconds)).Status);
            await ToldAsync(node, "did you mean 'maintenance_work_mem'?");
            await File.WriteAllTextAsync(own, right);
            await Wait.UntilAsync("the corrected file to be taken", async () =>
                !((string?)(await node.GetAsync("/patroni")).Json?["raft"]?["note"] ?? "").Contains("postgresql.base.conf", StringComparison.Ordinal)
                && (await File.ReadAllTextAsync(file)).Contains("include 'postgresql.base.conf'", StringComparison.Ordinal));

            string hba = Path.Combine(node.DataDirectory, "pg_hba.conf"), rules = await File.ReadAllTextAsync(hba);
            await Wait.UntilAsync("the wrong rule to be told", async () =>
            {
                // The agent writes this file after the one that was waited for, and may do so only now.
                if (await File.ReadAllTextAsync(hba) == rules) await File.AppendAllTextAsync(hba, "hots all all all trust\n");
                return ((string?)(await node.GetAsync("/patroni")).Json?["raft"]?["note"] ?? "").Contains("pg_hba.conf line ", StringComparison.Ordinal);
            });
            await File.WriteAllTextAsync(hba, rules);

            cluster.Document["nodes"]!["node1"]!["postgresql"]!["parameters"] = new JsonObject { ["tmp_buffers"] = "8MB" };
            cluster.WriteFile();
            ApiAnswer reload = await Rest.SendAsync(HttpMethod.Post, node.ApiUrl + "/reload");
            Assert.Equal(503, reload.Status);
            Assert.Contains("'temp_buffers'", reload.Body);
        });
    }
}
