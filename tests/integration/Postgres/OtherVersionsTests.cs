using Npgsql;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Slots;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Postgres;

/// <summary>What only some major versions do.</summary>
public sealed class OtherVersionsTests
{
    /// <summary>The server's default is md5 there, and pg_hba.conf asks for scram-sha-256.</summary>
    [Fact]
    public async Task The_users_of_a_new_cluster_of_version_13_log_in_by_scram()
    {
        string binaries = await OtherPostgres.BinariesAsync(13);
        await using TestInstance a = await TestInstance.PrimaryAsync("a", settings => settings with
        {
            BinDir = binaries,
            Parameters = settings.Parameters.Remove("password_encryption"),
            // With SCRAM as its method, initdb would change the default.
            InitdbOptions = settings.InitdbOptions.Add(new("auth", "trust")),
        });
        Assert.Equal("md5", await a.SqlAsync("SHOW password_encryption"));
        await using TestInstance b = await TestInstance.StandbyOfAsync(a, "b", settings => settings with { BinDir = binaries });
        await b.UntilAsync(status => status.Receiver is { IsStreaming: true });
    }

    /// <summary>A choice that is left to PostgreSQL, access rules in another file, a process that promotions wait for, and a trigger at every login.</summary>
    [Fact]
    public async Task What_versions_16_and_17_brought_hides_nothing_from_the_agent()
    {
        string binaries = await OtherPostgres.BinariesAsync(18);
        await using TestInstance a = await TestInstance.PrimaryAsync("a", settings => settings with
        {
            BinDir = binaries,
            Parameters = settings.Parameters.SetItem("transaction_buffers", "0").SetItem("summarize_wal", "on"),
        });
        string included = Path.Combine(a.Settings.DataDir, "extra.conf");
        await File.WriteAllTextAsync(included, "nonsense\n");
        await File.AppendAllTextAsync(Path.Combine(a.Settings.DataDir, "pg_hba.conf"), "include extra.conf\n");
        await a.SqlAsync("SELECT pg_reload_conf()");
        await Wait.UntilAsync("PostgreSQL to take its own choice for another value", async () =>
            (bool)(await a.SqlAsync("SELECT pending_restart FROM pg_settings WHERE name = 'transaction_buffers'"))!);
        await a.SqlAsync("CREATE FUNCTION refuse() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN RAISE EXCEPTION 'sorry'; END $$");
        await a.SqlAsync("CREATE EVENT TRIGGER refuse ON login EXECUTE FUNCTION refuse()");
        await Assert.ThrowsAsync<PostgresException>(() => a.SqlAsync("SELECT 1"));

        InstanceStatus status = await a.StatusAsync();
        Assert.Empty(status.PendingRestart);
        Assert.Contains(status.FileErrors, error => error.StartsWith($"{included} line 1: ", StringComparison.Ordinal));
        await Wait.UntilAsync("the process that summarizes WAL", () => a.Controller.WakeSummarizer());
    }

    /// <summary>PostgreSQL marks the page that follows an incomplete record, and version 19 uses another flag for that.</summary>
    [Theory]
    [InlineData(18)]
    [InlineData(19)]
    public async Task Wal_is_read_past_a_record_that_a_crash_left_incomplete(int major)
    {
        const int SegmentBytes = 16 << 20;
        string binaries = await OtherPostgres.BinariesAsync(major);
        await using TestInstance a = await TestInstance.PrimaryAsync("a", settings => settings with { BinDir = binaries });
        string wal = Path.Combine(a.Settings.DataDir, "pg_wal");
        Lsn start = await a.EndOfRecordsAsync();
        await a.SqlAsync($"SELECT pg_logical_emit_message(true, 'long', repeat('x', {SegmentBytes}))");
        string lastSegment = (string)(await a.SqlAsync("SELECT pg_walfile_name(pg_current_wal_insert_lsn())"))!;
        await a.StopAsync(StopMode.Immediate);
        File.Delete(Path.Combine(wal, lastSegment));
        await a.StartAsync(LaunchMode.Primary);
        Lsn end = await a.EndOfRecordsAsync();

        using var reader = new WalReader(wal, new(1), SegmentBytes, default);
        Assert.Contains(end, reader.Read(start).Select(static record => record.End));
    }

    /// <summary>From version 18 on nobody is let in with a slot that PostgreSQL gave up, whatever WAL it still has.</summary>
    [Fact]
    public async Task A_slot_that_version_18_gave_up_is_made_anew()
    {
        string binaries = await OtherPostgres.BinariesAsync(18);
        await using TestInstance a = await TestInstance.PrimaryAsync("a", settings => settings with { BinDir = binaries });
        await using TestInstance b = new("b", a.Root, settings => settings with { BinDir = binaries });
        await using LocalServer server = LocalServer.Of(a.Settings, TimeSpan.FromSeconds(30));
        await using LocalServer replication = LocalServer.ForReplication(a.Settings);
        Assert.Single((await CarryOutAsync(SlotStep.Create)).Done);
        await a.SqlAsync("ALTER SYSTEM SET idle_replication_slot_timeout = '1s'");
        await a.SqlAsync("SELECT pg_reload_conf()");
        await Wait.UntilAsync("the slot to be given up", async () =>
        {
            await a.SqlAsync("CHECKPOINT");
            return (await a.StatusAsync()).Slots.Single().IsLost;
        });
        await a.SqlAsync("ALTER SYSTEM RESET idle_replication_slot_timeout");
        await a.SqlAsync("SELECT pg_reload_conf()");
        Assert.Single((await CarryOutAsync(SlotStep.Renew)).Done);
        CloneResult clone = await b.Cloner.RunAsync(new(a.AsSource() with { SlotName = "b" }, b.Controller.VerifyStopped()!));
        Assert.True(clone is CloneResult.Done, clone.ToString());

        Task<SlotChanges> CarryOutAsync(SlotStep step) => Slots.CarryOutAsync(server, replication, [new("b", SlotOwner.Member, step, SlotRule.Needed)], default);
    }
}
