using System.Diagnostics;
using Patroni.Raft.Cli.Sandbox.Checking;
using Patroni.Raft.Cli.Sandbox.Clients;
using Patroni.Raft.Cli.Sandbox.Cluster;
using Patroni.Raft.Cli.Sandbox.Faults;
using Patroni.Raft.Cli.Sandbox.Reports;
using Patroni.Raft.Postgres.Queries;

namespace Patroni.Raft.Cli.Sandbox;

/// <summary>Runs one schedule on a new cluster, with the built-in workload and the user's command.</summary>
internal sealed class TestRun(SandboxCluster cluster, TestOptions options, Action<string> say)
{
    // Each fault, from its injection until the recovery.
    private readonly List<(FaultResult Result, long RecoveredAt)> injected = [];

    private SandboxSettings Settings => cluster.Plan.Settings;

    public static async Task<RunResult> RunAsync(
        ClusterPlan plan, TestOptions options, IReadOnlyList<Fault> schedule, Action<string> say, CancellationToken cancellation)
    {
        var watch = Stopwatch.StartNew();
        using var cluster = new SandboxCluster(plan, relaysAllClients: schedule.Any(static fault => fault.NeedsClientRelay));
        try
        {
            RunResult result = await new TestRun(cluster, options, say).RunAsync(schedule, cancellation);
            // Ctrl-C also reaches the command, whose exit is then no failure.
            cancellation.ThrowIfCancellationRequested();
            if (options.LogDirectory is { } logs) cluster.SaveLogs(logs);
            return result with { Duration = watch.Elapsed, CancelledCommits = cluster.Nodes.Sum(static node => node.CountCancelledCommits()) };
        }
        catch (Exception e) when (e is IOException or TimeoutException && options.LogDirectory is not null)
        {
            cluster.SaveLogs(options.LogDirectory);
            throw;
        }
    }

    /// <summary>The worst anomaly that fails a run.</summary>
    /// <param name="anomalies">What the checker found.</param>
    /// <param name="forbidsLoss">False allows lost commits, and the stale reads and reused positions that follow from them.</param>
    public static Failure? Judge(IReadOnlyList<Anomaly> anomalies, bool forbidsLoss)
    {
        Anomaly[] lost = [.. anomalies.Where(static anomaly => anomaly.Kind == AnomalyKind.Lost)];
        if (anomalies.FirstOrDefault(static anomaly => anomaly.Kind == AnomalyKind.DoublePrimary) is { } split)
            return new(Failure.TwoPrimaries, $"Two primaries accepted writes: {split.Detail}.");
        if (forbidsLoss && lost.Length > 0) return new(Failure.LostCommits, $"The built-in workload lost {lost.Length} acknowledged commits.");
        return anomalies.FirstOrDefault(anomaly => forbidsLoss || anomaly.Kind is AnomalyKind.Duplicated or AnomalyKind.Invented) is { } other
            ? new(Failure.InconsistentData, $"The built-in workload read inconsistent data: {other.Detail}.") : null;
    }

    private async Task<RunResult> RunAsync(IReadOnlyList<Fault> schedule, CancellationToken cancellation)
    {
        await cluster.StartAsync(isRelayed: true, cancellation);
        await Poll.UntilAsync("the database of the workload", cluster.Patience, CreateDatabaseAsync, cancellation);
        Workload workload = await Workload.StartAsync(cluster.Nodes, seed: 1, isPinned: true, cancellation);
        try
        {
            Failure? failure;
            Verdict? verdict = null;
            try
            {
                failure = await RunCommandAsync(schedule, workload, cancellation);
                await cluster.RecoverAsync(cancellation);
                verdict = Check(await workload.EndAsync(cancellation));
                failure = Judge(verdict.Anomalies, Settings.IsSynchronous || options.FailsOnLoss) ?? failure;
            }
            catch (TimeoutException e)
            {
                say(cluster.LogTails());
                // Split brain may be the reason, and can be proven without the final data.
                failure = Judge(Check(workload.Ledger.ToHistory(new Dictionary<int, long[]>())).Anomalies, forbidsLoss: false)
                    is { Code: Failure.TwoPrimaries } split ? split : new(Failure.NoRecovery, e.Message);
            }
            return new(null, schedule, [.. WithLosses(verdict)], workload.Ledger.Acknowledged, TimeSpan.Zero, failure);
        }
        finally
        {
            // The workload's statements on a frozen or partitioned node end only with that node.
            foreach (SandboxNode node in cluster.Nodes) node.Crash();
            await workload.DisposeAsync();
        }
    }

