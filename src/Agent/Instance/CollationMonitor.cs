using Patroni.Raft.Postgres.Inventory;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Agent.Instance;

/// <summary>Runs the rounds of the collation check beside the HA loop. Only the loop calls it.</summary>
internal sealed class CollationMonitor(LocalInstance instance, CancellationToken ending)
{
    private const long SettleMs = 1_000, ShortIntervalMs = 5_000, LongIntervalMs = 60_000;
    private readonly CollationScanner scanner = new();
    private Task<CollationFacts?>? round;
    private CollationFacts? latest;
    private DateTimeOffset serverStart;
    private long dueMs;

    /// <summary>Starts a round if one is due. Returns the latest result, or null before the first one.</summary>
    public CollationFacts? Look(Observation seen, ClusterState state, bool isBusy, long nowMs)
    {
        if (round is { IsCompleted: false }) return latest;
        if (round is not null)
        {
            CollationFacts? found = round.IsCompletedSuccessfully ? round.Result : null;
            (latest, round) = (found ?? latest, null);
            dueMs = nowMs + (scanner.IsComplete ? LongIntervalMs : ShortIntervalMs);
        }
        // While any member has a mismatch, an operator may refresh the recorded versions, which affects all members.
        if (state.Members.Keys.Any(name => CollationRules.HasMismatch(state, name))) dueMs = Math.Min(dueMs, nowMs + ShortIntervalMs);
        if (seen.Status is not { } status) return latest;
        if (status.PostmasterStartTime != serverStart)
        {
            (serverStart, dueMs) = (status.PostmasterStartTime, nowMs + SettleMs);
            scanner.Restart();
        }
        if (nowMs >= dueMs && !isBusy && state.Leadership is Led)
            round = Task.Run(() => scanner.ScanAsync(instance.Settings, status.ServerVersion / 10_000, ending), ending);
        return latest;
    }
}
