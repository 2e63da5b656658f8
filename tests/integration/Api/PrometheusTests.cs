using System.Diagnostics;
using System.Text.Json;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Api;

/// <summary>Prometheus itself reads a live cluster, the alerts and the panels that the product ships.</summary>
[Collection(ApiClusterCollection.Name)]
public sealed class PrometheusTests(ApiCluster api)
{
    private static readonly string Kit = Path.Combine(Repository.Root, "packaging", "prometheus");

    [Fact]
    public async Task The_alerts_ring_when_they_should()
    {
        await Shell.MustAsync("promtool", "check", "rules", Path.Combine(Kit, "patroni-raft.rules.yml"));
        Printed tested = await Shell.RunAsync("promtool", ["test", "rules", Path.Combine(Kit, "patroni-raft.rules.test.yml")], seconds: 300);
        Assert.True(tested.ExitCode == 0, tested.Output + tested.Error);
    }

    [Fact]
    public Task A_live_cluster_fills_every_panel_and_rings_no_alert() => api.RunAsync(async cluster =>
    {
        int port = Ports.Free();
        string directory = Directory.CreateTempSubdirectory("prometheus-").FullName, file = Path.Combine(directory, "prometheus.yml");
        string targets = string.Join(", ", cluster.Nodes.Select(static node => $"'127.0.0.1:{node.ApiPort}'"));
        await File.WriteAllTextAsync(file, $$"""
            global: {scrape_interval: 1s, evaluation_interval: 1s}
            rule_files: [{{Path.Combine(Kit, "patroni-raft.rules.yml")}}]
            scrape_configs:
              - {job_name: patroni, static_configs: [{targets: [{{targets}}]}]}
            """);
        using Process prometheus = Process.Start(new ProcessStartInfo("prometheus",
            [$"--config.file={file}", $"--storage.tsdb.path={directory}/data", $"--web.listen-address=127.0.0.1:{port}", "--log.level=error"]))!;
        try
        {
            using var client = new HttpClient(new SocketsHttpHandler { UseProxy = false }) { BaseAddress = new($"http://127.0.0.1:{port}") };
            foreach (string expression in Panels())
                await Wait.UntilAsync($"data for {expression}", async () => await QueryAsync(client, expression.Replace("$scope", TestCluster.Scope)) > 0);
            await Wait.UntilAsync("every alert to be judged", async () =>
            {
                JsonElement[] rules = [.. (await AskAsync(client, "rules"))?.GetProperty("groups").EnumerateArray()
                    .SelectMany(static group => group.GetProperty("rules").EnumerateArray()) ?? []];
                Assert.DoesNotContain(rules, static rule => rule.GetProperty("health").GetString() == "err");
                return rules.Length > 0 && rules.All(static rule => rule.GetProperty("health").GetString() == "ok");
            });
            Assert.Equal(0, await QueryAsync(client, "ALERTS{alertstate=\"firing\",severity=\"critical\"}"));
        }
        finally
        {
            prometheus.Kill();
            await prometheus.WaitForExitAsync();
        }
    });

    private static IEnumerable<string> Panels()
    {
        using JsonDocument dashboard = JsonDocument.Parse(Repository.Read("packaging/grafana/patroni-raft.json"));
        return [.. dashboard.RootElement.GetProperty("panels").EnumerateArray().SelectMany(static panel => panel.GetProperty("targets").EnumerateArray())
            .Select(static target => target.GetProperty("expr").GetString()!)];
    }

    /// <summary>How many series an expression gives; -1 while Prometheus does not answer.</summary>
    /// <exception cref="InvalidOperationException">Prometheus does not understand it.</exception>
    private static async Task<int> QueryAsync(HttpClient client, string expression) =>
        (await AskAsync(client, $"query?query={Uri.EscapeDataString(expression)}"))?.GetProperty("result").GetArrayLength() ?? -1;

    private static async Task<JsonElement?> AskAsync(HttpClient client, string what)
    {
        try
        {
            using HttpResponseMessage response = await client.GetAsync("/api/v1/" + what);
            string body = await response.Content.ReadAsStringAsync();
            if ((int)response.StatusCode == 503) return null;
            return response.IsSuccessStatusCode
                ? JsonDocument.Parse(body).RootElement.GetProperty("data")
                : throw new InvalidOperationException($"{what}: {body}");
        }
        catch (HttpRequestException)
        {
            return null;
        }
    }
}
