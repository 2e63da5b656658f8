using Npgsql;
using Patroni.Raft.Guard.Protocol;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Values;
using Xunit;
using Xunit.Abstractions;

namespace Patroni.Raft.IntegrationTests.Postgres;

/// <summary>Alone, after all others, so that every round can be judged.</summary>
[CollectionDefinition(nameof(FenceDeadlineTests), DisableParallelization = true)]
public sealed class FenceDeadlineCollection;

/// <summary>A fence stops a busy server within the time that the lease reserves for it.</summary>
[Collection(nameof(FenceDeadlineTests))]
public sealed class FenceDeadlineTests(ITestOutputHelper output)
{
    private static readonly Epoch Epoch = new(1, 10);

    public static TheoryData<int> Rounds => [1, 2, 3];

    [Theory]
    [MemberData(nameof(Rounds))]
    public async Task No_commit_of_200_busy_backends_is_after_the_deadline(int round)
    {
        double late = await LastCommitAsync() - LeaseTimings.KillBudgetMs;
        Assert.True(late <= 0, $"in round {round}, the last commit was {late:F0} ms after the deadline");
    }

    /// <summary><c>InstanceFenceTests</c> shows that no process is examined before all are signalled.</summary>
    [Fact]
    public async Task Thousands_of_zombies_do_not_make_a_fence_late()
    {
        await using GuardedInstance guarded = await GuardedInstance.LeadingAsync(Epoch);
        using Crowd dead = Crowd.OfZombies(3_000);
        Assert.True(guarded.Tell(new(Epoch, BootClock.NowMs + 300, false)));
        await guarded.GoneAsync();
        FenceFacts report = await Wait.ForAsync("the guard's report", () => Task.FromResult(guarded.Keeper.Fenced));
        output.WriteLine($"{report.Killed} processes signalled within {report.SignalledMs} ms");
        Assert.Equal(Epoch, report.Epoch);
        Assert.NotEqual(0, report.Killed);
        SpeedLimit.Check("The fence", report.SignalledMs, LeaseTimings.KillBudgetMs, SpeedLimit.BusyFenceMs);
    }

    [Fact]
    public async Task The_agent_fences_200_busy_backends_within_the_kill_budget()
    {
        await using TestInstance instance = await TestInstance.PrimaryAsync("a");
        await instance.SqlAsync("CREATE TABLE t (n bigint)");
        FenceReport report = await FenceBusyAsync(instance, 200);
        output.WriteLine($"{report.Killed} processes signalled within {report.Signalled.TotalMilliseconds:F0} ms");
        SpeedLimit.Check("The fence", report.Signalled.TotalMilliseconds, LeaseTimings.KillBudgetMs, SpeedLimit.BusyFenceMs);
    }

    /// <summary>Milliseconds from the moment when the fence was due to the last commit.</summary>
    private async Task<double> LastCommitAsync()
    {
        await using GuardedInstance guarded = await GuardedInstance.LeadingAsync(Epoch, settings => settings with
        {
            Parameters = settings.Parameters.SetItem("track_commit_timestamp", "on"),
        });
        await guarded.Instance.SqlAsync("CREATE TABLE t (n int)");
        List<NpgsqlConnection> connections = [];
        List<Task> running = [];
        for (int i = 0; i < 200; i++)
        {
            NpgsqlConnection connection = await guarded.Instance.ConnectAsync();
            connections.Add(connection);
            running.Add(
                new NpgsqlCommand("DO $$ BEGIN LOOP INSERT INTO t VALUES (1); COMMIT; PERFORM pg_sleep(0.05); END LOOP; END $$", connection)
                { CommandTimeout = 0 }
                .ExecuteNonQueryAsync());
        }
        // From here on nobody renews, and nobody of ours acts: the agent is gone.
        long deadline = BootClock.NowMs + 1_500;
        long wallOfBoot = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() - BootClock.NowMs;
        Assert.True(guarded.Tell(new(Epoch, deadline, false)));
        guarded.Keeper.Dispose();
        foreach (Task task in running) await Assert.ThrowsAnyAsync<NpgsqlException>(() => task.WaitAsync(TimeSpan.FromSeconds(60)));
        foreach (NpgsqlConnection connection in connections) await connection.DisposeAsync();
        await guarded.GoneAsync();
        FenceFacts report = await Wait.ForAsync("the guard's report", () => Task.FromResult(guarded.Files.ReadReport()));
        Assert.Equal((Epoch, 0), (report.Epoch, report.Left));
        Assert.True(report.Killed > 200, $"{report.Killed} processes were killed");
        output.WriteLine($"{report.Killed} processes signalled within {report.SignalledMs} ms, none left after {report.ElapsedMs} ms");

        await guarded.Instance.StartAsync(LaunchMode.Primary);
        double last = (double)(await guarded.Instance.SqlAsync("SELECT extract(epoch FROM timestamp)::float8 * 1000 FROM pg_last_committed_xact()"))!;
        double after = last - wallOfBoot - (deadline - LeaseTimings.KillBudgetMs);
        output.WriteLine($"last commit {after:F0} ms after the fence was due; the kill budget is {LeaseTimings.KillBudgetMs} ms");
        Assert.True(after > -30_000, "the backends were not busy when the lease ended");
        return after;
    }

    private static async Task<FenceReport> FenceBusyAsync(TestInstance instance, int backends)
    {
        List<NpgsqlConnection> connections = [];
        List<Task> running = [];
        for (int i = 0; i < backends; i++)
        {
            NpgsqlConnection connection = await instance.ConnectAsync();
            connections.Add(connection);
            running.Add(
                new NpgsqlCommand("DO $$ BEGIN LOOP INSERT INTO t VALUES (1); COMMIT; PERFORM pg_sleep(0.05); END LOOP; END $$", connection)
                { CommandTimeout = 0 }
                .ExecuteNonQueryAsync());
        }
        FenceReport report = await instance.Controller.FenceAsync(TimeSpan.FromSeconds(10));
        Assert.NotNull(report.Proof);
        foreach (Task task in running) await Assert.ThrowsAnyAsync<NpgsqlException>(() => task);
        foreach (NpgsqlConnection connection in connections) await connection.DisposeAsync();
        return report;
    }
}
