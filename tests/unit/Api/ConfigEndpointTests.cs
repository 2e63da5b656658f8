using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.UnitTests.StateMachine;
using Xunit;

namespace Patroni.Raft.UnitTests.Api;

public sealed class ConfigEndpointTests
{
    [Fact]
    public async Task Recorded_patches()
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        Assert.Equal((200, RecordedCluster.Config), await api.SendAsync("GET", "/config"));
        Assert.Equal(
            (200,
                """{"loop_wait": 1, "postgresql": {"parameters": {"max_connections": 60, "shared_buffers": "32MB", "wal_keep_size": "128MB"}, "use_pg_rewind": true}, "retry_timeout": 3, "synchronous_mode": false, "ttl": 20}"""),
            await api.SendAsync("PATCH", "/config", """{"postgresql":{"parameters":{"max_connections":60}}}"""));
        (int status, string text) = await api.SendAsync("PATCH", "/config", """{"postgresql":{"parameters":{"max_connections":50,"wal_keep_size":null}}}""");
        Assert.Equal(
            (200,
                """{"loop_wait": 1, "postgresql": {"parameters": {"max_connections": 50, "shared_buffers": "32MB"}, "use_pg_rewind": true}, "retry_timeout": 3, "synchronous_mode": false, "ttl": 20}"""),
            (status, text));
        Assert.Equal((200, text), await api.SendAsync("GET", "/config"));
    }

    [Theory]
    [InlineData("PATCH", """{"work_mem":"4MB"}""", """{"Work_Mem":"8MB"}""", """{"work_mem":"8MB"}""")]
    [InlineData("PATCH", """{"TimeZone":"UTC"}""", """{"timezone":"CET"}""", """{"TimeZone":"CET"}""")]
    [InlineData("PATCH", """{"work_mem":"4MB"}""", """{"WORK_MEM":null}""", "{}")]
    [InlineData("PATCH", """{"work_mem":"4MB"}""", """{"Work_Mem":"8MB","work_mem":null}""", """{"work_mem":"8MB"}""")]
    [InlineData("PATCH", """{"Work_Mem":"2MB","work_mem":"4MB"}""", """{"Work_Mem":"8MB"}""", """{"Work_Mem":"8MB"}""")]
    [InlineData("PATCH", """{"Work_Mem":"2MB","work_mem":"4MB"}""", """{"work_mem":null}""", "{}")]
    [InlineData("PATCH", "{}", """{"Max_Connections":60}""", """{"max_connections":60}""")]
    [InlineData("PUT", """{"work_mem":"4MB"}""", """{"Work_Mem":"8MB","work_mem":"4MB"}""", """{"Work_Mem":"8MB"}""")]
    [InlineData("PUT", """{"Work_Mem":"2MB","work_mem":"4MB"}""", """{"Work_Mem":"2MB","work_mem":"4MB"}""", """{"Work_Mem":"2MB","work_mem":"4MB"}""")]
    public async Task Name_of_a_parameter_has_any_case(string method, string stored, string change, string expected)
    {
        static string Document(string parameters) => """{"postgresql":{"parameters":""" + parameters + "}}";
        await using ApiFixture api = await ApiFixture.StartAsync();
        api.Node.Do(new ReplaceConfig(Document(stored), 0));
        (int status, string text) = await api.SendAsync(method, "/config", Document(change));
        Assert.Equal((200, Document(expected)), (status, text.Replace(" ", "", StringComparison.Ordinal)));
    }

    [Fact]
    public async Task False_stands_for_no_standby_cluster()
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        (int status, string text) = await api.SendAsync("PATCH", "/config", """{"standby_cluster":false}""");
        Assert.Equal((200, false), (status, text.Contains("standby_cluster", StringComparison.Ordinal)));
        Assert.Equal(200, (await api.SendAsync("PUT", "/config", """{"ttl":30,"standby_cluster":false}""")).Status);
        Assert.Equal(400, (await api.SendAsync("PATCH", "/config", """{"standby_cluster":true}""")).Status);
    }

    [Fact]
    public async Task The_next_answer_shows_the_change_even_before_the_loop_turns()
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        api.Node.Turns = false;
        (_, string patched) = await api.SendAsync("PATCH", "/config", """{"loop_wait":2}""");
        Assert.Contains("\"loop_wait\": 2", patched);
        Assert.Equal((200, patched), await api.SendAsync("GET", "/config"));
    }

    /// <summary>The body stays the configuration alone; what holds otherwise is said beside it.</summary>
    [Fact]
    public async Task What_holds_otherwise_than_written_is_said_in_a_header()
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        (int status, _, HttpResponseMessage fitting) = await api.SendForHeadersAsync("PUT", "/config", """{"ttl":20,"loop_wait":3,"retry_timeout":3}""");
        Assert.Equal(200, status);
        Assert.False(fitting.Headers.Contains("Raft-Note"));
        (_, string text, HttpResponseMessage other) = await api.SendForHeadersAsync("PATCH", "/config",
            """{"postgresql":{"parameters":{"port":7},"recovery_conf":{"recovery_target_timeline":"1"}}}""");
        Assert.DoesNotContain("ignored", text);
        Assert.Equal(["postgresql.parameters.port", "postgresql.recovery_conf.recovery_target_timeline"],
            other.Headers.GetValues("Raft-Note").Select(note => note.Split(' ')[0]).Order());
    }

    /// <summary>The answer to a mode that is turned off in the middle of an outage, to end it.</summary>
    [Fact]
    public async Task Turning_synchronous_mode_off_while_nobody_leads_says_what_it_does_not_do_and_what_does()
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        api.Node.Do(new PatchConfig("""{"synchronous_mode":true}""", 0));
        TestCluster cluster = api.Node.Cluster;
        SyncMember standby = new(new("node2"), RecordedCluster.Data(2));
        Outcome set = api.Node.Do(new SetSyncState(cluster.Lease.Epoch, cluster.State.Sync.Version, new("node0"), [standby], 0));
        Assert.True(set.IsAccepted, set.ToString());
        async Task<string> NotesOf(string method, string path)
        {
            (int status, string text, HttpResponseMessage answer) = await api.SendForHeadersAsync(method, path, """{"synchronous_mode":false}""");
            Assert.True(status == 200, text);
            return answer.Headers.TryGetValues("Raft-Note", out IEnumerable<string>? notes) ? string.Join('\n', notes) : "";
        }
        Assert.DoesNotContain("when the cluster has a leader", await NotesOf("POST", "/config/check"));
        api.Node.Do(new ExpireLeader(cluster.Lease.Epoch, cluster.Lease.LastRenewalIndex, false));
        string vacant = await NotesOf("PATCH", "/config");
        Assert.Contains("only node0 or node2 can be elected", vacant);
        Assert.Contains("failover --candidate NAME --accept-data-loss", vacant);
    }

    [Fact]
    public async Task Put_replaces_the_whole_document()
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        Assert.Equal((200, """{"ttl": 20, "loop_wait": 3}"""), await api.SendAsync("PUT", "/config", """{"ttl":20,"loop_wait":3}"""));
        Assert.Equal((200, """{"ttl": 20, "loop_wait": 3}"""), await api.SendAsync("GET", "/config"));
    }

    [Theory]
    [InlineData("PATCH")]
    [InlineData("PUT")]
    public async Task What_the_node_refuses_is_not_proposed(string method)
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        string? asked = null;
        api.Node.Refusal = (json, before) =>
        {
            Assert.NotEqual(0, before.Config.Version);
            asked = json;
            return "it would lock the agent out";
        };
        Assert.Equal((400, "it would lock the agent out"), await api.SendAsync(method, "/config", """{"postgresql":{"pg_hba":["local all all trust"]}}"""));
        // The whole configuration that would come of it.
        Assert.Equal(method == "PATCH", asked!.Contains("max_connections", StringComparison.Ordinal));
        Assert.Contains("pg_hba", asked);
        Assert.Equal((200, RecordedCluster.Config), await api.SendAsync("GET", "/config"));
    }

    [Theory]
    [InlineData("not json", "not valid JSON (line 1, byte")]
    [InlineData("[]", "a list")]
    [InlineData("\"ttl\"", "text")]
    [InlineData("{}", "empty object")]
    [InlineData("", "JSON object")]
    [InlineData("""{"ttl":20,"ttl":30}""", "not valid JSON")]
    [InlineData("""{"a":"\udfff"}""", "surrogate")]
    [InlineData("""{"\ud800":1}""", "surrogate")]
    [InlineData("""{"ttl":"soon"}""", "ttl")]
    [InlineData("""{"ttl":1e999}""", "ttl")]
    [InlineData("""{"ttl":99999999999999999999999999999999999999999}""", "ttl")]
    [InlineData("""{"no_such_key":1}""", "no_such_key")]
    public async Task What_is_wrong_is_refused_by_name_and_changes_nothing(string body, string part)
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        foreach (string method in (string[])["PATCH", "PUT"])
        {
            (int status, string text) = await api.SendAsync(method, "/config", body);
            Assert.True(status == 400, $"{method} {body}: {status} {text}");
            Assert.Contains(part, text);
        }
        Assert.Equal((200, RecordedCluster.Config), await api.SendAsync("GET", "/config"));
    }

    [Fact]
    public async Task Deep_nesting_is_refused()
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        string body = string.Concat(Enumerable.Repeat("{\"a\":", 5000)) + "1" + new string('}', 5000);
        Assert.Equal(400, (await api.SendAsync("PATCH", "/config", body)).Status);
    }

    [Fact]
    public async Task An_oversized_body_is_refused_and_the_connection_stays_usable()
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        string body = "{\"postgresql\":{\"parameters\":{\"a\":\"" + new string('x', 1024 * 1024) + "\"}}}";
        string answers = await api.SendRawAsync(
            $"PATCH /config HTTP/1.1\r\nHost: x\r\nContent-Length: {body.Length}\r\n\r\n{body}GET /liveness HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
        Assert.StartsWith("HTTP/1.1 400 ", answers);
        Assert.Contains("HTTP/1.1 200 OK", answers);
        Assert.Equal((200, RecordedCluster.Config), await api.SendAsync("GET", "/config"));
    }

    [Fact]
    public async Task Who_is_too_late_is_told_that_before_what_the_node_has_against_the_change()
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        string version = (await api.SendForHeadersAsync("GET", "/config")).Item3.Headers.ETag!.Tag;
        Assert.Equal(200, (await api.SendAsync("PATCH", "/config", """{"loop_wait":2}""")).Status);
        api.Node.Refusal = static (_, _) => "not with this server";
        Assert.Equal(412, (await api.SendAsync("PATCH", "/config", """{"loop_wait":3}""", ("If-Match", version))).Status);
        // A version to come may be the one in force when the change is applied.
        Assert.Equal(400, (await api.SendAsync("PATCH", "/config", """{"loop_wait":3}""", ("If-Match", "\"999999\""))).Status);
    }

    [Fact]
    public async Task If_Match_with_an_old_version_changes_nothing()
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        (_, _, HttpResponseMessage read) = await api.SendForHeadersAsync("GET", "/config");
        string version = read.Headers.ETag!.Tag;
        (int status, _, HttpResponseMessage changed) = await api.SendForHeadersAsync("PATCH", "/config", """{"loop_wait":2}""", ("If-Match", version));
        Assert.Equal(200, status);
        Assert.NotEqual(version, changed.Headers.ETag!.Tag);
        (status, string text) = await api.SendAsync("PATCH", "/config", """{"loop_wait":3}""", ("If-Match", version));
        Assert.Equal(412, status);
        Assert.Contains(version.Trim('"'), text);
        Assert.Equal(412, (await api.SendAsync("PUT", "/config", """{"ttl":20}""", ("If-Match", "W/\"1\""))).Status);
        Assert.Equal(200, (await api.SendAsync("PATCH", "/config", """{"loop_wait":3}""", ("If-Match", "*"))).Status);
    }

    [Fact]
    public async Task Without_quorum_nothing_is_changed()
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        api.Node.HasQuorum = false;
        Assert.Equal((503, "The Raft group has no quorum."), await api.SendAsync("PATCH", "/config", """{"loop_wait":2}"""));
    }

    [Fact]
    public async Task A_cluster_that_is_not_initialized_has_no_configuration()
    {
        TestCluster cluster = TestCluster.Registered("node0");
        TestCluster full = RecordedCluster.Create();
        var node = new InMemoryNode(cluster, RecordedCluster.Snapshot(full, 0) with { State = cluster.State });
        await using ApiFixture api = await ApiFixture.StartAsync(node);
        Assert.Equal(502, (await api.SendAsync("GET", "/config")).Status);
        Assert.Equal(503, (await api.SendAsync("PATCH", "/config", """{"loop_wait":2}""")).Status);
        Assert.Equal(0, cluster.State.Config.Version);
    }
}
