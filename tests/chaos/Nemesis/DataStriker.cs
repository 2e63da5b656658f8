using System.Diagnostics;
using System.Globalization;
using System.Text.Json.Nodes;
using Patroni.Raft.ChaosTests.Cluster;
using Patroni.Raft.Cli.Sandbox.Checking;
using Patroni.Raft.Cli.Sandbox.Clients;

namespace Patroni.Raft.ChaosTests.Nemesis;

/// <summary>
/// Makes data faults happen. Each one begins on a whole cluster in strict synchronous mode and damages the data of one node at most, so the harness never
/// destroys the last copy of an acknowledged commit.
/// </summary>
internal sealed class DataStriker(ChaosCluster cluster, Workload workload, Operator person, Action<string> say)
{
    private const int Megabyte = 1024 * 1024;
    private const int Attempts = 5;
    private const double LongTtl = 90;

    private readonly Striker striker = new(cluster, workload.Ledger, say);
    private readonly Stopwatch watch = Stopwatch.StartNew();

    /// <summary>Runs one fault and the ordinary fault after it, and waits until the cluster is whole again.</summary>
    public async Task RunAsync(DataFault fault)
    {
        // On a busy machine an unplanned failover can take a fault's target away.
        for (int attempt = 1; !await TryAsync(fault); attempt++)
        {
            if (attempt == Attempts) throw new InvalidOperationException($"{fault} did not take effect in {Attempts} attempts");
            await SettleAsync();
        }
        if (fault.Then is { } then) await striker.RunAsync([then]);
        await SettleAsync();
        Say("whole again");
    }

    private async Task<bool> TryAsync(DataFault fault)
    {
        ChaosNode primary = await cluster.PrimaryAsync();
        if (await FindAsync(fault.Role, primary) is not { } node) return false;
        Say($"{fault}: {node.Name}");
        try
        {
            return await (fault.Kind switch
            {
                DataFaultKind.Revert when node == primary && fault.Dose < 0.8 => RevertWithinLeaseAsync(fault, node),
                DataFaultKind.Revert => RevertAsync(fault, node),
                DataFaultKind.PromoteByHand => PromoteByHandAsync(fault, node, primary),
                DataFaultKind.BreakLargeRecord => BreakLargeRecordAsync(fault, primary),
                DataFaultKind.FailRewind => FailRewindAsync(fault, primary),
                _ => FailCloneAsync(fault, node),
            });
        }
        finally
        {
            cluster.Network.Heal();
            cluster.StartAll();
        }
    }

    /// <summary>Acknowledged appends prove that the primary has a synchronous standby again.</summary>
    private async Task SettleAsync()
    {
        await person.RepairAsync();
        await workload.AvoidAsync(null);
        await workload.MoreAsync(20);
    }

    /// <summary>A reverted primary is dangerous while it still holds the lease. A long ttl makes that independent of the machine's speed.</summary>
    private async Task<bool> RevertWithinLeaseAsync(DataFault fault, ChaosNode primary)
    {
        await SetTtlAsync(LongTtl);
        await Wait.UntilAsync("a long lease", async () => await (await cluster.PrimaryAsync()).LeaseSecondsLeftAsync() > LongTtl / 2);
        bool isReverted = await RevertAsync(fault, primary);
        await cluster.PrimaryAsync();
        await SetTtlAsync(cluster.Options.Ttl);
        return isReverted;
    }

    private Task SetTtlAsync(double seconds) =>
        Wait.UntilAsync($"a ttl of {seconds} s", () => cluster.PatchAsync(new JsonObject { ["ttl"] = seconds }.ToJsonString()));

    private async Task<bool> RevertAsync(DataFault fault, ChaosNode node)
    {
        var snapshot = new Snapshot(cluster, node);
        // The snapshot of an earlier fault may be several timelines old.
        if (!snapshot.Exists || fault.Dose < 0.7)
        {
            await striker.StrikeAsync(FaultKind.FreezeNode, node, TimeSpan.Zero, seen: snapshot.TakeAsync);
            await SettleAsync();
        }
        await snapshot.PrepareAsync();
        // The product cannot detect a snapshot that is newer than the member's last report in the Raft log.
        string now = await Wait.ForAsync("the primary's position",
            async () => await (await cluster.PrimaryAsync()).TrySqlAsync("SELECT pg_current_wal_insert_lsn()::text") as string);
        await Wait.UntilAsync($"{node.Name} to report a position after {now}",
            async () => (await cluster.WhereAsync(other => KnowsLaterReportAsync(other, node, ParseLsn(now)))).Length == cluster.Nodes.Count);
        await SettleAsync();
        ChaosNode primary = await cluster.PrimaryAsync();
        if ((node == primary) != (fault.Role == Role.Primary)) return false;
        node.KillAll();
        if (fault.LosesPrimary) primary.KillAll();
        await snapshot.RestoreAsync();
        node.Start();
        Say($"{node.Name} is reverted");
        if (fault.LosesPrimary) await Task.Delay(fault.Length);
        return true;
    }

