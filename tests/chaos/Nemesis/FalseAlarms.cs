using System.Diagnostics;
using Npgsql;
using Patroni.Raft.ChaosTests.Clients;
using Patroni.Raft.ChaosTests.Cluster;
using Patroni.Raft.Cli.Sandbox.Clients;
using Patroni.Raft.Postgres.Queries;
using Xunit;

namespace Patroni.Raft.ChaosTests.Nemesis;

/// <summary>Conditions that resemble a stall, and that a failover would not improve.</summary>
internal enum Load
{
    Overload,
    ExhaustedConnections,
    LongCheckpoint,
    LongRecoveryOfBackendCrash,
    LongRecoveryOfPostmasterCrash,
    StrictWithStoppedStandbys,
    StrictWithHungStandbys,
    AsyncWithoutReplication,
}

/// <summary>Puts loads on one primary. Each lasts for <paramref name="length"/>, and verifies that it took effect.</summary>
internal sealed class FalseAlarms(ChaosCluster cluster, ChaosNode primary, NewClient client, TimeSpan length)
{
    private const int BusyClients = 24;

    /// <summary>The postmaster that must survive. Only a load that kills it changes this.</summary>
    public int Postmaster { get; private set; } = primary.PostmasterId();

    private IEnumerable<ChaosNode> Standbys => cluster.DataNodes.Where(node => node != primary);

    /// <summary>Returns the evidence that the load took effect.</summary>
    public async Task<string> RunAsync(Load load)
    {
        await cluster.SetModeAsync(load == Load.AsyncWithoutReplication ? "off" : cluster.Options.SynchronousMode!,
            isStrict: load is Load.StrictWithStoppedStandbys or Load.StrictWithHungStandbys);
        return await (load switch
        {
            Load.Overload => OverloadAsync(),
            Load.ExhaustedConnections => ExhaustConnectionsAsync(),
            Load.LongCheckpoint => HoldCheckpointAsync(),
            Load.LongRecoveryOfBackendCrash => HoldRecoveryAsync(killsPostmaster: false),
            Load.LongRecoveryOfPostmasterCrash => HoldRecoveryAsync(killsPostmaster: true),
            Load.StrictWithStoppedStandbys => StopStandbysAsync(),
            Load.StrictWithHungStandbys => HangStandbysAsync(),
            _ => CutReplicationAsync(),
        });
    }

    /// <summary>The postmaster and its new backends share one processor, which leaves the others to the machine.</summary>
    private async Task<string> OverloadAsync()
    {
        string allowed = File.ReadLines($"/proc/{Postmaster}/status")
            .First(static line => line.StartsWith("Cpus_allowed_list:", StringComparison.Ordinal)).Split('\t')[1];
        await using var observer = new WorkloadConnection(primary.ConnectionString());
        await observer.QueryAsync("SELECT 1");
        Shell.Run("taskset", "-cp", allowed.Split(',', '-')[^1], $"{Postmaster}");
        long busiest = 0;
        const string Work = "INSERT INTO served SELECT FROM (SELECT generate_series(1, 500000) g) s WHERE md5(g::text) < '001'";
        await Task.WhenAll(Enumerable.Range(0, BusyClients).Select(_ => RepeatAsync(() => primary.TrySqlAsync(Work)))
            .Append(RepeatAsync(async () => busiest = Math.Max(busiest, (long)(await observer.QueryAsync(
                "SELECT count(*) FROM pg_stat_activity WHERE state = 'active' AND wait_event IS NULL"))![0]))));
        foreach (int id in primary.PostgresProcesses) Shell.Can("taskset", "-cp", allowed, $"{id}");
        Assert.True(busiest >= BusyClients / 2, $"only {busiest} backends were busy at once");
        return $"{busiest} busy backends on one processor";
    }

    /// <summary>Superuser sessions take the reserved connections too.</summary>
    private async Task<string> ExhaustConnectionsAsync()
    {
        List<WorkloadConnection> held = [];
        int refusals = 0;
        async Task<bool> IsRefusedAsync()
        {
            held.Add(new(primary.ConnectionString()));
            if (await FailureOfAsync(held[^1]) != PostgresErrorCodes.TooManyConnections) return false;
            refusals++;
            return true;
        }
        await Wait.UntilAsync("'too many connections'", IsRefusedAsync);
        await RepeatAsync(IsRefusedAsync);
        await Wait.UntilAsync("'too many connections' at the end", IsRefusedAsync);
        foreach (WorkloadConnection session in held) await session.DisposeAsync();
        return $"{refusals} connections were refused";
    }

