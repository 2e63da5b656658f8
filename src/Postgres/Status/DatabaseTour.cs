using System.Collections.Concurrent;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Status;

/// <summary>What a tour knows about one database.</summary>
/// <param name="Database">Its name.</param>
/// <param name="Oid">Tells it from an earlier database of that name.</param>
/// <param name="Value">The result of the latest successful visit, or null.</param>
/// <param name="TriedMs">When it last had its turn, in CLOCK_BOOTTIME milliseconds; 0 if it never had.</param>
/// <param name="Failure">Why that turn gave no result, or null.</param>
/// <param name="Failures">The number of failed turns in a row.</param>
internal sealed record TourStop<T>(
    string Database, string Oid, T? Value = null, long TriedMs = 0, VisitFailure? Failure = null, int Failures = 0)
    where T : class;

/// <summary>
/// Keeps the results of a check that has no time for all databases at once. Each round begins with the databases whose
/// turn was longest ago, so all databases are visited eventually.
/// </summary>
/// <param name="work">The check.</param>
internal sealed class DatabaseTour<T>(VisitWork<T> work) where T : class
{
    /// <summary>The most databases that a recurring round visits for the first time.</summary>
    internal const int FirstVisits = 50;
    private const int RepeatedVisits = 5;

    private readonly ConcurrentDictionary<string, TourStop<T>> stops = [];
    private long restartedMs, roundMs;
    private int incompleteRounds;
    private bool beginsWithUrgent;

    /// <summary>The databases of the latest round, by name.</summary>
    public IEnumerable<TourStop<T>> Stops => stops.Values.OrderBy(static stop => stop.Database, StringComparer.Ordinal);

    /// <summary>Whether every database has had its turn since the last <see cref="Restart"/>.</summary>
    public bool IsComplete { get; private set; }

    /// <summary>Whether a visit has failed once. Only a second visit tells a lasting obstacle from a passing one.</summary>
    public bool HasNewFailure => stops.Values.Any(stop => stop.Failures == 1 && stop.TriedMs >= roundMs);

    /// <summary>Visits all databases again. The result of each database stays until its next visit.</summary>
    public void Restart() => (restartedMs, IsComplete, incompleteRounds) = (BootClock.NowMs, false, 0);

    /// <summary>
    /// A round of a recurring check, which goes beyond its first visit only while the budget has time. It omits templates,
    /// because a session there delays CREATE DATABASE. One round runs at a time.
    /// </summary>
    /// <param name="visitor">The server.</param>
    /// <param name="isUrgent">Whether a database is among the few that every round repeats.</param>
    /// <param name="mayRepeat">Whether a database may have another turn now.</param>
    /// <param name="cancellation">Ends the round.</param>
    /// <exception cref="Npgsql.NpgsqlException">The databases cannot be listed.</exception>
    public async Task ContinueAsync(
        DatabaseVisitor visitor, Func<TourStop<T>, bool> isUrgent, Func<TourStop<T>, bool> mayRepeat, CancellationToken cancellation)
    {
        long countedMs = roundMs = BootClock.NowMs;
        await foreach (Visit<T> visit in visitor.VisitAsync(work, Choose, _ => Spend(), cancellation)) Record(visit);
        Spend();
        IsComplete = !stops.Values.Any(IsUnvisited);
        incompleteRounds = IsComplete ? 0 : incompleteRounds + 1;

        bool Spend()
        {
            long workMs = BootClock.NowMs - countedMs;
            countedMs += workMs;
            return visitor.Budget.Spend(workMs);
        }

        IEnumerable<ListedDatabase> Choose(List<ListedDatabase> all)
        {
            ListedDatabase[] byAge = ByAge(all.Where(static one => one is { IsOpen: true, IsTemplate: false }));
            // A locked database keeps its result. Without one, it is not checked, and the round does not wait for it.
            foreach (ListedDatabase one in byAge.Where(one => one.IsLocked && (IsUnvisited(stops[one.Name]) || stops[one.Name].Failures > 0)))
                Record(new(one.Name, null, new(VisitObstacle.Locked)));
            ListedDatabase[] free = [.. byAge.Where(one => !one.IsLocked && (IsUnvisited(stops[one.Name]) || mayRepeat(stops[one.Name])))];
            // A first failure is not reported, so its database must not wait for the others.
            IEnumerable<ListedDatabase> unknown = free.Where(one => stops[one.Name].Failures == 1)
                .Union(free.Where(one => IsUnvisited(stops[one.Name]))).Take(FirstVisits);
            IEnumerable<ListedDatabase> urgent = free.Where(one => isUrgent(stops[one.Name])).Take(RepeatedVisits);
            // With slow logins, a round has time for only one visit.
            beginsWithUrgent = !beginsWithUrgent;
            return unknown.Union(beginsWithUrgent ? urgent.Union(free.Take(1)) : free.Take(1).Union(urgent));
        }
    }

