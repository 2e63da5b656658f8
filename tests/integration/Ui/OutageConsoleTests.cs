using System.Diagnostics;
using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Ui;

/// <summary>What the console tells of a restart and of outages. The steps share one cluster.</summary>
public sealed class OutageConsoleTests
{
    private const string Dialog = "document.querySelector('#dialog')";

    [Fact]
    public Task Restarts_outages_and_events_are_told_as_they_happened() => TestCluster.RunAsync(new(), async cluster =>
    {
        (TestNode primary, TestNode replica) = (await cluster.PrimaryAsync(), await cluster.ReplicaAsync());
        await using Browser browser = await Browser.StartAsync();
        await browser.OpenAsync(replica.ApiUrl + "/ui/");
        await RestartReplicaWithLowerLimitAsync(cluster, browser, primary, replica);
        await FailOverInPauseAsync(cluster, browser, primary, replica);
        await CrashAllAsync(cluster, browser, replica);
        // An agent that has just started does not know the other members yet, and refuses their pages.
        Assert.DoesNotContain(browser.Errors, static error => (string?)JsonNode.Parse(error)!["category"] != "cors");
    });

    [Fact]
    public Task Page_of_an_agent_that_knew_no_members_goes_on_after_that_agent_dies() => TestCluster.RunAsync(new(), async cluster =>
    {
        TestNode first = cluster.Nodes[0];
        foreach (TestNode node in cluster.Nodes) node.Crash();
        first.Start();
        await Wait.UntilAsync("the console", () => first.PassesAsync("/ui/"));
        Assert.Empty((await first.GetAsync("/state")).Json!["peers"]!.AsObject());
        await using Browser browser = await Browser.StartAsync();
        await browser.OpenAsync(first.ApiUrl + "/ui/");
        Task AsksAsync(string path, IEnumerable<TestNode> nodes) => Wait.UntilAsync($"a request for {path}", () =>
            nodes.Any(node => browser.Requests.Contains(node.ApiUrl + path)));
        await AsksAsync("/state", [first]);

        // An open dialog delays the reload, so the page runs through all of its periodic requests with its first policy.
        await browser.EvaluateAsync("document.body.appendChild(Object.assign(document.createElement('dialog'), { id: 'held' })).show()");
        cluster.StartAll();
        await cluster.WholeAsync();
        int Looks() => browser.Requests.Count(request => request == first.ApiUrl + "/state");
        int looks = Looks();
        await Wait.UntilAsync("six further looks", () => Looks() > looks + 6);
        await browser.EvaluateAsync("document.getElementById('held').remove()");
        await AsksAsync("/liveness", cluster.Nodes.Skip(1));
        first.Crash();
        await AsksAsync("/state", cluster.Nodes.Skip(1));
        Assert.DoesNotContain(browser.Errors, static error => (string?)JsonNode.Parse(error)!["source"] == "security");
    });

    private static async Task RestartReplicaWithLowerLimitAsync(
        TestCluster cluster, Browser browser, TestNode primary, TestNode replica)
    {
        int limit = int.Parse(await primary.SqlAsync<string>("SHOW max_connections"));
        await PatchAsync(cluster, $$"""{ "postgresql": { "parameters": { "max_connections": {{limit - 1}} } } }""");
        // A dialog shows what the page knew when it was opened.
        await browser.UntilAsync("the restart dialog to say that the primary goes first", $"""
            document.querySelector('[data-do=node][data-name={replica.Name}]').click(),
            {Dialog}.querySelector('.choices button').click(),
            {Dialog}.textContent.includes('Restart {primary.Name} first')
            """);

        await browser.EvaluateAsync($"{Dialog}.querySelector('.confirm input').focus()");
        await browser.TypeAsync(replica.Name);
        await browser.PressAsync("Enter", 13);
        await browser.UntilAsync("the answer", $"{Dialog}.querySelector('.answer.good, .answer.bad')");
        Assert.Contains("max_connections", await TextAsync(browser, $"{Dialog}.querySelector('.answer')"),
            StringComparison.Ordinal);
        Assert.Equal($"{limit}", await replica.SqlAsync<string>("SHOW max_connections"));
        await browser.EvaluateAsync($"{Dialog}.close()");
    }

