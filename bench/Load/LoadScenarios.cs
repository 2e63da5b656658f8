using System.Diagnostics;
using System.Text.Json.Nodes;

namespace Patroni.Raft.Bench.Load;

/// <summary>One run of a row.</summary>
/// <param name="Outage">The longest gap between two acknowledged writes.</param>
/// <param name="Rejoin">From the fault until one node is the primary and all others stream from it.</param>
/// <param name="Lost">Acknowledged rows that the final primary does not have.</param>
/// <param name="Failure">Why the operation did not do what was requested; null after success.</param>
/// <param name="Repair">From the fault until the repair begins, such as the return of a host.</param>
internal sealed record LoadRun(TimeSpan Outage, TimeSpan Rejoin, int Lost, string? Failure, TimeSpan Repair);

/// <summary>Switchovers and crashes on one cluster. Each leaves the cluster ready for the next.</summary>
internal sealed class LoadScenarios(ManagedCluster cluster, Workplace workplace)
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(Wait.Seconds);
    private readonly PlainCluster? plain = cluster as PlainCluster;

    private string Pgbench => Path.Combine(workplace.PostgresBin, "pgbench");

    public async Task BootstrapAsync()
    {
        if (plain is null) cluster.Start();
        else await plain.BootstrapAsync();
    }

    /// <summary>Creates the tables of pgbench, and waits until the standbys have replayed them.</summary>
    public async Task FillAsync(int scale)
    {
        var primary = await ReadyAsync();
        var printed = await Shell.RunAsync(Pgbench, ["-i", "-q", "-I", "dtGvp", "-s", $"{scale}", PlainCluster.Conninfo(primary)], seconds: 600);
        if (printed.ExitCode != 0) throw new InvalidOperationException($"pgbench -i failed: {printed}");
        await primary.SqlAsync("CHECKPOINT", Wait.Seconds);
        await primary.UntilAsync($"(SELECT min(replay_lsn) FROM pg_stat_replication) - '0/0' >= {await WalAsync(primary)}", Wait.Seconds);
        // A standby would otherwise write all these pages during the first measurement.
        await Task.WhenAll(cluster.Nodes.Where(node => node != primary).Select(static node => node.SqlAsync("CHECKPOINT", Wait.Seconds)));
    }

    public Task<LoadRun> SwitchoverAsync(long walBytes) => MeasureAsync(walBytes, async primary =>
    {
        var candidate = cluster.Nodes[cluster.NumberOf(primary) % cluster.Nodes.Count];
        if (plain is not null) await plain.SwitchAsync(primary, candidate);
        else
        {
            var answer = await Rest.SendAsync(HttpMethod.Post, $"http://{primary.Api}/switchover",
                new JsonObject { ["leader"] = primary.Name, ["candidate"] = candidate.Name }, seconds: 60);
            if (answer.Status != 200 || answer.Body.Contains("instead of", StringComparison.Ordinal)) return $"{answer.Status} {answer.Body}";
        }

        return null;
    }, (former, primary) => plain?.RejoinAsync(former, primary) ?? Task.CompletedTask);

    /// <summary>The host returns as soon as writes have resumed.</summary>
    public Task<LoadRun> CrashHostAsync() => MeasureAsync(0, primary =>
    {
        cluster.CrashHost(primary);
        return Task.FromResult<string?>(null);
    }, (former, _) =>
    {
        cluster.StartAgent(former);
        return Task.CompletedTask;
    });

    private async Task<LoadRun> MeasureAsync(long walBytes, Func<NodeAddress, Task<string?>> fault, Func<NodeAddress, NodeAddress, Task> repair)
    {
        var former = await ReadyAsync();
        await using var writer = await Outages.StartAtEveryNodeAsync(cluster);
        await writer.MoreAsync(20);
        using var load = walBytes == 0 ? null : Processes.Start(Path.Combine(cluster.Directory, "pgbench.log"), new Dictionary<string, string>(),
            Pgbench, "-n", "-c", "4", "-T", "3600", PlainCluster.Conninfo(former));
        try
        {
            if (load is not null) await former.UntilAsync($"pg_current_wal_lsn() - '0/0' >= {await WalAsync(former) + walBytes}", Wait.Seconds);
            var watch = Stopwatch.StartNew();
            var failure = await fault(former);
            // pgbench ends when the former primary closes its sessions.
            while (load is { HasExited: false } && failure is null && watch.Elapsed < Limit) await Task.Delay(10);
            await writer.MoreAsync(20);
            var primary = await Wait.ForAsync("a primary", () => PrimaryAsync(streaming: 0));
            var repaired = watch.Elapsed;
            await repair(former, primary);
            await WholeAsync();
            var rejoin = watch.Elapsed;
            await writer.MoreAsync(20);
            var (outage, _, lost) = await writer.FinishAsync();
            return new(outage, rejoin, lost, failure, repaired);
        }
        finally
        {
            load?.Kill();
        }
    }

    /// <summary>Returns the primary as soon as the cluster reports that it can fail over.</summary>
    private async Task<NodeAddress> ReadyAsync()
    {
        var primary = await WholeAsync();
        if (plain is not null) return primary;
        await Wait.UntilAsync("all members to report the primary's timeline", async () =>
            (await Rest.SendAsync(HttpMethod.Get, $"http://{primary.Api}/cluster")).Json?["members"] is JsonArray members
            && members.Count(static member => (string?)member!["state"] is "running" or "streaming") == cluster.Nodes.Count
            && members.Any(member => (string?)member!["name"] == primary.Name && (string?)member["role"] == "leader")
            && members.DistinctBy(static member => (int?)member!["timeline"]).Count() == 1);
        if (cluster.IsSynchronous) await cluster.WaitSynchronousAsync(primary, Limit);
        return primary;
    }

    private Task<NodeAddress> WholeAsync() => Wait.ForAsync("all standbys to stream", () => PrimaryAsync(cluster.Nodes.Count - 1));

    /// <summary>The primary, if at least that many standbys stream from it. Asks PostgreSQL, so that all systems are judged alike.</summary>
    private async Task<NodeAddress?> PrimaryAsync(int streaming)
    {
        foreach (var node in cluster.Nodes)
        {
            var asking = node.SqlAsync("SELECT NOT pg_is_in_recovery() AND (SELECT count(*) FROM pg_stat_replication "
                + $"WHERE state = 'streaming' AND application_name LIKE 'node%') >= {streaming}");
            if (await Sql.ErrorOfAsync(asking) is null && await asking is true) return node;
        }

        return null;
    }

    private static async Task<long> WalAsync(NodeAddress primary) => (long)(await primary.SqlAsync("SELECT (pg_current_wal_lsn() - '0/0')::bigint"))!;
}
