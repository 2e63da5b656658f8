using System.Collections.Immutable;

namespace Patroni.Raft.IntegrationTests.Backups;

/// <summary>The rows that a client would have seen at each time. Times are Unix milliseconds.</summary>
internal sealed class RowHistory
{
    private readonly List<Change> changes = [new(0, 0, [])];

    public static long NowMs => DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();

    public int NextRow => changes.Count;

    /// <summary>The times just after the commits that no restore has discarded.</summary>
    public IEnumerable<long> SurvivingCommits => changes[^1].Rows.Select(row => changes[row].AfterMs);

    /// <summary>Records <see cref="NextRow"/>, which was committed between a time and now.</summary>
    public void Inserted(long sentMs) => changes.Add(new(sentMs - 1, NowMs + 1, changes[^1].Rows.Add(NextRow)));

    public void Restored(long atMs, long targetMs) => changes.Add(new(atMs, atMs, At(targetMs)));

    public ImmutableList<int> At(long timeMs) => changes.Last(change => change.AfterMs <= timeMs).Rows;

    /// <summary>False while a commit was in progress, because the client does not know its exact time.</summary>
    public bool IsKnownAt(long timeMs) => !changes.Exists(change => change.BeforeMs < timeMs && timeMs < change.AfterMs);

    private sealed record Change(long BeforeMs, long AfterMs, ImmutableList<int> Rows);
}
