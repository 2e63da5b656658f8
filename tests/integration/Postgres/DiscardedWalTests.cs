using Microsoft.Extensions.Logging.Abstractions;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Postgres;

/// <summary>The WAL that a rewind or a re-clone discards is saved first. pg_waldump checks the counts.</summary>
public sealed class DiscardedWalTests
{
    private const int Segment = 16 << 20;

    private static async Task<long> CommitsShownAsync(DiscardedWal saved) =>
        (await Shell.MustAsync("sh", "-ec", saved.Command)).Split('\n').Count(static line => line.Contains("desc: COMMIT", StringComparison.Ordinal));

    private static DiscardedWalSaver Saver(PostgresSettings settings) => new(settings, NullLogger.Instance);

    [Fact]
    public async Task Rewind_saves_the_commits_of_a_crashed_primary_once()
    {
        long before = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();
        await using DivergedPair pair = await DivergedPair.StartAsync();
        await pair.Target.SqlAsync("BEGIN; INSERT INTO lost VALUES (1); ROLLBACK");
        await pair.Target.SqlAsync("SELECT pg_switch_wal()");
        // One record that is longer than a segment, and a commit record with a replication origin and a long body.
        await pair.Target.SqlAsync($"SELECT pg_logical_emit_message(true, 'big', repeat('x', {Segment + 1000}))");
        await pair.Target.SqlAsync("SELECT pg_replication_origin_create('origin')");
        await pair.Target.SqlAsync("SELECT pg_replication_origin_session_setup('origin'); CREATE TABLE wide (a text PRIMARY KEY, b text UNIQUE)");
        // The agent's own commit does not count. A transaction that also changes data counts, even with the agent's message.
        await pair.Target.SqlAsync(InstanceCommands.AdvanceWal + "::text");
        await pair.Target.SqlAsync($"BEGIN; INSERT INTO lost VALUES (1); {InstanceCommands.AdvanceWal}::text; COMMIT");
        await pair.Target.SqlAsync($"BEGIN; {InstanceCommands.AdvanceWal}::text; INSERT INTO lost VALUES (1); COMMIT");
        await pair.Target.SqlAsync("SELECT pg_logical_emit_message(true, 'applications', '')::text");
        await pair.Target.StopAsync(StopMode.Immediate);
        long after = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();
        DiscardedWalStore store = new(pair.Target.Settings);

        Assert.IsType<RewindResult.Failed>(await pair.RewindWithAsync("exit 1"));
        DiscardedWal saved = Assert.Single(store.Unreported());
        Assert.Equal((new TimelineId(1), pair.Fork, 7L, ""), (saved.Timeline, saved.ForkLsn, saved.Commits, saved.Problem));
        Assert.InRange(saved.FirstCommitUnixMs, before, saved.LastCommitUnixMs - 1);
        Assert.InRange(saved.LastCommitUnixMs, before, after);

        Assert.IsType<RewindResult.Done>(await pair.RewindAsync());
        Assert.Equal(saved, Assert.Single(store.Unreported()));
        Assert.Equal(8, await CommitsShownAsync(saved));
        store.MarkReported(saved);
        Assert.Empty(store.Unreported());
        store.Prune();
        Assert.Equal(saved.Directory, Assert.Single(Directory.GetDirectories(store.Root)));
        new DiscardedWalStore(pair.Target.Settings with { DiscardedWalMaxAge = TimeSpan.Zero }).Prune();
        Assert.Empty(Directory.GetDirectories(store.Root));
    }

