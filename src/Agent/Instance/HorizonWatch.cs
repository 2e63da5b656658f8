using System.Collections.Immutable;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Node;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Instance;

/// <summary>
/// Asks the primary, beside the loop, what it keeps of its system catalogs, as long as there are copies of logical slots of which it is not known that they
/// can be read (<see cref="FeedCopies"/>).
/// </summary>
/// <param name="instance">The instance.</param>
/// <param name="logger">Log.</param>
/// <param name="ending">Ends the queries.</param>
public sealed partial class HorizonWatch(LocalInstance instance, ILogger<HorizonWatch> logger, CancellationToken ending)
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(5);
    private readonly BackgroundJob<CatalogHorizons?> job = instance.Jobs.Create<CatalogHorizons?>("the check of the copied logical slots");
    private string lastProblem = "";

    /// <summary>The last answer; null when there is none.</summary>
    public CatalogHorizons? Latest => job.Last?.Value;

    /// <summary>Asks where that is due. Not for several threads.</summary>
    public void Ask(AskForHorizons order, ClusterState state, long nowMs)
    {
        List<Member> path = [];
        foreach (NodeName name in order.Path)
        {
            if (!state.Members.TryGetValue(name, out Member? member) || member.Report.Host.Length == 0) return;
            path.Add(member);
        }
        job.Start(job.Last is null ? 0 : state.Settings.LoopWaitMs,
            async cancellation => await AskAsync(path, order.Epoch, order.Feeds, nowMs, cancellation) ?? Latest, ending);
    }

    /// <summary>Follows the feedback from this standby to the primary, which is the last member of the path.</summary>
    private async Task<CatalogHorizons?> AskAsync(
        List<Member> path, Epoch epoch, ImmutableSortedSet<string> feeds, long askedMs, CancellationToken cancellation)
    {
        CatalogHorizons? found = null;
        for (int hop = 0; hop < path.Count; hop++)
        {
            string slot = Slots.NameOf(hop == 0 ? instance.Settings.Name : path[hop - 1].Name);
            PostgresAddress address = new(path[hop].Report.Host, path[hop].Report.Port);
            (ImmutableSortedDictionary<string, CatalogHorizon>? horizons, string? error) = await PrimarySlots.ReadHorizonsAsync(
                address, instance.Settings, feeds.Add(slot), isRelay: hop < path.Count - 1, Limit, cancellation);
            if (error is not null && error != lastProblem) LogProblem(lastProblem = error);
            if (horizons is null) return null;
            uint? kept = horizons.TryGetValue(slot, out CatalogHorizon horizon) ? horizon.Xmin : null;
            found = new(epoch, askedMs, found is null ? kept : FeedCascades.Guaranteed(found.Own, kept), horizons.Remove(slot));
        }
        lastProblem = "";
        return found;
    }

    [LoggerMessage(Level = LogLevel.Warning, Message = "Cannot check whether the logical slots copied to this standby "
        + "are usable: {Problem}")]
    private partial void LogProblem(string problem);
}
