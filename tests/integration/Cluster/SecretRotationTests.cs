using System.Net.Http.Json;
using System.Text.Json.Nodes;
using Npgsql;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.IntegrationTests.Api;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Patroni.Raft.Raft;
using Patroni.Raft.Raft.Security;
using Patroni.Raft.StateMachine.Conditions;
using Xunit;
using static Patroni.Raft.IntegrationTests.Cluster.Harness.SecretFiles;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>The procedures of docs/security.md on running clusters.</summary>
public sealed class SecretRotationTests
{
    [Fact]
    public async Task Changing_every_password_and_turning_on_tls_keeps_the_leader_and_fails_no_write()
    {
        await using var cluster = new TestCluster(ClusterOptions.Calm with { DataNodes = 2, Witness = true, RaftProxies = true });
        var files = new SecretFiles(cluster);
        files.Configure(cluster.Nodes);
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            TestNode primary = await cluster.PrimaryAsync();
            (string epoch, int postmaster) = (await cluster.EpochAsync(), primary.PostmasterId());
            await using Writer writer = await StartWriterAsync(files, primary);

            await MistakesChangeNothingAsync(primary);
            await AddNewPasswordsAsync(cluster, files, primary);
            await files.AlterRolesAsync(primary);
            await ReconnectPostgresAsync(cluster, files, primary);
            Assert.Matches(@"replication .*\| A +\| B +\| B ", await files.AgreedAsync());

            // New connections must succeed in every mixture of nodes that have and have not removed the old passwords.
            foreach (TestNode node in cluster.Nodes)
            {
                foreach (string name in Names) Write(node, name, New(name), New(name));
                Assert.Equal(202, (await ReloadAsync(node, New("restapi"))).Status);
                await ReconnectRaftAsync(cluster, primary);
            }
            Assert.Matches(@"replication .*\| A +\| +\| A ", await files.AgreedAsync());
            await ReconnectPostgresAsync(cluster, files, primary);
            await OldPasswordsAreRefusedAsync(cluster, primary);
            Assert.Equal(epoch, await cluster.EpochAsync());
            foreach (string path in new[] { "/state", "/events?limit=1000", "/config", "/cluster", "/patroni", "/metrics" })
            {
                ApiAnswer answer = await SendAsync(primary, HttpMethod.Get, path, New("restapi"));
                Assert.Equal(200, answer.Status);
                Assert.DoesNotContain(Mark, answer.Body, StringComparison.Ordinal);
            }

            JsonNode state = await TurnOnTlsAsync(cluster, files, primary);
            Assert.Equal((epoch, postmaster), (state["lifecycle"]!["lease"]!["epoch"]!.ToString(), primary.PostmasterId()));
            await writer.MoreAsync(20);
            await writer.StopAsync();
            Assert.Empty(writer.Failures);
            await NoSecretIsStoredAsync(cluster);
        });
    }

    [Fact]
    public async Task Failsafe_mode_a_failover_and_a_new_non_voter_work_in_the_middle_of_a_change()
    {
        await using var cluster = new TestCluster(
            new() { DataNodes = 2, Witness = true, RaftProxies = true, Transport = "http", Ttl = 8, RetryTimeout = 2 });
        cluster.Document["bootstrap"]!["dcs"]!["failsafe_mode"] = true;
        var files = new SecretFiles(cluster);
        files.Configure(cluster.Nodes);
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            TestNode former = await cluster.PrimaryAsync(), heir = await cluster.ReplicaAsync();
            foreach (TestNode node in cluster.Nodes)
            {
                AddNew(node);
                Assert.Equal(202, (await ReloadAsync(node, Old("restapi"))).Status);
            }
            await files.AlterRolesAsync(former);
            Assert.Equal(202, (await ReloadWithAsync(heir, "raft", New("raft"))).Status);
            string verifiers = "SELECT string_agg(rolpassword, ',' ORDER BY rolname) FROM pg_authid";
            await Wait.UntilAsync("the standby to replay the new passwords",
                async () => Equals(await files.SqlAsync(former, verifiers), await files.SqlAsync(heir, verifiers)));

            // The primary signs with the old Raft password first, which the standby no longer has.
            await Wait.UntilAsync("the failsafe topology", async () => (await former.GetAsync("/failsafe")).Json?[heir.Name] is not null);
            string epoch = await cluster.EpochAsync();
            Cut(cluster, true);
            await Wait.UntilAsync("the standby's promise", async () => (bool?)(await heir.GetAsync("/patroni")).Json?["failsafe_mode_is_active"] == true);
            await ReconnectRaftAsync(cluster, former);
            Assert.Equal(epoch, await cluster.EpochAsync());

            // The standby does not get this table, so the former primary needs pg_rewind.
            ProcessControl.Signal((int)(await files.SqlAsync(former, $"SELECT pid FROM pg_stat_replication WHERE application_name = '{heir.Name}'"))!,
                ProcessControl.SigStop);
            await files.SqlAsync(former, "CREATE TABLE lost AS SELECT 1");
            string life = former.Life;
            former.Crash();
            await Wait.UntilAsync("the failover", heir.IsPrimaryAsync);
            former.Start();

            // A new agent tries the old passwords first: for joining, for the feed of the Raft log, and for pg_basebackup.
            TestNode reader = cluster.AddNode("reader", [heir.ApiUrl], joinPolicy: "auto");
            cluster.Document["nodes"]![reader.Name]!["raft"]!["voter"] = false;
            files.Configure(reader);
            AddNew(reader);
            reader.Start();
            await cluster.WholeAsync();
            Assert.NotEqual(life, former.Life);
            Assert.Equal(true, await files.SqlAsync(former, "SELECT to_regclass('lost') IS NULL"));
            Assert.Contains("The rewind of the data directory is complete", await File.ReadAllTextAsync(former.Log), StringComparison.Ordinal);

            // A voter does not remove a password that only the non-voter needs.
            Assert.Equal(202, (await ReloadWithAsync(reader, "raft", New("raft"))).Status);
            Write(heir, "raft", New("raft"), Old("raft"));
            Assert.Equal(202, (await ReloadAsync(heir, Old("restapi"))).Status);
            ApiAnswer refusal = await ReloadWithAsync(former, "raft", Old("raft"));
            Assert.Equal(503, refusal.Status);
            Assert.Contains(reader.RaftAddress, refusal.Body, StringComparison.Ordinal);
            await NoSecretIsStoredAsync(cluster);
        });
    }

    private static async Task<Writer> StartWriterAsync(SecretFiles files, TestNode primary)
    {
        await files.SqlAsync(primary, "CREATE ROLE app LOGIN PASSWORD 'app'; CREATE TABLE written (id bigint PRIMARY KEY); GRANT ALL ON written TO app");
        var writer = new Writer([Login(primary, "app", "app")], TimeSpan.FromMilliseconds(10));
        await writer.MoreAsync(5);
        return writer;
    }

    private static string Login(TestNode node, string user, string password) =>
        new NpgsqlConnectionStringBuilder(node.ConnectionString()) { Username = user, Password = password }.ConnectionString;

    /// <summary>Leaves the node with a single password.</summary>
    private static Task<ApiAnswer> ReloadWithAsync(TestNode node, string name, string password)
    {
        Write(node, name, password, password);
        return ReloadAsync(node, Old("restapi"));
    }

    private static async Task MistakesChangeNothingAsync(TestNode node)
    {
        ApiAnswer alone = await ReloadWithAsync(node, "raft", New("raft"));
        Assert.Equal(503, alone.Status);
        Assert.Contains("raft.second_password", alone.Body, StringComparison.Ordinal);

        ApiAnswer empty = await ReloadWithAsync(node, "restapi", "");
        Assert.Equal(503, empty.Status);
        Assert.Contains("restapi.authentication.password_file", empty.Body, StringComparison.Ordinal);

        // The previous password of the REST API still works. The refused request must not reach the Raft log.
        string misplaced = """{"postgresql": {"authentication": {"superuser": {"password": "MARK"}}}}""".Replace("MARK", Mark);
        Assert.Equal(400, (await SendAsync(node, HttpMethod.Patch, "/config", Old("restapi"), misplaced)).Status);
    }

    private static async Task AddNewPasswordsAsync(TestCluster cluster, SecretFiles files, TestNode primary)
    {
        foreach (TestNode node in cluster.DataNodes) AddNew(node);
        Assert.Equal(0, (await files.CommandAsync("reload", TestCluster.Scope, "--force")).ExitCode);
        Printed early = await files.CommandAsync("secrets");
        Assert.Equal(1, early.ExitCode);
        Assert.Matches(@"raft +\| witness1 +\| A +\| +\|", early.Output);

        AddNew(cluster["witness1"]);
        cluster["witness1"].SignalAgent(ProcessControl.SigHup);
        Assert.Matches(@"replication .*\| A +\| B +\| A ", await files.AgreedAsync());
        await Wait.UntilAsync("the warning", async () =>
            (await primary.GetAsync("/cluster")).Body.Contains(SecurityCodes.SecondPassword, StringComparison.Ordinal));
    }

    /// <summary>Ends the sessions of the agents and of the standby, and waits until each has logged in again.</summary>
    private static async Task ReconnectPostgresAsync(TestCluster cluster, SecretFiles files, TestNode primary)
    {
        string since = (string)(await files.SqlAsync(primary, "SELECT now()::text"))!;
        foreach (TestNode node in cluster.DataNodes)
        {
            await files.SqlAsync(node,
                "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'Patroni.Raft' OR backend_type = 'walsender'");
            await Wait.UntilAsync($"the agent of {node.Name} to log in", async () => await files.SqlAsync(node,
                $"SELECT true FROM pg_stat_activity WHERE application_name = 'Patroni.Raft' AND usename = 'postgres' AND backend_start > '{since}'") is true);
        }
        await Wait.UntilAsync("the standby to log in", async () => await files.SqlAsync(primary,
            $"SELECT true FROM pg_stat_replication WHERE state = 'streaming' AND application_name LIKE 'node%' AND backend_start > '{since}'") is true);
    }

    private static void Cut(TestCluster cluster, bool isCut)
    {
        foreach (TestNode node in cluster.Nodes) node.RaftProxy?.Cut(isCut);
    }

    /// <summary>Closes all Raft connections, and waits until a change reaches every node over new ones.</summary>
    private static async Task ReconnectRaftAsync(TestCluster cluster, TestNode asked)
    {
        Cut(cluster, true);
        Cut(cluster, false);
        long value = ((long?)(await asked.GetAsync("/config")).Json!["max_timelines_history"] ?? 100) + 1;
        await Wait.UntilAsync("a commit", async () =>
            (await SendAsync(asked, HttpMethod.Patch, "/config", New("restapi"), $$"""{"max_timelines_history": {{value}}}""")).Status == 200);
        foreach (TestNode node in cluster.Nodes)
            await Wait.UntilAsync($"{node.Name} to apply it", async () => (long?)(await node.GetAsync("/config")).Json?["max_timelines_history"] == value);
    }

    private static async Task OldPasswordsAreRefusedAsync(TestCluster cluster, TestNode primary)
    {
        NodeKey old = NodeKey.Of(RaftSecurity.Password(Old("raft"), TestCluster.Scope))!;
        foreach (TestNode node in cluster.Nodes)
        {
            Assert.Equal(401, (await ReloadAsync(node, Old("restapi"))).Status);
            Assert.Equal(401, (await Rest.SendAsync(HttpMethod.Get, node.ApiUrl + "/raft/identity", key: old)).Status);
        }
        // This reload opens new connections to the Raft ports with the old password.
        Write(primary, "raft", Old("raft"), Old("raft"));
        ApiAnswer back = await ReloadAsync(primary, New("restapi"));
        Assert.All(cluster.Nodes.Where(node => node != primary), node => Assert.Contains(node.RaftAddress, back.Body, StringComparison.Ordinal));
        Write(primary, "raft", New("raft"), New("raft"));
        foreach ((string name, string role) in Roles)
        {
            await using var connection = new NpgsqlConnection(Login(primary, role, Old(name)));
            Assert.Equal(PostgresErrorCodes.InvalidPassword, (await Assert.ThrowsAsync<PostgresException>(connection.OpenAsync)).SqlState);
        }
    }

    /// <returns>The cluster state, read over HTTPS.</returns>
    private static async Task<JsonNode> TurnOnTlsAsync(TestCluster cluster, SecretFiles files, TestNode primary)
    {
        Authority authority = await Authority.CreateAsync(Path.Combine(cluster.Root, "tls"));
        (string certificate, string key) = await authority.IssueAsync("node", "node", "serverAuth");
        cluster.Document["ctl"] = new JsonObject { ["cacert"] = authority.Certificate };
        cluster.WriteFile();
        foreach (TestNode node in cluster.Nodes) Assert.Equal(202, (await ReloadAsync(node, New("restapi"))).Status);
        Assert.Equal(0, (await files.CommandAsync("pause", "--wait")).ExitCode);

        var handler = new SocketsHttpHandler { UseProxy = false };
        handler.SslOptions = NodeRequestTls.Of(ClientConfiguration.Load(cluster.File, new Dictionary<string, string>(), "/").Configuration!.Ctl, false);
        using var https = new HttpClient(handler);
        foreach (TestNode node in cluster.Nodes.OrderBy(node => node == primary))
        {
            JsonNode api = cluster.Document["nodes"]![node.Name]!["restapi"]!;
            (api["certfile"], api["keyfile"]) = (certificate, key);
            cluster.WriteFile();
            node.SignalAgent(ProcessControl.SigTerm);
            await node.AgentExitAsync();
            node.Start();
            await Wait.UntilAsync($"{node.Name} to advertise HTTPS", async () =>
                (string?)(await StateAsync(node))?["peers"]?[node.Name]?["api_url"] == Url(node));
            Assert.NotEqual(200, (await node.GetAsync("/liveness")).Status);
            // The watch for two primaries follows the node.
            Rest.Trust(Url(node), authority.Certificate, "", "");
            node.ApiScheme = "https";
        }
        await files.AgreedAsync();
        Assert.Equal(0, (await files.CommandAsync("resume", "--wait")).ExitCode);
        await Wait.UntilAsync("the watch to see the primary", primary.IsPrimaryAsync);
        return (await StateAsync(primary))!;

        static string Url(TestNode node) => $"https://{node.Address}:{node.ApiPort}";

        async Task<JsonNode?> StateAsync(TestNode node)
        {
            try
            {
                return await https.GetFromJsonAsync<JsonNode>(Url(node) + "/state");
            }
            catch (HttpRequestException)
            {
                return null;
            }
        }
    }

    private static async Task NoSecretIsStoredAsync(TestCluster cluster)
    {
        string[] places = [.. cluster.Nodes.SelectMany(static node => new[] { node.RaftDirectory, node.Log }),
            .. cluster.DataNodes.Select(static node => node.DataDirectory + ".agent")];
        Assert.Contains(cluster.Nodes[0].RaftDirectory, (await Shell.RunAsync("grep", ["-rlF", "max_timelines_history", .. places])).Output);
        Printed found = await Shell.RunAsync("grep", ["-rlF", Mark, .. places]);
        Assert.Equal((1, ""), (found.ExitCode, found.Output));
    }
}
