using System.Diagnostics;
using System.Text.Json;
using System.Text.Json.Nodes;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Api;

/// <summary>A real Prometheus that scrapes nodes and evaluates the shipped alerts.</summary>
internal sealed class PrometheusServer : IAsyncDisposable
{
    public static readonly string Rules = Path.Combine(Repository.Root, "packaging", "prometheus", "patroni-raft.rules.yml");

    private readonly string directory = Directory.CreateTempSubdirectory("prometheus-").FullName;
    private readonly HttpClient client;
    private readonly Process process;

    public PrometheusServer(IEnumerable<int> apiPorts)
    {
        int port = Ports.Free();
        string file = Path.Combine(directory, "prometheus.yml");
        // A timeout cannot exceed the interval, and a busy machine must not look like a node that is down.
        File.WriteAllText(file, $$"""
            global: {scrape_interval: 2s, evaluation_interval: 1s}
            rule_files: [{{Rules}}]
            scrape_configs:
              - {job_name: patroni, static_configs: [{targets: [{{string.Join(", ", apiPorts.Select(static one => $"'127.0.0.1:{one}'"))}}]}]}
            """);
        client = new(new SocketsHttpHandler { UseProxy = false }) { BaseAddress = new($"http://127.0.0.1:{port}") };
        process = Process.Start("prometheus",
            [$"--config.file={file}", $"--storage.tsdb.path={directory}/data", $"--web.listen-address=127.0.0.1:{port}", "--log.level=error"]);
    }

    /// <summary>The queries of the dashboard for a cluster, and whether the panel has a text for an empty result.</summary>
    public static IEnumerable<(string Title, string Query, bool MayBeEmpty)> Panels(string scope) =>
        from panel in JsonNode.Parse(Repository.Read("packaging/grafana/patroni-raft.json"))!["panels"]!.AsArray()
        from target in panel!["targets"]!.AsArray()
        select ((string)panel["title"]!, ((string)target!["expr"]!).Replace("$scope", scope),
            panel["fieldConfig"]!["defaults"]!["noValue"] is not null);

    /// <summary>The labels of each series of a query, as <c>name=value</c> in alphabetical order.</summary>
    /// <exception cref="InvalidOperationException">The query is invalid.</exception>
    public async Task<string[]> QueryAsync(string query) =>
    [
        .. from series in (await AskAsync($"query?query={Uri.EscapeDataString(query)}"))["result"]!.AsArray()
           select string.Join(' ', series!["metric"]!.AsObject().Select(static label => $"{label.Key}={label.Value}").Order()),
    ];

    /// <summary>Waits until a query has a result.</summary>
    public Task HasAsync(string query) => Wait.UntilAsync($"a result of {query}", async () => (await QueryAsync(query)).Length > 0);

    /// <summary>Waits until every rule has been evaluated without an error, in a round that began after this call.</summary>
    public async Task EvaluatesAsync()
    {
        DateTimeOffset now = DateTimeOffset.UtcNow;
        await Wait.UntilAsync("the evaluation of every rule", async () =>
        {
            JsonNode[] rules = [.. (await AskAsync("rules"))["groups"]!.AsArray().SelectMany(static group => group!["rules"]!.AsArray())!];
            Assert.DoesNotContain(rules, static rule => (string?)rule["health"] == "err");
            return rules.Length > 0 && rules.All(rule => (string?)rule["health"] == "ok" && rule["lastEvaluation"].Deserialize<DateTimeOffset>() > now);
        });
    }

    /// <summary>Waits until Prometheus has seen the present state, and no alert that matches is pending or firing.</summary>
    /// <param name="matchers">Label matchers of <c>ALERTS</c>.</param>
    public async Task IsSilentAsync(string matchers)
    {
        await HasAsync($"min(timestamp(up)) > {DateTimeOffset.UtcNow.ToUnixTimeSeconds() + 1}");
        await EvaluatesAsync();
        // The latency of the Raft log depends on the load of the test machine.
        string query = $$"""ALERTS{alertname!="PatroniRaftSlowCommits",{{matchers}}}""";
        string[] alerts = [];
        try
        {
            await Wait.UntilAsync("silence", async () => (alerts = await QueryAsync(query)).Length == 0, seconds: 75);
        }
        catch (TimeoutException)
        {
            Assert.Fail($"These alerts do not end:\n{string.Join('\n', alerts)}");
        }
    }

    /// <summary>Fails if a critical alert has fired at any time since the start of this server.</summary>
    public async Task AssertNothingCriticalHasFiredAsync() =>
        Assert.Equal("", string.Join('\n', await QueryAsync("""max_over_time(ALERTS{alertstate="firing",severity="critical"}[1h])""")));

    public async ValueTask DisposeAsync()
    {
        client.Dispose();
        process.Kill();
        await process.WaitForExitAsync();
        process.Dispose();
        Directory.Delete(directory, recursive: true);
    }

    private Task<JsonNode> AskAsync(string path) => Wait.ForAsync("Prometheus to answer", async () =>
    {
        try
        {
            using HttpResponseMessage response = await client.GetAsync("/api/v1/" + path);
            string body = await response.Content.ReadAsStringAsync();
            if ((int)response.StatusCode == 503) return null;
            return response.IsSuccessStatusCode ? JsonNode.Parse(body)!["data"] : throw new InvalidOperationException($"{path}: {body}");
        }
        catch (HttpRequestException)
        {
            return null;
        }
    });
}
