using Npgsql;
using Npgsql.Replication;
using Npgsql.Replication.TestDecoding;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Postgres;

/// <summary>When the names for which commits wait are believed to be in force.</summary>
public sealed class NamesInstallerTests
{
    [Fact]
    public async Task A_change_feed_whose_consumer_confirms_nothing_does_not_hold_them_up()
    {
        await using TestInstance primary = await TestInstance.PrimaryAsync("a",
            static settings => settings with { Parameters = settings.Parameters.SetItem("wal_level", "logical") });
        await primary.SqlAsync("SELECT slot_name::text FROM pg_create_logical_replication_slot('feed', 'test_decoding')");
        await using LocalServer server = LocalServer.Of(primary.Settings, null);
        await using LogicalReplicationConnection consumer = new(server.ConnectionString);
        await consumer.Open();
        using CancellationTokenSource ending = new();
        Task reading = ReadAsync();
        await Wait.UntilAsync("the consumer",
            async () => (long)(await primary.SqlAsync("SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'"))! == 1);

        NamesInstalled done = await new NamesInstaller(primary.Settings, primary.Controller).InstallAsync(new SyncNames([new("b")], 1), default);
        Assert.Null(done.Failure);
        Assert.Equal(0L, await primary.SqlAsync($"SELECT count(*) FROM pg_stat_replication WHERE flush_lsn >= '{done.Position}'"));
        await ending.CancelAsync();
        await reading;

        async Task ReadAsync()
        {
            try
            {
                await foreach (TestDecodingData _ in consumer.StartReplication(new TestDecodingReplicationSlot("feed"), ending.Token)) { }
            }
            catch (OperationCanceledException) when (ending.IsCancellationRequested)
            {
                // That is its end.
            }
        }
    }

    [Fact]
    public async Task Commits_wait_without_a_checkpoint_if_the_checkpointer_is_idle()
    {
        await using TestInstance primary = await TestInstance.PrimaryAsync("a");
        var installer = new NamesInstaller(primary.Settings, primary.Controller);
        const string LastCheckpoint = "SELECT checkpoint_lsn::text FROM pg_control_checkpoint()";
        object? before = await primary.SqlAsync(LastCheckpoint);

        Assert.Null((await installer.InstallAsync(new SyncNames([new("b")], 1), default)).Failure);
        Task<object?> waits = await CommitInVainAsync(primary, "waits");
        Assert.Equal(before, await primary.SqlAsync(LastCheckpoint));
        Assert.Null((await installer.InstallAsync(null, default)).Failure);
        await waits;
    }

    [Fact]
    public async Task Names_are_in_force_when_commits_wait_and_not_when_PostgreSQL_shows_them()
    {
        // Few connections, because all of them are taken once.
        await using TestInstance primary = await TestInstance.PrimaryAsync("a",
            static settings => settings with { Parameters = settings.Parameters.SetItem("max_connections", "40") });
        await using TestInstance standby = await TestInstance.StandbyOfAsync(primary, "b");
        await primary.UntilAsync(static status => status.Replication.Any(static row => row is { ApplicationName: "b", State: "streaming" }));
        var installer = new NamesInstaller(primary.Settings, primary.Controller);
        var names = new SyncNames([new("b")], 1);

        // As in the middle of a checkpoint's fsync: nothing else in PostgreSQL is held up.
        int checkpointer = (int)(await primary.SqlAsync("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'"))!;
        ProcessControl.Signal(checkpointer, ProcessControl.SigStop);
        Task<NamesInstalled> install = installer.InstallAsync(names, default);
        try
        {
            await primary.UntilAsync(static status => status.Replication.Any(static row => row is { ApplicationName: "b", SyncState: "sync" }));
            Assert.False(install.IsCompleted);
        }
        finally
        {
            ProcessControl.Signal(checkpointer, ProcessControl.SigCont);
        }
        NamesInstalled done = await install;
        Assert.Null(done.Failure);
        await primary.UntilAsync(status => status.Replication.Any(row => row.FlushLsn >= done.Position));

        await standby.StopAsync();
        await LetGoWithoutAConnectionAsync(primary, installer);
        Assert.Null((await installer.InstallAsync(names, default)).Failure);
        Task<object?> waits = await CommitInVainAsync(primary, "waits");

        // What a user sets is taken out again, whatever the names look like.
        await primary.SqlAsync("ALTER SYSTEM SET synchronous_standby_names = 'somebody'");
        var odd = new SyncNames([new("ANY"), new("a,b"), new("it's \"x\" \\ (1)")], 2);
        Assert.Null((await installer.InstallAsync(odd, default)).Failure);
        Assert.Equal(odd.ToString(), await primary.SqlAsync("SHOW synchronous_standby_names"));

        Assert.Null((await installer.InstallAsync(null, default)).Failure);
        await waits;
        Assert.Equal("", await primary.SqlAsync("SHOW synchronous_standby_names"));
    }

    /// <summary>Clients whose commits wait for a standby that is gone come again and again, until they have every connection.</summary>
    private static async Task LetGoWithoutAConnectionAsync(TestInstance primary, NamesInstaller installer)
    {
        Task<object?> waits = await CommitInVainAsync(primary, "crowded");
        List<NpgsqlConnection> crowd = [];
        try
        {
            await Assert.ThrowsAsync<PostgresException>(async () =>
            {
                while (true) crowd.Add(await primary.ConnectAsync());
            });
            // Whether they are proven depends on how soon somebody leaves. A busy server may refuse a login too late: then it is tried again.
            await Wait.UntilAsync("the commit to be let go", async () =>
            {
                await installer.InstallAsync(SyncNames.None, default);
                return waits.IsCompleted;
            });
            await waits;
        }
        finally
        {
            foreach (NpgsqlConnection one in crowd) await one.DisposeAsync();
        }
        // A connection is free when its process has ended. Without the crowd a server has about ten.
        await Wait.UntilAsync("the crowd to be gone", () => ProcessControl.WorkingIn(primary.Settings.DataDir).Count < crowd.Count);
    }

    private static async Task<Task<object?>> CommitInVainAsync(TestInstance primary, string table)
    {
        Task<object?> waits = primary.SqlAsync($"CREATE TABLE {table} ()");
        await Wait.UntilAsync("a commit that waits",
            async () => (long)(await primary.SqlAsync("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"))! == 1);
        return waits;
    }
}
