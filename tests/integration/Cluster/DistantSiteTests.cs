using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>A standby cluster at a round trip of 300 ms, with TLS and SCRAM.</summary>
public sealed class DistantSiteTests
{
    [Fact]
    public async Task Promotion_without_force_needs_evidence_that_the_remote_primary_has_stopped()
    {
        await using var first = new TestCluster(ClusterOptions.Calm with { DataNodes = 1 });
        await Product.RunProgramAsync(first.Root, "openssl", "req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost -keyout key -out crt".Split(' '));
        JsonNode parameters = first.Document["postgresql"]!["parameters"]!;
        (parameters["ssl"], parameters["ssl_cert_file"], parameters["ssl_key_file"]) = ("on", $"{first.Root}/crt", $"{first.Root}/key");
        first.WriteFile();
        await first.RunAsync(first.FormAsync);
        using var line = new DistantPort(first.Nodes[0].PostgresPort);
        await using var second = new TestCluster(SecondSite.Options(new() { ["host"] = "127.0.0.1", ["port"] = line.Port }, nodes: 1));
        await second.RunAsync(async () =>
        {
            second.StartAll();
            TestNode leader = await second.StandbyLeaderAsync();
            await second.ReceivesAsync(first);

            line.RoundTrip = TimeSpan.FromMilliseconds(300);
            await first.Nodes[0].SqlAsync("ALTER SYSTEM SET post_auth_delay = 3");
            await first.Nodes[0].SqlAsync("SELECT pg_reload_conf()");
            await AssertRefusedAsync("still accepts writes");
            Assert.Matches("Remote cluster: .* primary", (await second.CommandAsync("dr", "status")).Output);

            line.IgnoresNew = true;
            await AssertRefusedAsync("did not answer");

            line.Dispose();
            await AssertRefusedAsync("still streams");

            first.Nodes[0].Crash();
            await Wait.UntilAsync("the promotion to be accepted", async () => (await PromoteAsync()).Status is >= 200 and < 300);
            await second.PrimaryAsync();

            Task<ApiAnswer> PromoteAsync() =>
                Rest.SendAsync(HttpMethod.Post, leader.ApiUrl + "/operations", new JsonObject { ["kind"] = "promote-cluster" }, Wait.Seconds);

            async Task AssertRefusedAsync(string cause)
            {
                ApiAnswer answer = await PromoteAsync();
                Assert.True(answer.Status == 409 && answer.Body.Contains(cause, StringComparison.Ordinal), $"{answer.Status}: {answer.Body}");
            }
        });
    }
}