    [Fact]
    public async Task Limits_and_missing_wal_are_reported_and_do_not_stop_the_rewind()
    {
        await using DivergedPair pair = await DivergedPair.StartAsync();
        await pair.Target.SqlAsync("SELECT pg_switch_wal()");
        await pair.Target.SqlAsync("INSERT INTO lost VALUES (1)");
        VerifiedStopped proof = await pair.Target.StopAsync(StopMode.Immediate);
        PostgresSettings settings = pair.Target.Settings with { StateDirectory = Path.Combine(pair.Target.Root, "the agent's state") };
        PostgresAddress leader = pair.Leader.Settings.ConnectAddress;
        DiscardedWalStore store = new(settings);

        DiscardedWal noSpace = (await new DiscardedWalSaver(settings, NullLogger.Instance) { ReserveBytes = long.MaxValue }.SaveAsync(leader, proof))!;
        Assert.Equal((2L, "", ""), (noSpace.Commits, noSpace.Directory, noSpace.Command));
        Assert.NotEmpty(noSpace.Problem);
        DiscardedWal part = (await Saver(settings with { DiscardedWalMaxSize = Segment }).SaveAsync(leader, proof))!;
        Assert.Equal((2L, 1L, noSpace.SavedUnixMs), (part.Commits, await CommitsShownAsync(part), part.SavedUnixMs));
        Assert.Contains("max_size", part.Problem, StringComparison.Ordinal);
        DiscardedWal whole = (await Saver(settings).SaveAsync(new TimelineId(1), pair.Fork, proof))!;
        Assert.Equal((2L, ""), (await CommitsShownAsync(whole), whole.Problem));
        Assert.Equal(whole, await Saver(settings with { DiscardedWalMaxSize = 0 }).SaveAsync(leader, proof));

        // A summary outlives its copy until it is reported.
        new DiscardedWalStore(settings with { DiscardedWalMaxSize = Segment }).Prune();
        Assert.Equal((2L, ""), (Assert.Single(store.Unreported()).Commits, store.Unreported()[0].Directory));
        Assert.Empty(Directory.GetFiles(whole.Directory, "0*"));

        DiscardedWal noLeader = (await Saver(settings).SaveAsync(new PostgresAddress("127.0.0.1", Ports.Free()), proof))!;
        Assert.Equal((-1L, ""), (noLeader.Commits, noLeader.Directory));

        RewindResult result = await pair.RewindAsync(pair.Target.Settings with { DiscardedWalMaxSize = 0 });
        Assert.True(result is RewindResult.Done, result.ToString());
        DiscardedWal disabled = Assert.Single(new DiscardedWalStore(pair.Target.Settings).Unreported());
        Assert.Equal((2L, ""), (disabled.Commits, disabled.Directory));
    }

    [Fact]
    public async Task Later_local_timeline_with_the_leaders_number_is_saved_too()
    {
        await using DivergedPair pair = await DivergedPair.WithStandbyAsync();
        PostgresSettings settings = pair.Target.Settings with { Parameters = pair.Target.Settings.Parameters.SetItem("max_prepared_transactions", "1") };
        await using TestInstance target = new("a", pair.Target.Root, _ => settings);
        await target.StartAsync(LaunchMode.Standby);
        await target.PromoteAsync();
        await target.SqlAsync("SELECT pg_switch_wal()");
        await target.SqlAsync("BEGIN; INSERT INTO lost VALUES (1); PREPARE TRANSACTION 'one'");
        await target.SqlAsync("COMMIT PREPARED 'one'");
        VerifiedStopped proof = await target.StopAsync();
        PostgresAddress leader = pair.Leader.Settings.ConnectAddress;

        DiscardedWal saved = (await Saver(settings).SaveAsync(leader, proof))!;
        Assert.Equal((new TimelineId(1), pair.Fork, 2L, ""), (saved.Timeline, saved.ForkLsn, saved.Commits, saved.Problem));
        Assert.Equal(2, await CommitsShownAsync(saved));
        Assert.True(File.Exists(Path.Combine(saved.Directory, "00000002.history")));

        // With a missing segment the count is unknown, and the rest is still saved.
        File.Delete(pair.InTarget("pg_wal/" + Divergence.SegmentName(new(1), pair.Fork, Segment)));
        DiscardedWal rest = (await Saver(settings).SaveAsync(leader, proof))!;
        Assert.Equal((-1L, 1L), (rest.Commits, await CommitsShownAsync(rest)));
        Assert.Equal(2, await CommitsShownAsync(saved));

        VerifiedStopped stopped = await pair.Leader.StopAsync();
        Assert.Null(await Saver(pair.Leader.Settings).SaveAsync(new TimelineId(2), new Lsn(1UL << 40), stopped));
    }
}