    private Verdict Check(History history) =>
        Checker.Judge(history with { IsAsynchronous = !Settings.IsSynchronous });

    private async Task<bool> CreateDatabaseAsync()
    {
        if (await cluster.PrimaryAsync() is not { } primary) return false;
        await using var connection = new WorkloadConnection(primary.ConnectionString("postgres"));
        try
        {
            if (await connection.QueryAsync("SELECT 1 FROM pg_database WHERE datname::text = $1", SandboxNode.WorkloadDatabase) is null)
                await connection.QueryAsync($"CREATE DATABASE {SandboxNode.WorkloadDatabase}");
            return true;
        }
        catch (Exception e) when (WorkloadConnection.IsExpected(e))
        {
            return false;
        }
    }

    private async Task<Failure?> RunCommandAsync(IReadOnlyList<Fault> schedule, Workload workload, CancellationToken cancellation)
    {
        // A standby that has not yet replayed the new database would be too far behind for a failover.
        await cluster.RecoverAsync(cancellation);
        await using var command = new UserCommand(cluster, options);
        if (options.WaitsForReady)
        {
            say("  Waiting for the command to create $SANDBOX_READY_FILE.");
            if (await command.ReadyAsync(cancellation) is { } late) return late;
        }
        Failure? miss = null;
        foreach (Fault fault in schedule)
        {
            await Task.Delay(TimeSpan.FromSeconds((double)fault.Delay), cancellation);
            SandboxNode primary = await cluster.RecoverAsync(cancellation);
            if (command.HasFailed) break;
            say($"  Injecting {fault.Name} on {primary.Name}." + (command.HasEnded ? " Warning: The command has already ended and misses this fault." : ""));
            if (command.HasEnded) miss ??= new(Failure.FaultMissed, $"The command ended before the fault {fault.Name}.");
            await InjectAsync(fault, primary, workload, command, cancellation);
            if (injected[^1].Result.IsMissed)
                miss ??= new(Failure.FaultMissed, $"No client committed a write, so the fault {fault.Name} had no effect.");
        }
        if (options.Command.Count > 0 && !command.HasEnded) say($"  Waiting up to {options.Timeout.TotalSeconds:F0} s for the command to end.");
        Failure? failure = await command.FinishAsync(cancellation);
        if (failure is { Code: Failure.CommandFailed, IsInRepetition: false } && injected.Count <= 1 && !options.IsSingleHost)
            say("  The command failed early. If its driver rejects a URL with several hosts, as node-postgres does, add --single-host.");
        return failure ?? (options.FailsOnMiss ? miss : null);
    }

    private async Task InjectAsync(Fault fault, SandboxNode primary, Workload workload, UserCommand command, CancellationToken cancellation)
    {
        long began = Ledger.Now;
        SandboxNode? after = null;
        bool isMissed = false;
        try
        {
            isMissed = !await new FaultInjector(cluster, workload.Ledger, command.Ended).InjectAsync(fault, primary, cancellation);
            if (isMissed) say($"  No client committed a write, so {fault.Name} had no effect.");
            await cluster.RecoverAsync(cancellation);
            await workload.MoreAsync(5, (int)cluster.Patience.TotalSeconds, cancellation);
            after = await cluster.RecoverAsync(cancellation);
        }
        finally
        {
            TimeSpan outage = TimeSpan.FromMicroseconds(workload.Ledger.LongestOutage(began, includesNow: true) / 1000);
            injected.Add((new(fault, primary.Name, after?.Name, outage, null) { IsMissed = isMissed }, Ledger.Now));
        }
    }

    /// <summary>A fault can lose commits from before its start, so a lost commit belongs to the first fault that ended after the acknowledgement.</summary>
    private IEnumerable<FaultResult> WithLosses(Verdict? verdict) => injected.Select((fault, index) => fault.Result with
    {
        LostCommits = verdict?.Anomalies.Count(anomaly => anomaly.AcknowledgedAt is { } at
            && (index == 0 || at > injected[index - 1].RecoveredAt) && (index == injected.Count - 1 || at <= fault.RecoveredAt)),
    });
}
