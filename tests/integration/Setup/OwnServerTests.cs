using Patroni.Raft.IntegrationTests.Backups;
using Patroni.Raft.IntegrationTests.Postgres;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Setup;

/// <summary>A replica keeps its own server and its own settings apart from those of others.</summary>
public sealed class OwnServerTests
{
    [Fact]
    public Task Replica_keeps_its_settings_in_a_reinit_and_survives_another_server_on_its_port() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode a, SetupNode b) = (cluster["a"], cluster["b"]);
        string token = await cluster.InitAsync(a);
        await cluster.SetAsync(a, "ttl=60");
        await a.SqlAsync("ALTER SYSTEM SET work_mem = '9MB'");
        await cluster.MustAsync(["join", token, .. b.Options]);
        Assert.Equal("9MB", await b.SqlAsync("SHOW work_mem"));
        await b.SqlAsync("ALTER SYSTEM SET work_mem = '1MB'");
        await cluster.MustAsync("reinit", "main", "b", "--force", "--wait", "-c", a.File);
        await Wait.UntilAsync("b to stream", b.StreamsAsync);
        Assert.Equal("1MB", await b.SqlAsync("SHOW work_mem"));

        // PostgreSQL starts as long as it can bind one of its addresses.
        await b.StopAsync();
        b.Edit($$"""{"postgresql": {"listen": "127.0.0.1,127.0.0.2:{{b.Port}}", "use_unix_socket": false} }""");
        await using (TestInstance other = await TestInstance.PrimaryAsync("other", settings => settings with
        {
            Port = b.Port,
            PgHba = ["local all all trust", "host all all 127.0.0.1/32 trust"],
            Parameters = settings.Parameters.SetItem("log_connections", "on"),
        }))
        {
            int logged = File.ReadAllText(other.Controller.LogFile).Length;
            b.Start();
            await Wait.UntilAsync("the report of the other server", async () =>
                (await b.GetAsync("/patroni")).Json?["raft"]?["problems"]?.AsArray().Any(problem =>
                    (string?)problem!["code"] == "postgres.refuses-agent"
                    && $"{problem["message"]}".Contains($"another server has taken 127.0.0.1:{b.Port}")) == true);
            Assert.DoesNotContain("connection authorized", File.ReadAllText(other.Controller.LogFile)[logged..]);
        }
        await cluster.MustAsync("restart", "main", "b", "--force", "-c", a.File);
        await Wait.UntilAsync("b to stream again", b.StreamsAsync);
    });
}
