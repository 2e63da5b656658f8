using System.Collections.Immutable;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.Slots;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Instance;

/// <summary>
/// Asks the primary, beside the loop, what it keeps of its system catalogs, as long as there are copies of logical slots of which it is not known that they
/// can be read (<see cref="FeedCopies"/>).
/// </summary>
/// <param name="instance">The instance.</param>
/// <param name="answered">Called when there is an answer.</param>
/// <param name="logger">Log.</param>
public sealed partial class HorizonWatch(LocalInstance instance, Action answered, ILogger<HorizonWatch> logger)
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(5);
    private volatile CatalogHorizons? latest;
    private int busy;
    private long dueMs;
    private string lastProblem = "";

    /// <summary>The last answer; null when there is none.</summary>
    public CatalogHorizons? Latest => latest;

    /// <summary>Asks where that is due. Not for several threads.</summary>
    public void Ask(NodeView view)
    {
        if (view.Copies.Unproven.IsEmpty || view.NowMs < dueMs || view.State.Lease is not { } lease || lease.Holder == view.Self) return;
        if (!view.State.Members.TryGetValue(lease.Holder, out Member? primary) || primary.Report.Host.Length == 0 || Interlocked.Exchange(ref busy, 1) == 1)
            return;
        dueMs = view.NowMs + view.State.Settings.LoopWaitMs;
        PostgresAddress address = new(primary.Report.Host, primary.Report.Port);
        _ = Task.Run(() => AskAsync(address, lease.Epoch, view.Copies.Unproven));
    }

    private async Task AskAsync(PostgresAddress primary, Epoch epoch, ImmutableSortedSet<string> feeds)
    {
        try
        {
            long askedMs = BootClock.NowMs;
            (ImmutableSortedDictionary<string, CatalogHorizon>? horizons,
                string? error) = await PrimarySlots.ReadHorizonsAsync(primary, instance.Settings, feeds, Limit, CancellationToken.None);
            if (error is not null && error != lastProblem) LogProblem(error);
            lastProblem = error ?? "";
            if (horizons is null) return;
            string own = Slots.NameOf(instance.Settings.Name);
            latest = new(epoch, askedMs, horizons.TryGetValue(own, out CatalogHorizon kept) ? kept.Xmin : null, horizons.Remove(own));
            answered();
        }
        finally
        {
            Volatile.Write(ref busy, 0);
        }
    }

    [LoggerMessage(Level = LogLevel.Warning, Message = "Whether the copies of logical slots can be read is not known: {Problem}")]
    private partial void LogProblem(string problem);
}
