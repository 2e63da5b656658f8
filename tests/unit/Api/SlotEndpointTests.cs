using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Slots;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.Api;

/// <summary>The replication slots of a node: whose each is, how much it keeps, and an end for one that nobody needs.</summary>
public sealed class SlotEndpointTests
{
    private static SlotDuty Duty(string name, SlotOwner owner, SlotRule rule, bool active = false) => new(name, owner, SlotStep.Keep, rule)
    {
        Member = owner == SlotOwner.Member ? new NodeName(name) : null,
        Present = new(name, true, null, null, active, new(RecordedCluster.Position.Value - 4096), null, "reserved"),
    };

    private static async Task<ApiFixture> StartAsync()
    {
        ApiFixture api = await ApiFixture.StartAsync();
        api.Node.Change(static snapshot => snapshot with
        {
            Slots = [Duty("node1", SlotOwner.Member, SlotRule.Needed, active: true), Duty("mine", SlotOwner.Unknown, SlotRule.Unknown),
                Duty("node2", SlotOwner.Member, SlotRule.Needed),
                Duty("archive", SlotOwner.Permanent, SlotRule.Needed), Duty("far", SlotOwner.Permanent, SlotRule.Missing) with { Present = null }],
        });
        return api;
    }

    [Fact]
    public async Task They_are_told_with_whose_they_are_and_what_they_keep()
    {
        await using ApiFixture api = await StartAsync();
        (int status, string text) = await api.SendAsync("GET", "/slots");
        Assert.Equal(200, status);
        Assert.StartsWith(
            """{"name": "node0", "role": "primary", "slots": [{"name": "node1", "type": "physical", "owner": "member", "member": "node1", "active": true, "retained_bytes": 4096, "restart_lsn": "0/3FFF000", "wal_status": "reserved", "note": "for node1"}, """, text);
        Assert.DoesNotContain("far", text);
        string metrics = (await api.SendAsync("GET", "/metrics")).Text;
        Assert.Contains("patroni_raft_slot_retained_bytes{slot=\"mine\",owner=\"unknown\",scope=\"lab\",name=\"node0\"} 4096", metrics);
        Assert.Contains("patroni_raft_slot_active{slot=\"node1\",scope=\"lab\",name=\"node0\"} 1", metrics);
        api.Node.Change(static snapshot => snapshot with { Slots = [] });
        Assert.DoesNotContain("slot=\"", (await api.SendAsync("GET", "/metrics")).Text);
    }

    [Theory]
    [InlineData("mine", 200, "restarted successfully")]
    [InlineData("node1", 409, "The replication slot node1 of node0 is in use: stop its consumer first.")]
    [InlineData("node2", 409, "The replication slot node2 of node0 would be re-created for node2: remove that member, or change use_slots or member_slots_ttl.")]
    [InlineData("archive", 409,
        "The replication slot archive of node0 would be re-created, because it is a permanent slot: remove it from the slots section with patroni-raft edit-config.")]
    [InlineData("far", 404, "node0 has no replication slot 'far'.")]
    public async Task One_that_nobody_needs_can_be_dropped(string name, int status, string text)
    {
        await using ApiFixture api = await StartAsync();
        Assert.Equal((status, text), await api.SendAsync("DELETE", "/slots/" + name));
        Assert.Equal(status == 200 ? ["drop slot mine"] : [], api.Node.Operations.ToArray());
    }

    /// <summary>As Patroni's key <c>/status</c>: positions of members and permanent slots, the primary under its own slot's name.</summary>
    [Fact]
    public async Task The_state_has_their_positions()
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        LeaderLease lease = api.Node.Cluster.Lease;
        api.Node.Do(new PatchConfig("""{"slots":{"archive":{"type":"physical"},"node2":{"type":"physical"}}}""", 0));
        api.Node.Do(new RenewLeader(lease.Epoch, lease.Holder, lease.TtlMs, false, lease.KnownLsn, [new("archive", new(5))]));
        Assert.Contains("""
            "status": {"optime": 67108864, "slots": {"archive": 5, "node0": 67108864, "node1": 67108864, "node2": 67108864}, "retain_slots": ["node0", "node1"]}
            """.Trim(), (await api.SendAsync("GET", "/state")).Text);
    }
}
