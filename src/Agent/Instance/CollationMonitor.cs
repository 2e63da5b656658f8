using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.Postgres.Inventory;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Agent.Instance;

/// <summary>Runs the rounds of the collation check beside the HA loop. Only the loop calls it.</summary>
internal sealed class CollationMonitor(LocalInstance instance, CancellationToken ending)
{
    private const long SettleMs = 1_000, ShortIntervalMs = 5_000, LongIntervalMs = 60_000;
    private readonly CollationScanner scanner = new();
    private readonly BackgroundJob<CollationFacts?> job = instance.Jobs.Create<CollationFacts?>("the collation check");
    private CollationFacts? latest;
    private DateTimeOffset serverStart;

    /// <summary>Starts a round if one is due. Returns the latest result, or null before the first one.</summary>
    public CollationFacts? Look(Observation seen, ClusterState state, bool isBusy)
    {
        // The scanner is not thread-safe.
        if (job.IsRunning) return latest;
        latest = job.Last?.Value ?? latest;
        if (seen.Status is not { } status) return latest;
        if (status.PostmasterStartTime != serverStart)
        {
            serverStart = status.PostmasterStartTime;
            job.Reset();
            scanner.Restart();
        }
        // While any member has a mismatch, an operator may refresh the recorded versions, which affects all members.
        bool isSettled = scanner.IsSettled && !state.Members.Keys.Any(name => CollationRules.HasMismatch(state, name));
        long pauseMs = job.Last is null ? SettleMs : isSettled ? LongIntervalMs : ShortIntervalMs;
        if (!isBusy && state.Leadership is Led)
            job.Start(pauseMs, cancellation => scanner.ScanAsync(instance.Settings, status.MajorVersion, cancellation), ending);
        return latest;
    }
}