    /// <summary>A round that an operator waits for. It includes the templates, and begins no visit after the limit.</summary>
    /// <param name="visitor">The server.</param>
    /// <param name="limit">The time of the round.</param>
    /// <param name="cancellation">Ends the round.</param>
    /// <param name="repeats">Whether the round also visits the databases that have had their turn.</param>
    /// <exception cref="Npgsql.NpgsqlException">The databases cannot be listed.</exception>
    public async Task CatchUpAsync(DatabaseVisitor visitor, TimeSpan limit, CancellationToken cancellation, bool repeats = true)
    {
        await foreach (Visit<T> visit in visitor.VisitAsync(work, Choose, spentMs => spentMs < limit.TotalMilliseconds, cancellation))
            Record(visit);

        IEnumerable<ListedDatabase> Choose(List<ListedDatabase> all) =>
            ByAge(all.Where(static one => one.IsOpen)).Where(one => repeats || stops.GetValueOrDefault(one.Name)?.TriedMs == 0);
    }

    /// <summary>Why the results of the recurring rounds are incomplete, or null. One failure or one short round is no gap.</summary>
    /// <param name="subject">What the check reads, in the plural.</param>
    /// <param name="counts">Selects the failures that this check reports.</param>
    public string? DescribeGap(string subject, Func<VisitFailure, bool> counts)
    {
        if (Stops.Where(stop => stop.Failures > 1 && counts(stop.Failure!)).ToArray() is [{ Failure: { } failure } first, ..] failed)
        {
            string others = failed.Length > 1 ? $" and {failed.Length - 1} more" : "";
            return $"the {subject} of the database {first.Database}{others} were not checked, because {failure.Cause}; {failure.NextStep}";
        }
        // The text has no count, because each change is an entry in the Raft log.
        return incompleteRounds > 1 ? $"the {subject} of some databases are not checked yet; wait until the agent has visited all databases" : null;
    }

    private bool IsUnvisited(TourStop<T> stop) => stop.TriedMs <= restartedMs;

    /// <summary>Also takes in new databases, and forgets dropped ones.</summary>
    private ListedDatabase[] ByAge(IEnumerable<ListedDatabase> databases)
    {
        ListedDatabase[] all = [.. databases];
        foreach (ListedDatabase one in all.Where(one => stops.GetValueOrDefault(one.Name)?.Oid != one.Oid))
            stops[one.Name] = new(one.Name, one.Oid);
        foreach (string dropped in stops.Keys.Except(all.Select(static one => one.Name))) stops.TryRemove(dropped, out _);
        return [.. all.OrderBy(one => stops.GetValueOrDefault(one.Name)?.TriedMs ?? 0)];
    }

    private void Record(Visit<T> visit)
    {
        if (visit.Failure?.Obstacle == VisitObstacle.NotReached || !stops.TryGetValue(visit.Database, out TourStop<T>? before)) return;
        stops[visit.Database] = visit.Failure is null
            ? new(visit.Database, before.Oid, visit.Value, BootClock.NowMs)
            : before with { TriedMs = BootClock.NowMs, Failure = visit.Failure, Failures = before.Failures + 1 };
    }
}