    private async Task<string> HoldCheckpointAsync()
    {
        // A checkpointer that is stopped while it holds a WAL lock would be a real stall.
        await Wait.UntilAsync("the checkpointer to be stopped outside of its locks", async () =>
        {
            primary.SuspendPostgres("checkpointer");
            if (await HasWaitAsync("'CheckpointerMain', 'CheckpointWriteDelay'")) return true;
            primary.Thaw();
            return false;
        });
        await HoldAsync("CHECKPOINT", "'CheckpointStart', 'CheckpointDone'", () => Task.Run(primary.Thaw));
        return "CHECKPOINT waited throughout";
    }

    private async Task<string> HoldRecoveryAsync(bool killsPostmaster)
    {
        // Replay must take long enough for the startup process to be found.
        await primary.SqlAsync<int>("CHECKPOINT; SELECT 1");
        await primary.SqlAsync<int>("CREATE TABLE redo AS SELECT generate_series(1, 500000); DROP TABLE redo; SELECT 1");
        ProcessControl.Signal(killsPostmaster ? Postmaster : primary.PostgresTitled("walwriter")[0], ProcessControl.SigKill);
        await Wait.UntilAsync("crash recovery", () => SpinWait.SpinUntil(() =>
        {
            if (primary.PostgresTitled(": startup") is not [var startup]) return false;
            ProcessControl.Signal(startup, ProcessControl.SigStop);
            return true;
        }, 10_000));
        if (killsPostmaster) Postmaster = primary.PostmasterId();
        await Task.Delay(length);
        await using var session = new WorkloadConnection(primary.ConnectionString());
        await Wait.UntilAsync("the recovery to refuse a client",
            async () => await FailureOfAsync(session) == PostgresErrorCodes.CannotConnectNow, 20);
        primary.Thaw();
        return "the recovery refused clients until the end";
    }

    /// <summary>The operator's <c>fence</c> stops PostgreSQL and leaves the voter, so the quorum remains.</summary>
    private async Task<string> StopStandbysAsync()
    {
        async Task OrderAsync(params string[] command)
        {
            foreach (ChaosNode standby in Standbys)
            {
                Printed result = await cluster.CommandAsync([.. command, standby.Name]);
                Assert.True(result.ExitCode == 0, result.Output + result.Error);
            }
        }
        await OrderAsync("fence", "--force");
        await Wait.UntilAsync("the standbys to stop", () => !Standbys.Any(static standby => standby.PostgresRuns));
        return await HoldCommitAsync(() => OrderAsync("unfence"));
    }

    private Task<string> HangStandbysAsync()
    {
        foreach (ChaosNode standby in Standbys) standby.SuspendPostgres("walreceiver");
        return HoldCommitAsync(() => Task.WhenAll(Standbys.Select(static standby => Task.Run(standby.Thaw))));
    }

    private async Task<string> HoldCommitAsync(Func<Task> release)
    {
        await HoldAsync("INSERT INTO served DEFAULT VALUES", "'SyncRep'", release);
        return "a commit waited throughout";
    }

    private async Task<string> CutReplicationAsync()
    {
        cluster.Network.RefusePostgres(primary.Number);
        long since = Ledger.Now;
        await Task.Delay(length);
        TimeSpan outage = await client.OutageAsync(since);
        // The primary lists a lost standby until wal_sender_timeout.
        foreach (ChaosNode standby in Standbys)
            Assert.Equal(0, await standby.SqlAsync<long>("SELECT count(*) FROM pg_stat_wal_receiver WHERE status = 'streaming'"));
        cluster.Network.Heal();
        return $"no standby was connected, and commits were at most {outage.TotalSeconds:F1} s apart";
    }

    /// <summary>Runs a statement that must wait until it is released, and must then succeed.</summary>
    private async Task HoldAsync(string sql, string waitEvents, Func<Task> release)
    {
        await using NpgsqlConnection connection = await Wait.ForAsync("a session", async () =>
        {
            var session = new NpgsqlConnection(primary.ConnectionString());
            return await Record.ExceptionAsync(session.OpenAsync) is null ? session : null;
        });
        await using var command = new NpgsqlCommand(sql, connection) { CommandTimeout = (int)length.TotalSeconds + Wait.Seconds };
        Task running = command.ExecuteNonQueryAsync();
        await Wait.UntilAsync($"a wait for {waitEvents}", () => HasWaitAsync(waitEvents));
        await Task.Delay(length);
        Assert.False(running.IsCompleted, $"{sql} ended early: {running.Exception?.Message}");
        await release();
        await running;
    }

    private Task<bool> HasWaitAsync(string events) =>
        primary.SqlAsync<bool>($"SELECT EXISTS (SELECT FROM pg_stat_activity WHERE wait_event IN ({events}))");

    private async Task RepeatAsync(Func<Task> step)
    {
        for (var watch = Stopwatch.StartNew(); watch.Elapsed < length; await Task.Delay(200)) await step();
    }

    private static async Task<string?> FailureOfAsync(WorkloadConnection session) =>
        (await Record.ExceptionAsync(() => session.QueryAsync("SELECT 1")) as PostgresException)?.SqlState;
}
