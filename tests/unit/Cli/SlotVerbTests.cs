using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Output;
using Patroni.Raft.StateMachine.Configuration;
using Xunit;

namespace Patroni.Raft.UnitTests.Cli;

/// <summary><c>slots</c>, and the warning of a switchover that ends a change feed.</summary>
public sealed class SlotVerbTests : IAsyncLifetime
{
    private const string Slots = """
        {"name": "node0", "role": "primary", "slots": [
          {"name": "node1", "type": "physical", "owner": "member", "member": "node1", "active": true, "retained_bytes": 0, "wal_status": "reserved", "note": "for node1"},
          {"name": "mine", "type": "physical", "owner": "unknown", "active": false, "retained_bytes": 12582912, "wal_status": "extended", "note": "not of this cluster"}]}
        """;
    private FakeApi api = null!;

    public async Task InitializeAsync()
    {
        api = await FakeApi.StartAsync();
        api.Answers["GET /slots"] = (200, Slots);
    }

    public async Task DisposeAsync() => await api.DisposeAsync();

    [Fact]
    public async Task All_members_tell_theirs()
    {
        var (code, output, error) = await api.RunAsync("slots lab -f tsv");
        Assert.Equal((0, ""), (code, error));
        Assert.Equal("Slot\tMember\tType\tActive\tKept WAL\tStatus\tNote\nmine\tnode0\tphysical\tno\t12 MB\textended\tnot of this cluster\n",
            string.Join('\n', output.Split('\n')[..2]) + "\n");
        Assert.StartsWith("+ Replication slots: lab -", (await api.RunAsync("slots")).Output);
        api.Answers.TryRemove("GET /slots", out _);
        Assert.Contains("node1\t\t\t\t\tslots unknown: no response\n", (await api.RunAsync("slots -f tsv")).Output);
    }

    [Fact]
    public async Task One_is_dropped_on_every_member_that_has_it()
    {
        api.Answers["DELETE /slots/mine"] = (200, "The replication slot mine of node0 was dropped");
        var (code, output, _) = await api.RunAsync("slots --drop mine", "y\n");
        Assert.Equal(0, code);
        Assert.EndsWith("The replication slot mine of node0 was dropped\n", output);
        Assert.Equal(3, api.Requests.Count);
        api.Answers["DELETE /slots/mine"] = (409, "The replication slot mine of node0 is in use: stop its consumer first.");
        Assert.Equal(1, (await api.RunAsync("slots --drop mine --force")).Code);
        Assert.Equal((1, "Error: No reachable member has a replication slot 'other'. Run 'slots' for the list.\n"), await FailureAsync("slots --drop other --force"));
    }

    /// <summary>Whoever looks for what fills a disk has to know that not all were asked.</summary>
    [Fact]
    public async Task An_absent_member_is_named()
    {
        string cluster = api.Answers["GET /cluster"].Body;
        Assert.Contains("node1", cluster);
        var document = (SettingMap)SettingJson.ParseObject(cluster, new List<ConfigurationProblem>())!;
        SettingList members = (SettingList)document["members"]!;
        document = document.With("members",
            new SettingList([.. members.Items.Select(static member => member is SettingMap map && SettingReader.Text(map["name"]) == "node1"
            ? map.With("raft", SettingMap.Empty.With("absent_since", new SettingScalar("2026-01-02T03:04:05+00:00", SettingScalarKind.Text)))
            : member)]));
        api.Answers["GET /cluster"] = (200, SettingJson.Write(document));
        Assert.Contains("node1\t\t\t\t\tslots unknown: not reporting since 2026-01-02 03:04:05 UTC\n",
            (await api.RunAsync("slots -f tsv")).Output);
        api.Answers["DELETE /slots/mine"] = (200, "The replication slot mine of node0 was dropped");
        Assert.Contains("Note: node1 is not reporting and may also have this slot", (await api.RunAsync("slots --drop mine --force")).Error);
    }

    private async Task<(int, string)> FailureAsync(string commandLine, string input = "")
    {
        var (code, _, error) = await api.RunAsync(commandLine, input);
        return (code, error);
    }

    [Fact]
    public void A_change_feed_that_a_candidate_does_not_have_is_named()
    {
        var feed = ApiJson.Read<SlotInfo>("""{"name": "feed", "type": "logical", "database": "shop"}""")!;
        MemberSlots[] members = [new("a", new("http://a"), [feed]), new("b", new("http://b"), [feed]), new("c", new("http://c"), []),
            new("d", new("http://d"), null)];
        Assert.Empty(SlotSurvey.LostFeeds([.. members], "a", ["b"]));
        Assert.Equal("logical replication slot feed (database shop) will be lost if c takes over: the slot does not exist there",
            Assert.Single(SlotSurvey.LostFeeds([.. members], "a", ["b", "c", "d"])));
        Assert.Empty(SlotSurvey.LostFeeds([.. members], "c", ["a"]));
        Assert.Equal("d did not report its slots, so logical replication slots were not checked",
            Assert.Single(SlotSurvey.LostFeeds([.. members], "d", ["a"])));
        var unready = ApiJson.Read<SlotInfo>("""{"name": "feed", "type": "logical", "database": "shop", "ready": false, "note": "why"}""")!;
        Assert.Equal("logical replication slot feed (database shop) may be lost or miss changes if b takes over: why",
            Assert.Single(SlotSurvey.LostFeeds([new("a", new("http://a"), [feed]), new("b", new("http://b"), [unready])], "a", ["b"])));
        var late = ApiJson.Read<SlotInfo>("""{"name": "archive", "type": "physical", "ready": false}""")!;
        Assert.StartsWith("the consumer of replication slot archive will get an error if b takes over",
            Assert.Single(SlotSurvey.LostFeeds([new("a", new("http://a"), []), new("b", new("http://b"), [late])], "a", ["b"])));
    }

    /// <summary>Silence would be taken for "nothing is lost".</summary>
    [Fact]
    public async Task A_primary_that_does_not_tell_its_slots_is_named_before_a_switchover()
    {
        const string Unknown = "Warning: node0 did not report its slots, so logical replication slots were not checked\n";
        Assert.Equal((1, "Error: Aborting switchover\n"), await FailureAsync("switchover --candidate node1", "\n\nn\n"));
        api.Answers["GET /slots"] = (503, "not now");
        Assert.Equal((1, Unknown + "Error: Aborting switchover\n"), await FailureAsync("switchover --candidate node1", "\n\nn\n"));
    }

    [Theory]
    [InlineData(0, "0 B")]
    [InlineData(1023, "1023 B")]
    [InlineData(1536, "1.5 kB")]
    [InlineData(12_582_912, "12 MB")]
    [InlineData(long.MaxValue, "8388608 TB")]
    public void Sizes_are_read_at_a_glance(long bytes, string text) => Assert.Equal(text, SlotTable.Size(bytes));
}
