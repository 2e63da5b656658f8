using Xunit;

namespace Patroni.Raft.IntegrationTests.Backups.Histories;

/// <summary>Checks what each expiry of a history has left in the repository.</summary>
internal sealed class ExpiryOracle(HistoryRepository repository)
{
    // The full backups that the operator has asked for, and those that have followed an incident. A full backup that
    // replaces a differential one is in neither set.
    private readonly HashSet<string> requested = [], extra = [];

    public ListedBackup[] Backups { get; private set; } = [];

    /// <summary>The setting <c>backup.retention</c>.</summary>
    public int Retention { get; set; }

    /// <summary>Whether the repository has backups of another cluster, so that nothing may expire.</summary>
    public bool IsShared { get; set; }

    /// <summary>Whether a backup has expired since the last call of <see cref="CheckUnchangedAsync"/>.</summary>
    public bool HasExpired { get; private set; }

    /// <summary>Checks that only the announced steps have changed the backups.</summary>
    public async Task CheckUnchangedAsync()
    {
        Assert.Equal(Backups, await repository.BackupsAsync());
        HasExpired = false;
    }

    /// <summary>Checks the repository after one backup, and returns that backup.</summary>
    public async Task<ListedBackup> BackedUpAsync(bool isRequestedFull = false, bool isExtra = false)
    {
        ListedBackup[] before = Backups;
        await ReadAsync();
        ListedBackup added = Assert.Single(Backups.Except(before));
        if (isRequestedFull || isExtra)
        {
            Assert.True(added.IsFull, $"{added.Label} is no full backup");
            (isExtra ? extra : requested).Add(added.Label);
        }
        if (IsShared) return added;
        Assert.InRange(Backups.Count(backup => requested.Contains(backup.Label)), 0, Retention);
        Assert.InRange(Backups.Count(MayCount), Math.Min(Retention, before.Append(added).Count(MayCount)), int.MaxValue);
        return added;

        bool MayCount(ListedBackup backup) => backup.IsFull && !extra.Contains(backup.Label);
    }

    /// <summary>Checks the repository after <c>backup expire --keep</c>.</summary>
    public async Task ExpiredAsync(int keep)
    {
        ListedBackup[] kept = [.. Backups.Where(static backup => backup.IsFull).TakeLast(keep)];
        await ReadAsync();
        Assert.Equal(kept, Backups.Where(static backup => backup.IsFull));
    }

    /// <summary>Only the oldest full backups may be gone, each with its differential backups and its WAL.</summary>
    private async Task ReadAsync()
    {
        ListedBackup[] before = Backups;
        Backups = await repository.BackupsAsync();
        if (!before.Except(Backups).Any()) return;
        HasExpired = true;
        Assert.False(IsShared, "a backup has expired in a shared repository");
        Assert.True(Backups[0].IsFull, $"{Backups[0].Label} lacks its full backup");
        Assert.Equal(before.SkipWhile(backup => backup != Backups[0]), Backups.Intersect(before));
        string oldest = Path.GetFileName((await repository.SegmentsAsync())[0]);
        Assert.True(string.CompareOrdinal(oldest, Backups[0].FirstSegment) >= 0, $"{oldest} has outlived its backups");
    }
}
