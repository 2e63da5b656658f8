using System.Collections.Immutable;

namespace Patroni.Raft.IntegrationTests.Backups;

/// <summary>The rows and databases that a client would have seen at each time. Times are Unix milliseconds.</summary>
internal sealed class RowHistory
{
    /// <summary>Returns the same text as <see cref="At"/>. A half-dropped database does not count.</summary>
    public const string Query = """
        SELECT trim(concat(string_agg(id::text, ' ' ORDER BY id), ' ', (
            SELECT string_agg(datname, ' ' ORDER BY datname) FROM pg_database
            WHERE oid >= 16384 AND datconnlimit <> -2 AND (pg_stat_file('base/' || oid, true)).size IS NOT NULL)))
        FROM rows
        """;

    private readonly List<Change> changes = [new(0, 0, [], [])];

    public static long NowMs => DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();

    public int NextRow => changes.Count;

    /// <summary>The times just after the commits that no restore has discarded.</summary>
    public IEnumerable<long> SurvivingCommits => changes[^1].Rows.Select(row => changes[row].AfterMs);

    public static string Text(long unixMs) =>
        $"{DateTimeOffset.FromUnixTimeMilliseconds(unixMs):yyyy-MM-dd HH:mm:ss.fff}+00";

    /// <summary>Records <see cref="NextRow"/>, which was committed between a time and now.</summary>
    public void Inserted(long sentMs) => Add(sentMs, changes[^1] with { Rows = changes[^1].Rows.Add(NextRow) });

    public void Created(long sentMs, string name) =>
        Add(sentMs, changes[^1] with { Databases = changes[^1].Databases.Add(name) });

    public void Dropped(long sentMs, string name) =>
        Add(sentMs, changes[^1] with { Databases = changes[^1].Databases.Remove(name) });

    public void Restored(long atMs, long targetMs) =>
        changes.Add(ChangeAt(targetMs) with { BeforeMs = atMs, AfterMs = atMs });

    public string At(long timeMs) =>
        string.Join(' ', ChangeAt(timeMs).Rows.Select(static row => $"{row}").Concat(ChangeAt(timeMs).Databases));

    /// <summary>False while a commit was in progress, because the client does not know its exact time.</summary>
    public bool IsKnownAt(long timeMs) => !changes.Exists(change => change.BeforeMs < timeMs && timeMs < change.AfterMs);

    /// <summary>Returns a time after all recorded changes, when it is too late for another change to precede that time.</summary>
    public async Task<long> MarkAsync(long delayMs = 0)
    {
        long mark = Math.Max(NowMs, changes[^1].AfterMs) + delayMs;
        await Wait.UntilAsync(Text(mark), () => NowMs > mark + 1);
        return mark;
    }

    private Change ChangeAt(long timeMs) => changes.Last(change => change.AfterMs <= timeMs);

    private void Add(long sentMs, Change change) => changes.Add(change with { BeforeMs = sentMs - 1, AfterMs = NowMs + 1 });

    private sealed record Change(long BeforeMs, long AfterMs, ImmutableList<int> Rows, ImmutableSortedSet<string> Databases);
}
