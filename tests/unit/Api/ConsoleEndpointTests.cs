using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Patroni.Raft.Api.Documents;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.State;
using Xunit;

namespace Patroni.Raft.UnitTests.Api;

/// <summary>The console's page, what it may ask, and who may ask with it.</summary>
public sealed partial class ConsoleEndpointTests
{
    private const string Elsewhere = "https://example.com";

    [Fact]
    public async Task The_page_is_small_whole_and_allows_only_itself()
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        (int status, string page, HttpResponseMessage response) = await api.SendForHeadersAsync("GET", "/ui/");
        Assert.Equal((200, "text/html; charset=utf-8"), (status, response.Content.Headers.ContentType!.ToString()));
        Assert.InRange(Encoding.UTF8.GetByteCount(page), 10_000, 200 * 1024);
        // The page names only the cluster's own nodes, and an XML namespace, which the browser never requests.
        const string peers = "http://127.0.0.1:8400 http://127.0.0.1:8401 http://127.0.0.1:8402";
        Assert.Contains($"<html data-peers=\"{peers}\" ", page);
        Assert.Equal([.. peers.Split(' '), "http://www.w3.org/2000/svg"], Address().Matches(page).Select(static match => match.Value).Distinct());
        string policy = response.Headers.GetValues("Content-Security-Policy").Single();
        Assert.StartsWith("default-src 'none'; ", policy);
        Assert.DoesNotContain("unsafe", policy);
        Assert.EndsWith($"connect-src 'self' {peers}", policy);
        foreach (string part in (string[])["style", "script"])
        {
            string content = Regex.Match(page, $"<{part}[^>]*>(.*?)</{part}>", RegexOptions.Singleline).Groups[1].Value;
            Assert.Contains($"{part}-src 'sha256-{Convert.ToBase64String(SHA256.HashData(Encoding.UTF8.GetBytes(content)))}'", policy);
        }
        Assert.DoesNotMatch("innerHTML|outerHTML|insertAdjacentHTML|document\\.write|eval\\(", page);
    }

    [Fact]
    public async Task A_page_of_another_site_changes_nothing_and_reads_nothing()
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        foreach (string origin in (string[])[Elsewhere, "null", $"http://127.0.0.1:{api.Host.Port}.example.com", "http://127.0.0.1:8409"])
        {
            foreach ((string method,
                string path) in new[] { ("POST", "/restart"), ("POST", "/switchover"), ("PATCH", "/config"), ("DELETE", "/cluster"),
                    ("POST", "/config/check") })
                Assert.Equal((403, "cross-origin requests may not change this cluster. Open the console at a node's own address"),
                    await api.SendAsync(method, path, "{}", ("Origin", origin)));
            (int status, string text, HttpResponseMessage read) = await api.SendForHeadersAsync("GET", "/cluster", null, ("Origin", origin));
            // As ever: it is the browser that keeps it from the page, as long as nothing allows it.
            Assert.Equal((200, text), await api.SendAsync("GET", "/cluster"));
            Assert.Equal(200, status);
            Assert.False(read.Headers.Contains("Access-Control-Allow-Origin"));
        }
        Assert.Empty(api.Node.Operations);
    }

    [Fact]
    public async Task The_page_of_the_node_itself_and_of_another_node_may_act()
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        Assert.Equal(200, (await api.SendAsync("POST", "/restart", "{}", ("Origin", $"http://127.0.0.1:{api.Host.Port}"))).Status);
        // A proxy in front changed the name; the browser knows better.
        Assert.Equal(200, (await api.SendAsync("POST", "/restart", "{}", ("Origin", Elsewhere), ("Sec-Fetch-Site", "same-origin"))).Status);
        Assert.Equal(403, (await api.SendAsync("POST", "/restart", "{}", ("Origin", Elsewhere), ("Sec-Fetch-Site", "cross-site"))).Status);
        (int status, _, HttpResponseMessage acted) = await api.SendForHeadersAsync("POST", "/restart", "{}", ("Origin", "http://127.0.0.1:8401"));
        Assert.Equal((200, "http://127.0.0.1:8401"), (status, acted.Headers.GetValues("Access-Control-Allow-Origin").Single()));
        (status, _, HttpResponseMessage asked) = await api.SendForHeadersAsync("OPTIONS", "/restart", null, ("Origin", "http://127.0.0.1:8401"),
            ("Access-Control-Request-Method", "POST"));
        Assert.Equal((204, "authorization, content-type, if-match, Raft-Reason, Raft-Cluster, Raft-Member"),
            (status, asked.Headers.GetValues("Access-Control-Allow-Headers").Single()));
        Assert.Equal(3, api.Node.Operations.Count);
        // Without an origin an OPTIONS is the health check that it always was.
        Assert.Equal(503, (await api.SendAsync("OPTIONS", "/restart", null, ("Access-Control-Request-Method", "POST"))).Status);
    }

    [Fact]
    public async Task A_site_that_points_a_name_of_its_own_to_a_node_changes_nothing_where_everybody_may()
    {
        (string, string)[] own = [("Host", "pg.example.com"), ("Origin", "http://pg.example.com"), ("Sec-Fetch-Site", "same-origin")];
        await using (ApiFixture open = await ApiFixture.StartAsync())
        {
            (int status, string text) = await open.SendAsync("POST", "/restart", "{}", own);
            Assert.Equal((403, "changes through the host name pg.example.com need restapi.authentication. Set it, or open the console by IP address"),
                (status, text));
            Assert.Equal(200, (await open.SendAsync("GET", "/cluster", null, own)).Status);
            Assert.Equal(200, (await open.SendAsync("POST", "/restart", "{}", ("Host", "localhost:8008"), ("Origin", "http://localhost:8008"))).Status);
        }
        await using ApiFixture asking = await ApiFixture.StartAsync(options: ApiFixture.Options with { Authentication = new("admin", "secret") });
        Assert.Equal(
            200, (await asking.SendAsync("POST", "/restart", "{}", [.. own, ("Authorization", "Basic " + Convert.ToBase64String("admin:secret"u8))])).Status);
    }

    [Fact]
    public async Task The_users_of_the_page_are_those_of_the_API()
    {
        await using ApiFixture api = await ApiFixture.StartAsync(options: ApiFixture.Options with { Authentication = new("admin", "secret") });
        Assert.Equal(200, (await api.SendAsync("GET", "/ui/")).Status);
        Assert.Equal((401, "no auth header received"), await api.SendAsync("POST", "/config/check", "{}"));
        (_, _, HttpResponseMessage refused) = await api.SendForHeadersAsync("POST", "/config/check", "{}", ("Sec-Fetch-Dest", "empty"));
        Assert.Empty(refused.Headers.WwwAuthenticate);
        Assert.Equal(200, (await api.SendAsync("POST", "/config/check", "{}", ("Authorization", "Basic " + Convert.ToBase64String("admin:secret"u8)))).Status);
    }

    [Fact]
    public async Task A_check_answers_as_the_change_would_and_changes_nothing()
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        (_, _, HttpResponseMessage read) = await api.SendForHeadersAsync("GET", "/config");
        string version = read.Headers.ETag!.Tag;
        (int status, string would,
            HttpResponseMessage check) = await api.SendForHeadersAsync("POST", "/config/check", """{"loop_wait":2,"check_timeline":false}""",
                ("If-Match", version));
        Assert.Equal((200, version), (status, check.Headers.ETag!.Tag));
        Assert.Contains("\"loop_wait\": 2", would);
        Assert.Equal((200, RecordedCluster.Config), await api.SendAsync("GET", "/config"));
        Assert.Equal((400, "ttl: must"), Beginning(await api.SendAsync("POST", "/config/check", """{"ttl":"soon"}""")));
        api.Node.Refusal = static (_, _) => "PostgreSQL does not take it";
        Assert.Equal((400, "PostgreSQL does not take it"), await api.SendAsync("POST", "/config/check", """{"loop_wait":2}"""));
        api.Node.Refusal = static (_, _) => null;

        Assert.Equal((200, would), await api.SendAsync("PATCH", "/config", """{"loop_wait":2,"check_timeline":false}""", ("If-Match", version)));
        Assert.Equal(412, (await api.SendAsync("POST", "/config/check", """{"loop_wait":3}""", ("If-Match", version))).Status);
    }

    [Fact]
    public async Task The_schema_has_what_may_be_set_and_nothing_else()
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        JsonNode keys = JsonNode.Parse((await api.SendAsync("GET", "/config/schema")).Text)!["keys"]!;
        Assert.Equal(("duration", "10"), ((string?)keys["ttl"]!["type"], (string?)keys["ttl"]!["default"]));
        Assert.Equal(["quorum"], keys["synchronous_mode"]!["values"]!.AsArray().Select(static value => (string)value!));
        Assert.Equal("integer", (string?)keys["postgresql"]!["keys"]!["parameters"]!["keys"]!["max_connections"]!["type"]);
        Assert.Null(keys["master_start_timeout"]);
        foreach (string absent in (string[])["data_dir", "bin_dir"]) Assert.Null(keys["postgresql"]!["keys"]![absent]);
    }

    [Fact]
    public async Task It_is_explained_who_leads_and_who_could()
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        api.Node.Do(new TouchMember(RecordedCluster.Name(2), RecordedCluster.Report(2) with { TagsJson = """{"nofailover":true}""" }));
        JsonNode told = JsonNode.Parse((await api.SendAsync("GET", "/explain")).Text)!;
        Assert.Equal(("Led", 1), ((string?)told["now"]!["kind"], told["changes"]!.AsArray().Count));
        Assert.Equal(
            """[{"name":"node1","fit":true,"reason":null,"synchronous":false,"lag":0,"replay_lag":0},"""
                + """{"name":"node2","fit":false,"reason":"nofailover is set","synchronous":false,"lag":0,"code":"member.declines","replay_lag":0}]""",
            told["takeover"]!.ToJsonString());
        Assert.Empty(JsonNode.Parse((await api.SendAsync("GET", "/explain?limit=0")).Text)!["changes"]!.AsArray());
        Assert.Equal(400, (await api.SendAsync("GET", "/explain?limit=all")).Status);
    }

    [Fact]
    public async Task Without_a_leader_of_the_group_it_is_explained_who_was_heard()
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        api.Node.Change(static snapshot => snapshot with { Raft = snapshot.Raft with { LeaderAddress = "", Role = "candidate" } });
        api.Node.RaftMembers = [new("node0", "127.0.0.1:7400", false, "", true, 0), new("node1", "127.0.0.1:7401", false, "", true, 60_000),
            new("node2", "127.0.0.1:7402", false, "", true, null)];
        JsonNode now = JsonNode.Parse((await api.SendAsync("GET", "/explain")).Text)!["now"]!;
        Assert.Equal("NoQuorum", (string?)now["kind"]);
        Assert.StartsWith("the Raft group has no quorum: 1 of 3 voters are reachable and 2 are needed", (string?)now["headline"]);
        JsonNode told = now.Parent!;
        Assert.Equal((null, "{}"), ((string?)now["leader"], told["handover"]!.ToJsonString()));
        Assert.All(told["takeover"]!.AsArray(),
            static one => Assert.Equal((false, "quorum.lost", null), ((bool)one!["fit"]!, (string?)one["code"], (long?)one["lag"])));
    }

    [Fact]
    public async Task Cascading_replica_has_an_upstream_and_an_absent_one_has_no_lag()
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        async Task<JsonNode> TakeoverAsync() => JsonNode.Parse((await api.SendAsync("GET", "/explain")).Text)!["takeover"]!;
        api.Node.Do(new TouchMember(RecordedCluster.Name(2), RecordedCluster.Report(2) with { TagsJson = """{"replicatefrom":"node1"}""" }));
        Assert.Equal("node1", (string?)(await TakeoverAsync())[1]!["upstream"]);
        api.Node.Do(new ExpireMember(RecordedCluster.Name(1), api.Node.Cluster.State.Members[RecordedCluster.Name(1)].LastTouchIndex));
        JsonNode after = await TakeoverAsync();
        Assert.Equal((null, null), ((long?)after[0]!["lag"], (string?)after[1]!["upstream"]));
    }

    [Fact]
    public void Sample_without_a_quorum_has_no_positions()
    {
        var trend = new Trend();
        trend.Take(RecordedCluster.Create().State, 1, isIsolated: true);
        Assert.Equal((0UL, 0), trend.Since(0).Samples.Select(static sample => (sample.Lsn, sample.Lag.Count)).Single());
    }

    [Fact]
    public async Task The_curves_begin_with_what_the_node_remembers()
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        JsonNode trend = JsonNode.Parse((await api.SendAsync("GET", "/ui/trend")).Text)!;
        JsonNode first = trend["samples"]![0]!;
        Assert.Equal((5000, 67108864, """{"node1":0,"node2":0}"""), ((int)trend["every_ms"]!, (long)first["lsn"]!, first["lag"]!.ToJsonString()));
        // On a busy machine there may be the next one by now.
        Assert.DoesNotContain(JsonNode.Parse((await api.SendAsync("GET", $"/ui/trend?since={first["unix_ms"]}")).Text)!["samples"]!.AsArray(),
            sample => (long)sample!["unix_ms"]! <= (long)first["unix_ms"]!);
    }

    [Fact]
    public async Task The_event_list_has_the_latest_100_sentences_newest_first()
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        for (int i = 1; i <= 101; i++) api.Node.Do(new PatchConfig($$"""{"max_timelines_history":{{i}}}""", 0));
        JsonNode list = JsonNode.Parse((await api.SendAsync("GET", "/ui/events")).Text)!;
        JsonArray events = list["events"]!.AsArray();
        Assert.Equal(Enumerable.Range((int)list["last_id"]! - 99, 100).Reverse(), events.Select(static one => (int)one!["id"]!));
        Assert.Equal(["id", "unix_ms", "rule", "sentence"], events[0]!.AsObject().Select(static field => field.Key));
        Assert.Matches(@"max_timelines_history\D+101$", (string?)events[0]!["sentence"]);
    }

    [Fact]
    public void The_curves_are_bounded()
    {
        var trend = new Trend();
        ClusterState state = RecordedCluster.Create().State;
        for (int i = 1; i <= 1000; i++) trend.Take(state, i);
        string text = Encoding.UTF8.GetString(Patroni.Raft.Api.Contracts.ApiJson.ToBytes(trend.Since(0)));
        JsonArray samples = JsonNode.Parse(text)!["samples"]!.AsArray();
        Assert.Equal((180, 821, 1000), (samples.Count, (int)samples[0]!["unix_ms"]!, (int)samples[^1]!["unix_ms"]!));
    }

    private static (int, string) Beginning((int Status, string Text) answer) => (answer.Status, answer.Text[..9]);

    [GeneratedRegex("""https?://[^\s'"`<>%]+""")]
    private static partial Regex Address();
}
