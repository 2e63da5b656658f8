using System.Formats.Tar;
using System.IO.Compression;
using System.Text.Json.Nodes;
using Npgsql;
using Patroni.Raft.Agent.Configuration;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Setup;

/// <summary><c>init</c>, <c>join</c> and <c>doctor</c> as the manual shows them.</summary>
public sealed class QuickStartTests
{
    private const string TooFew = "availability.too-few-nodes";

    [Fact]
    public Task Init_and_two_joins_give_a_secure_cluster_that_survives_a_failure() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode first, SetupNode second, SetupNode witness) = (cluster["n1"], cluster["n2"], cluster["n3"]);
        string token = await cluster.InitAsync(first);
        await first.SqlAsync("CREATE TABLE t AS SELECT 7 AS id");
        Assert.Contains(TooFew, (await cluster.MustAsync(["join", token, .. second.Options])).Error, StringComparison.Ordinal);
        Assert.True(await second.StreamsAsync());
        Assert.DoesNotContain(TooFew, (await cluster.MustAsync(["join", "--witness", token, .. witness.WitnessOptions])).Error, StringComparison.Ordinal);
        await cluster.RefusedAsync("used up", ["join", token, .. cluster["n4"].Options]);
        Assert.Empty(Directory.GetFiles(cluster.Root, "n4*"));

        // A client without TLS and credentials changes nothing.
        foreach (SetupNode node in new[] { first, second, witness })
        {
            Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(node.File));
            foreach (string request in "PATCH /config,POST /switchover,POST /reload,POST /raft/tokens,POST /raft/inspection,DELETE /raft/members/n2".Split(','))
                Assert.Equal(403, (await Rest.SendAsync(new(request.Split(' ')[0]), node.Api + request.Split(' ')[1], new JsonObject())).Status);
        }
        const string Guess = "Username=postgres;Password=guess;SSL Mode=Require";
        Assert.Equal("28P01", (await Assert.ThrowsAsync<PostgresException>(() => first.SqlAsync("SELECT 1", Guess))).SqlState);
        Assert.Equal("on", await second.SqlAsync("SHOW data_checksums"));
        Assert.Equal("3", await first.SqlAsync("SELECT count(*) FROM pg_authid WHERE rolpassword LIKE 'SCRAM-SHA-256$%'"));
        Assert.DoesNotContain(first.Configuration.Postgresql!.Superuser.Password!, await File.ReadAllTextAsync(witness.File), StringComparison.Ordinal);

        // The members verify each other, and nothing works without TLS.
        Assert.Contains("sslmode=verify-full", await second.SqlAsync("SELECT conninfo FROM pg_stat_wal_receiver"));
        Assert.NotEqual(202, await TlsClients.ReloadAsync(first, "http"));
        Assert.NotEqual(0, (await TlsClients.PsqlAsync(first, "sslmode=disable")).ExitCode);

        // A repetition changes nothing, although the token is used up.
        string before = await File.ReadAllTextAsync(second.File);
        Assert.Contains("already", (await cluster.MustAsync(["join", token, .. second.Options])).Output, StringComparison.Ordinal);
        Assert.Equal(before, await File.ReadAllTextAsync(second.File));
        Assert.Contains("0 failed", (await cluster.MustAsync("doctor", "-c", second.File)).Output, StringComparison.Ordinal);

        // The old primary returns with WAL that the new one lacks, so it needs pg_rewind with the generated role and rules.
        await Wait.UntilAsync("a synchronous standby", async () => (await second.GetAsync("/quorum")).Status == 200);
        ProcessControl.Signal(int.Parse((await first.SqlAsync("SELECT pid FROM pg_stat_replication"))!), ProcessControl.SigStop);
        await first.SqlAsync("SET synchronous_commit = local; INSERT INTO t VALUES (8)");
        await first.CrashAsync();
        await Wait.UntilAsync("a failover", async () => (await second.GetAsync("/primary")).Status == 200);
        await cluster.RefusedAsync("failed   agent", "doctor", "-c", second.File);
        Assert.Contains("already", (await cluster.MustAsync(["init", "main", .. first.Options])).Output, StringComparison.Ordinal);
        await Wait.UntilAsync("the old primary to stream", first.StreamsAsync);
        Assert.Equal("7", await first.SqlAsync("SELECT max(id) FROM t"));
        Assert.Contains("pg_rewind", await File.ReadAllTextAsync(first.RaftDirectory + ".log"), StringComparison.Ordinal);
    });

    [Fact]
    public Task Bundle_contains_no_secret_and_is_written_when_the_cluster_is_down() => SetupCluster.RunAsync(async cluster =>
    {
        SetupNode node = cluster["n1"];
        string token = await cluster.InitAsync(node);
        await cluster.MustAsync("edit-config", "-c", node.File, "--force", "-p", "archive_command=true --key former-s3-key %p");
        await cluster.MustAsync("edit-config", "-c", node.File, "--force", "-p", "archive_command=true -k present-s3-key %p", "-p", "app.salt=pepper-value");
        await Assert.ThrowsAsync<PostgresException>(() => node.SqlAsync("SELECT 'card-number' FROM nowhere"));
        NodeConfiguration file = node.Configuration;
        string[] secrets =
        [
            token, file.Raft.Password!, file.RestApi.Authentication!.Password, file.Postgresql!.Superuser.Password!, file.Postgresql.Replication.Password!,
            file.Postgresql.Rewind!.Password!, "former-s3-key", "present-s3-key", "pepper-value", "card-number",
        ];

        await cluster.MustAsync("doctor", "-c", node.File, "--bundle", "up.tar.gz");
        await cluster.RefusedAsync("up.tar.gz", "doctor", "-c", node.File, "--bundle", "up.tar.gz");
        await node.CrashAsync();
        await cluster.RefusedAsync("failed   cluster", "doctor", "-c", node.File, "--bundle", "down.tar.gz");

        Dictionary<string, string> up = Unpack(cluster, "up.tar.gz"), down = Unpack(cluster, "down.tar.gz");
        Assert.Equal("primary", (string?)JsonNode.Parse(up["nodes/n1/patroni.json"])!["role"]);
        Assert.Contains("join_token_issued", up["cluster/events.json"], StringComparison.Ordinal);
        Assert.DoesNotContain("missing", up["about.txt"], StringComparison.Ordinal);
        Assert.Contains(node.RaftDirectory, down["local/configuration.yml"], StringComparison.Ordinal);
        Assert.Contains("[n1]", down["local/agent.log"], StringComparison.Ordinal);
        Assert.Empty(from entry in up.Concat(down)
                     from secret in secrets
                     where entry.Value.Contains(secret, StringComparison.Ordinal)
                     select $"{entry.Key} contains {secret}");
    });

    [Theory]
    [InlineData("tcp")]
    [InlineData("http")]
    public Task Node_that_waits_for_its_group_says_which_member_is_missing(string transport) => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode first, SetupNode second) = (cluster["n1"], cluster["n2"]);
        string RaftAddress(SetupNode node) => $"127.0.0.1:{(transport == "http" ? node.ApiPort : node.RaftPort)}";
        void Start(SetupNode node, SetupNode partner)
        {
            File.WriteAllText(node.File, $$"""
                scope: main
                name: {{node.Name}}
                restapi: {listen: '127.0.0.1:{{node.ApiPort}}'}
                raft: {witness: true, transport: {{transport}}, self_addr: '{{RaftAddress(node)}}', partner_addrs: ['{{RaftAddress(partner)}}'],
                  data_dir: {{node.RaftDirectory}}, password: a-long-password-for-this-test}
                """);
            Product.StartLogged(cluster.Root, node.File + ".log", "run", node.File).Dispose();
        }

        Start(first, second);
        await Wait.UntilAsync("the reason", async () => (await first.GetAsync("/patroni")).Body.Contains(RaftAddress(second), StringComparison.Ordinal));
        Assert.Equal("raft.waiting", (string?)(await first.GetAsync("/patroni")).Json!["raft"]!["problems"]![0]!["code"]);
        Assert.Equal((200, 503, 503), ((await first.GetAsync("/liveness")).Status, (await first.GetAsync("/primary")).Status, (await first.GetAsync("/replica")).Status));
        await cluster.RefusedAsync(RaftAddress(second), "list", "-d", first.Api);

        Start(second, first);
        foreach (SetupNode node in new[] { first, second })
            await Wait.UntilAsync("the group to form", async () => (await node.GetAsync("/patroni")) is { Status: 200 } status && status.Json!["raft"]!["leader"] is not null);
    });

    internal static Dictionary<string, string> Unpack(SetupCluster cluster, string name)
    {
        using var reader = new TarReader(new GZipStream(File.OpenRead(Path.Combine(cluster.Root, name)), CompressionMode.Decompress));
        Dictionary<string, string> files = [];
        while (reader.GetNextEntry() is { } entry)
            files[entry.Name.Split('/', 2)[1]] = entry.DataStream is null ? "" : new StreamReader(entry.DataStream).ReadToEnd();
        return files;
    }
}