    /// <summary>The primary's host crashes and returns. Its agent keeps the lease, and leaves PostgreSQL stopped.</summary>
    private static async Task FailOverInPauseAsync(TestCluster cluster, Browser browser, TestNode primary, TestNode replica)
    {
        await cluster.WholeAsync();
        await PatchAsync(cluster, """{ "pause": true }""");
        await Wait.UntilAsync("the lease of a pause", async () => await IsUnboundedAsync(replica) == true);
        primary.Crash();
        (var outage, DateTimeOffset crashed) = (Stopwatch.StartNew(), DateTimeOffset.UtcNow);
        await browser.UntilAsync("the primary to be absent", "document.querySelector('#columns .absent')");
        primary.Start();
        await Wait.UntilAsync("a renewal without PostgreSQL", async () => await IsUnboundedAsync(replica) == false);
        long leastMs = outage.ElapsedMilliseconds;
        await Wait.UntilAsync("the failover", async () => await replica.IsPrimaryAsync()
            || (await Rest.SendAsync(HttpMethod.Post, replica.ApiUrl + "/failover",
                new JsonObject { ["candidate"] = replica.Name }, Wait.Seconds)).Status == 200);

        const string Row = "document.querySelector('#stories li')";
        await browser.UntilAsync("the failover in the list", $$"""
            {{Row}}.querySelector('.who').textContent === '{{primary.Name}} → {{replica.Name}}'
            && {{Row}}.textContent.includes('without a primary, at most')
            """);
        await PatchAsync(cluster, """{ "pause": null }""");
        string story = await TextAsync(browser, Row);
        double seconds = story.Split("without a primary, at most")[1].Split(" s")[0].Split(" min ")
            .Aggregate(0d, static (minutes, part) => (minutes * 60) + double.Parse(part));
        Assert.True(seconds >= leastMs / 1000, $"the outage lasted more than {leastMs} ms: {story}");
        string time = story.Split($"commits made on {primary.Name} after ")[1][.."2000-01-01 00:00:00".Length];
        Assert.InRange(DateTimeOffset.Parse(time + "Z"), crashed.AddMinutes(-1), crashed);
    }

    /// <summary>The agents read the pause again when they replay their Raft logs.</summary>
    private static async Task CrashAllAsync(TestCluster cluster, Browser browser, TestNode shown)
    {
        await cluster.WholeAsync();
        long before = await shown.LastEventAsync();
        foreach (TestNode node in cluster.Nodes) node.Crash();
        cluster.StartAll();
        await cluster.WholeAsync();
        long last = await shown.LastEventAsync();
        await browser.UntilAsync("the newest event", $"document.querySelector('#events [data-key=\"{last}\"]')");
        JsonNode events = (await browser.EvaluateAsync(
            $"[...document.querySelectorAll('#events li')].filter(row => row.dataset.key > {before}).map(row => row.textContent)"))!;
        Assert.DoesNotContain(events.AsArray(), static row => ((string)row!).Contains("paused", StringComparison.Ordinal));
    }

    private static async Task PatchAsync(TestCluster cluster, string json) =>
        Assert.Equal(200, (await cluster.PatchConfigAsync(JsonNode.Parse(json)!)).Status);

    private static async Task<bool?> IsUnboundedAsync(TestNode node) =>
        (bool?)(await node.GetAsync("/state")).Json?["lifecycle"]?["lease"]?["unbounded"];

    private static async Task<string> TextAsync(Browser browser, string element) =>
        (string)(await browser.EvaluateAsync($"{element}.textContent"))!;
}
