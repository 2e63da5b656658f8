using System.Globalization;

namespace Patroni.Raft.Bench;

/// <summary>Synchronous replication with the timings that Patroni has when nothing is set.</summary>
internal sealed partial class BenchRun
{
    private const int FalseAlarms = 4;
    private const int CutOffs = 4;

    /// <summary>Clusters are formed with a short loop_wait, which saves a minute each; the lease is as long as it will be.</summary>
    private static readonly Timing Forming = Timing.PatroniUsual with { LoopWaitSeconds = 1 };

    /// <summary>Patroni 3 has no quorum mode.</summary>
    private readonly Lazy<bool> patroniHasQuorum = new(() =>
        int.Parse(Report.FirstLine(workplace.Patroni, "--version").Split(' ')[1].Split('.')[0], CultureInfo.InvariantCulture) >= 4);

    private async Task SynchronousAsync(SystemUnderTest system, int repetition, CancellationToken cancellation)
    {
        // The repetitions spread the fault evenly over loop_wait.
        var phase = (repetition + 0.5) / options.Repetitions;
        if (options.Wants(system, Figure.SyncSwitchover, Figure.SyncCommit, Figure.PlainCommit, Figure.FalseAlarms, Figure.SyncHostCrash))
        {
            await ClusterAsync(system, Figure.SyncHostCrash, new(Forming) { SynchronousMode = "on" },
                cluster => ThreeNodesAsync(system, cluster, phase, cancellation), cancellation);
        }

        if (options.Wants(system, Figure.QuorumHostCrash) && (system != SystemUnderTest.Patroni || patroniHasQuorum.Value))
        {
            await ClusterAsync(system, Figure.QuorumHostCrash, new(Forming) { SynchronousMode = "quorum", Nodes = 5 }, async cluster =>
                measurements.Add(system, Figure.QuorumHostCrash, await Scenarios.LateHostCrashAsync(cluster, Timing.PatroniUsual, phase)), cancellation);
        }

        if (options.Wants(system, Figure.CutOffAsynchronous))
        {
            await ClusterAsync(system, Figure.CutOffAsynchronous, new(Timing.PatroniLowest) { IsApart = true }, async cluster =>
                measurements.Add(system, Figure.CutOffAsynchronous, await Scenarios.CutOffAsync(cluster, Timing.PatroniLowest, phase)), cancellation);
        }

        if (options.Wants(system, Figure.CutOff))
        {
            await ClusterAsync(system, Figure.CutOff, new(Forming) { SynchronousMode = "on", IsApart = true }, async cluster =>
            {
                // Rows are lost by chance, if at all: that takes many faults to see. Patroni's take too long for that.
                var times = system == SystemUnderTest.Patroni ? 1 : CutOffs;
                for (var i = 0; i < times; i++)
                {
                    measurements.Add(system, Figure.CutOff, await Scenarios.CutOffAsync(cluster, Timing.PatroniUsual, phase));
                }
            }, cancellation);
        }
    }

    private async Task ThreeNodesAsync(SystemUnderTest system, ManagedCluster cluster, double phase, CancellationToken cancellation)
    {
        for (var i = 0; i < Switchovers && options.Wants(system, Figure.SyncSwitchover); i++)
        {
            await OutageAsync(system, Figure.SyncSwitchover, () => Scenarios.SwitchoverAsync(cluster), cancellation);
        }

        if (options.Wants(system, Figure.SyncCommit, Figure.PlainCommit))
        {
            await AttemptAsync(system, Figure.SyncCommit, async () =>
            {
                var commit = await SynchronousCommit.MeasureAsync(cluster, options.CommitDuration / 2);
                measurements.Add(system, Figure.SyncCommit, commit.ManagedMs);
                measurements.Add(system, Figure.PlainCommit, commit.PlainMs);
            }, cancellation);
        }

        for (var i = 0; i < FalseAlarms && options.Wants(system, Figure.FalseAlarms); i++)
        {
            await AttemptAsync(system, Figure.FalseAlarms, async () =>
                measurements.Add(system, Figure.FalseAlarms, await Scenarios.FalseAlarmAsync(cluster) ? 1 : 0), cancellation);
        }

        if (options.Wants(system, Figure.SyncHostCrash))
        {
            await OutageAsync(system, Figure.SyncHostCrash, () => Scenarios.LateHostCrashAsync(cluster, Timing.PatroniUsual, phase), cancellation);
        }
    }
}
