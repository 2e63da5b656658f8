using System.Data;
using System.Text.Json.Nodes;
using Npgsql;

namespace Patroni.Raft.Bench.Faults;

/// <summary>A failover or switchover starts, and a fault holds it up.</summary>
internal static class FailoverFaults
{
    /// <summary>An automatic failover would hide a request that has no effect.</summary>
    private const string ManualOnly = """{"primary_stall_timeout": 0}""";

    public static IEnumerable<Fault> Rows =>
    [
        new("failover-stopped", "Manual failover 3 s after `stopped`", FailOverAfter(StallFaults.StopAllAsync)) { Dynamic = ManualOnly },
        new("failover-unreachable", "Manual failover 3 s after `unreachable`", FailOverAfter(StallFaults.BlockPortAsync)) { Dynamic = ManualOnly },
        new("failover-archive", "Manual failover to a replica in archive recovery without lag", ArchiveRecoveryAsync)
        {
            Postgresql = """
                {"recovery_conf": {"restore_command": "cp $SHARED/%f %p"},
                 "parameters": {"archive_mode": "on", "wal_retrieve_retry_interval": "500ms",
                                "archive_command": "cp %p $SHARED/%f.part && mv $SHARED/%f.part $SHARED/%f"}}
                """,
        },
        new("blocked-replay", "A query blocks replay on one replica, and the primary dies", BlockReplayAsync)
        {
            Postgresql = """{"parameters": {"max_standby_streaming_delay": -1}}""",
        },
        new("restore-hangs", "`restore_command` hangs during a switchover", HangRestoreAsync)
        {
            Postgresql = """
                {"recovery_conf": {"restore_command": "test -e $SHARED/hang && touch $SHARED/hung && sleep 1000; cp $SHARED/%f %p"}}
                """,
        },
        new("no-connections", "Superusers hold all connections of the replicas, and the primary dies", UseAllConnectionsAsync),
        new("serializable", "The default isolation level is `serializable`, and the primary dies", SerializableAsync),
        new("logical-consumer", "A logical consumer does not confirm during a switchover", StopConsumerAsync)
        {
            Dynamic = """{"ignore_slots": [{"name": "own"}], "postgresql": {"parameters": {"wal_level": "logical"}}}""",
        },
        new("promotion-dies", "The primary dies, and so does the first candidate during its promotion", FailPromotionAsync)
        {
            // The first winner, whichever it is, cannot create the first segment of its timeline.
            Postgresql = """{"pre_promote": "/bin/sh -c 'rm $SHARED/armed && chmod 500 $DATA/pg_wal; true'"}""",
        },
    ];

    private static Func<Trial, Task> FailOverAfter(Func<Trial, Task> fault) => async trial =>
    {
        await fault(trial);
        _ = trial.Request("failover");
    };

    private static async Task ArchiveRecoveryAsync(Trial trial)
    {
        // Any write would be lag, because only complete segments reach the archive.
        trial.Client.IsPaused = true;
        var rules = Path.Combine(trial.Primary.DataDirectory, "pg_hba.conf");
        File.WriteAllText(rules, $"host replication all {trial.Standby.Host}/32 reject\n{File.ReadAllText(rules)}");
        await trial.Primary.SqlAsync("SELECT pg_reload_conf()");
        await trial.Primary.UntilAsync(
            $"count(pg_terminate_backend(pid)) = 0 FROM pg_stat_replication WHERE client_addr = '{trial.Standby.Host}'");
        await Wait.UntilAsync("the replica to have all WAL", async () =>
        {
            await trial.Primary.SqlAsync("SELECT pg_switch_wal()");
            // Both managers publish positions once per loop_wait.
            await Task.Delay(TimeSpan.FromSeconds(2 * Timing.OursUsual.LoopWaitSeconds));
            var end = await trial.Primary.SqlAsync("SELECT pg_current_wal_lsn()::text");
            return await trial.Standby.SqlAsync($"SELECT pg_last_wal_replay_lsn() >= '{end}'") is true;
        });
        Trial.Require(await trial.Primary.SqlAsync("SELECT count(*) FROM pg_stat_replication") is 1L, "the replica does not stream");
        var session = await trial.HoldAsync(trial.Primary, "SELECT");
        trial.Begin();
        var stopped = Sql.ErrorOfAsync(session.WaitAsync(TimeSpan.FromSeconds(Trial.WatchSeconds)));
        trial.Continue(_ => stopped);
        await Task.WhenAny(trial.Request("failover"), stopped);
        trial.Client.IsPaused = false;
    }

