using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Slots;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Postgres;

/// <summary>A replica with hot_standby_feedback is away: vacuum goes on without it, and it finds its WAL when it is back.</summary>
public sealed class SlotKeeperTests
{
    [Fact]
    public async Task Vacuum_is_let_go_and_the_WAL_is_kept()
    {
        await using TestInstance a = await TestInstance.PrimaryAsync("a", static settings => settings with
        {
            Parameters = settings.Parameters.SetItem("wal_keep_size", "16MB").SetItem("max_wal_size", "48MB").SetItem("min_wal_size", "32MB"),
        });
        await using TestInstance b = await TestInstance.StandbyOfAsync(a, "b", static settings => settings with
        {
            Parameters = settings.Parameters.SetItem("hot_standby_feedback", "on").SetItem("wal_receiver_status_interval", "1"),
        });
        await using LocalServer server = LocalServer.Of(a.Settings, TimeSpan.FromSeconds(30));
        await using LocalServer replication = LocalServer.ForReplication(a.Settings);
        SlotDuty duty = new("b", SlotOwner.Member, SlotStep.Create, SlotRule.Missing);
        Assert.Single((await Slots.CarryOutAsync(server, replication, [duty], default)).Done);
        await b.SqlAsync("ALTER SYSTEM SET primary_slot_name = 'b'");
        await b.SqlAsync("SELECT pg_reload_conf()");
        await a.UntilAsync(static status => status.Slots is [{ Active: true, Xmin: not null }]);
        await b.StopAsync(StopMode.Immediate);
        ReplicationSlot left = (await a.UntilAsync(static status => status.Slots is [{ Active: false }])).Slots[0];
        // Of the position between two files pg_walfile_name names the one before, which nobody needs.
        string needed = (string)(await a.SqlAsync($"SELECT pg_walfile_name('{new Lsn(left.RestartLsn!.Value.Value + 1)}')"))!;
        for (int segment = 0; segment < 5; segment++) await a.SqlAsync("SELECT pg_logical_emit_message(true, 'fill', 'x'), pg_switch_wal()");
        await a.SqlAsync("CHECKPOINT");

        SlotChanges changes =
            await Slots.CarryOutAsync(server, replication, [duty with { Step = SlotStep.Free, Rule = SlotRule.Away, Present = left }], default);
        Assert.Empty(changes.Problems);
        Assert.Single(changes.Done);
        await a.SqlAsync("CHECKPOINT");
        // What streamed for a moment may end a moment later.
        ReplicationSlot freed = (await a.UntilAsync(static status => status.Slots.Any(static slot => slot is { Name: "b", Active: false }))).Slots.Single(
            static slot => slot.Name == "b");
        Assert.Null(freed.Xmin);
        Assert.True(freed.RestartLsn <= left.RestartLsn, $"{freed} after {left}");
        Assert.True(File.Exists(Path.Combine(a.Settings.DataDir, "pg_wal", needed)), $"{needed} of {left} is gone");

        // What an agent leaves that is killed when the slot is gone already.
        await a.SqlAsync($"SELECT count(pg_copy_physical_replication_slot('b', '{SlotPlan.Keeper}')) "
            + $"WHERE NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = '{SlotPlan.Keeper}')");
        await a.SqlAsync("SELECT 1 FROM pg_drop_replication_slot('b')");
        await a.UntilAsync(static status => status.Slots is [{ Name: SlotPlan.Keeper, Active: false }]);
        changes = await Slots.CarryOutAsync(server, replication, [new(SlotPlan.Keeper, SlotOwner.Former, SlotStep.Drop, SlotRule.Keeper), duty], default);
        Assert.Empty(changes.Problems);
        ReplicationSlot again = Assert.Single((await a.StatusAsync()).Slots);
        Assert.Equal(("b", freed.RestartLsn), (again.Name, again.RestartLsn));
    }
}