    private static async Task<bool> KnowsLaterReportAsync(ChaosNode asked, ChaosNode member, long lsn)
    {
        JsonNode? known = (await asked.GetAsync("/state")).Json?["members"]?[member.Name];
        // A version without high-water marks only has the last report.
        return (string?)known?["raft"]?["high_water"]?["position"]?["lsn"] is { } mark ? ParseLsn(mark) > lsn : (long?)known?["xlog_location"] > lsn;
    }

    private async Task<bool> PromoteByHandAsync(DataFault fault, ChaosNode node, ChaosNode primary)
    {
        await workload.AvoidAsync(node);
        if (fault.Dose >= 0.7) node.KillAgent();
        const string AnyStart = "SELECT (extract(epoch from pg_postmaster_start_time()) * 1000000)::bigint", Started = AnyStart + " WHERE pg_is_in_recovery()";
        if (await node.TrySqlAsync(Started) is not long postmaster) return false;
        workload.Ledger.Add(new HandPromotion(node.Name, postmaster));
        // The agent may fence PostgreSQL before it answers.
        await Wait.UntilAsync("the promotion by hand", async () =>
        {
            await node.TrySqlAsync("SELECT pg_promote()");
            return await node.TrySqlAsync(Started) as long? != postmaster;
        });
        if (fault.LosesPrimary && fault.Dose < 0.4)
        {
            primary.SignalAgent(ProcessControl.SigTerm);
            await primary.AgentExitAsync();
        }
        else if (fault.LosesPrimary) primary.KillAll();
        node.Start();
        // Until its agent has noticed the promotion, the member's last report makes the cluster look whole.
        await Wait.UntilAsync("the fence of the promoted standby", async () => await node.TrySqlAsync(AnyStart) as long? != postmaster);
        if (fault.LosesPrimary) await Task.Delay(fault.Length);
        return true;
    }

    private async Task<bool> BreakLargeRecordAsync(DataFault fault, ChaosNode primary)
    {
        int bytes = (8 + (int)(fault.Dose * 32)) * Megabyte;
        cluster.Network.CutPostgresAfter(primary.Number, bytes / 2);
        if (await primary.TrySqlAsync($"SELECT pg_logical_emit_message(false, 'chaos', repeat('x', {bytes}))::text") is null) return false;
        bool isBroken = false;
        await Wait.UntilAsync("a standby with a part of the record", async () =>
            (isBroken = (await cluster.WhereAsync(HasIncompleteRecordAsync)).Length > 0) || !await primary.IsPrimaryAsync());
        if (!isBroken) return false;
        if (fault.Dose < 0.7) cluster.Network.RefusePostgres(primary.Number);
        await Task.Delay(fault.Length);
        if (fault.LosesPrimary) await FailOverAsync(primary);
        return true;
    }

    private static async Task<bool> HasIncompleteRecordAsync(ChaosNode node) =>
        await node.TrySqlAsync($"SELECT pg_is_in_recovery() AND pg_last_wal_receive_lsn() - pg_last_wal_replay_lsn() > {Megabyte}") is true;

    private async Task<bool> FailRewindAsync(DataFault fault, ChaosNode primary)
    {
        // WAL that no standby receives makes the rewind necessary.
        cluster.Network.CutPostgresAfter(primary.Number, 0);
        const string Diverge = "SET synchronous_commit = local; INSERT INTO pulses (node, began) SELECT 'diverged', 0 FROM generate_series(1, 1000); SELECT 1";
        if (await primary.TrySqlAsync(Diverge) is null) return false;
        var rewind = new FailingTool(primary, FailingTool.Rewind);
        Say(rewind.Arm(fault.Dose));
        await FailOverAsync(primary);
        cluster.Network.Heal();
        primary.Start();
        await Wait.UntilAsync("pg_rewind to fail", async () => rewind.HasFailed || await primary.StreamsAsync());
        rewind.Disarm();
        return rewind.HasFailed;
    }

    private async Task<bool> FailCloneAsync(DataFault fault, ChaosNode node)
    {
        var basebackup = new FailingTool(node, FailingTool.Basebackup);
        Say(basebackup.Arm(fault.Dose));
        if (await person.ReinitializeAsync(node)) await Wait.UntilAsync("pg_basebackup to fail", () => basebackup.HasFailed);
        basebackup.Disarm();
        return basebackup.HasFailed;
    }

    /// <summary>The standbys' data is intact, so one of them has to be elected.</summary>
    private async Task FailOverAsync(ChaosNode primary)
    {
        primary.KillAll();
        await cluster.OtherPrimaryAsync(primary);
    }

    private async Task<ChaosNode?> FindAsync(Role role, ChaosNode primary)
    {
        if (role == Role.Primary) return primary;
        object? name = await primary.TrySqlAsync($"""
            SELECT application_name FROM pg_stat_replication WHERE state = 'streaming'
            ORDER BY sync_state IN ('sync', 'quorum') {(role == Role.SynchronousStandby ? "DESC" : "ASC")}, application_name
            """);
        return cluster.DataNodes.FirstOrDefault(node => node.Name.Equals(name));
    }

    private static long ParseLsn(string text) => text.Split('/').Aggregate(0L, static (high, part) => (high << 32) + Convert.ToInt64(part, 16));

    private void Say(string line) => say(string.Create(CultureInfo.InvariantCulture, $"{watch.Elapsed.TotalSeconds,7:F1} s  {line}"));
}