    private static async Task BlockReplayAsync(Trial trial)
    {
        await trial.Primary.SqlAsync("CREATE TABLE report ()");
        await trial.ReplayedAsync();
        await trial.HoldAsync(trial.Standby, "BEGIN; SELECT FROM report");
        await trial.Primary.SqlAsync("DROP TABLE report");
        await trial.Standby.UntilAsync("EXISTS (SELECT FROM pg_locks WHERE NOT granted AND mode = 'AccessExclusiveLock')");
        CrashPrimary(trial);
    }

    private static Task HangRestoreAsync(Trial trial)
    {
        File.WriteAllText(trial.Shared("hang"), "");
        trial.Begin();
        _ = trial.Request("switchover");
        return Wait.UntilAsync("restore_command to hang", () => File.Exists(trial.Shared("hung")), Trial.WatchSeconds);
    }

    private static async Task UseAllConnectionsAsync(Trial trial)
    {
        // No new client can connect, so the client uses the sessions that cause the fault.
        async Task<Func<NodeAddress, string, Task<object?>>> ReserveAsync()
        {
            var sessions = new Dictionary<NodeAddress, NpgsqlConnection>();
            foreach (var node in trial.Cluster.Nodes) sessions[node] = await trial.HoldAsync(node, "SELECT");
            return (node, sql) => sessions[node].State == ConnectionState.Open
                ? sessions[node].SqlAsync(sql)
                : node.SqlAsync(sql, FaultClient.TimeoutSeconds);
        }

        var write = await ReserveAsync();
        trial.Client.WriteAsync = (node, row) => write(node, FaultClient.Insert(row));
        trial.SqlAsync = await ReserveAsync();
        foreach (var node in trial.Standbys)
        {
            await Wait.UntilAsync($"{node.Name} to have no free connection", async () =>
                await Sql.ErrorOfAsync(trial.HoldAsync(node, "SELECT")) is PostgresException { SqlState: PostgresErrorCodes.TooManyConnections });
        }

        CrashPrimary(trial);
    }

    private static async Task SerializableAsync(Trial trial)
    {
        await ManagedCluster.ConfigureAsync(trial.Primary,
            JsonNode.Parse("""{"postgresql": {"parameters": {"default_transaction_isolation": "serializable"}}}""")!.AsObject());
        foreach (var node in trial.Standbys)
        {
            await Wait.UntilAsync($"queries to fail on {node.Name}", async () =>
                await Sql.ErrorOfAsync(node.SqlAsync("TABLE written")) is PostgresException { SqlState: PostgresErrorCodes.FeatureNotSupported });
        }

        CrashPrimary(trial);
    }

    private static async Task StopConsumerAsync(Trial trial)
    {
        var primary = trial.Primary;
        await primary.SqlAsync("SELECT pg_create_logical_replication_slot('own', 'test_decoding')::text");
        var consumer = Processes.Start(trial.Shared("consumer.log"), new Dictionary<string, string>(), trial.Program("pg_recvlogical"),
            "-d", $"postgresql://postgres@{primary.Postgres}/postgres", "--slot=own", "--start", "--no-loop", "--file=-");
        trial.Defer(consumer.Kill);
        const string Sender = "FROM pg_stat_replication JOIN pg_replication_slots ON pid = active_pid WHERE slot_name = 'own'";
        await primary.UntilAsync($"state = 'streaming' {Sender}");
        Processes.Stop(consumer.Id);
        await primary.UntilAsync($"sent_lsn > confirmed_flush_lsn {Sender}");
        trial.Begin();
        _ = trial.Request("switchover");
    }

    private static Task FailPromotionAsync(Trial trial)
    {
        File.WriteAllText(trial.Shared("armed"), "");
        trial.Defer(() => Shell.Can("chmod", ["700", .. trial.Standbys.Select(node => Path.Combine(node.DataDirectory, "pg_wal"))]));
        CrashPrimary(trial);
        return Wait.UntilAsync("a promotion to fail", () => trial.Standbys.Any(node =>
            File.ReadAllText(node.PostgresLog).Contains("FATAL:  could not create file \"pg_wal/")), Trial.WatchSeconds);
    }

    private static void CrashPrimary(Trial trial)
    {
        trial.Begin();
        trial.Cluster.CrashHost(trial.Primary);
    }
}
