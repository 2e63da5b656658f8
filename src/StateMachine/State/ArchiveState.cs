using System.Collections.Immutable;
using System.Text.Json.Serialization;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.State;

/// <summary>WAL files that are not known to be in the archive.</summary>
/// <param name="Files">The files.</param>
/// <param name="Owner">The member that archives them; null if no member does.</param>
/// <param name="IsGap">Whether the primary lacks them, or the archive has refused them.</param>
public sealed record UnarchivedWal(SegmentRange Files, NodeName? Owner, bool IsGap)
{
    /// <summary>Whether an operator has given the files up. They are a gap without an owner, and no member keeps them.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsDiscarded { get; init; }
}

/// <summary>The WAL that a recovery of the current timeline needs, and that the archive may lack.</summary>
/// <param name="SystemIdentifier">The database system that wrote the WAL.</param>
/// <param name="SegmentBytes">The size of a WAL segment.</param>
/// <param name="Timeline">The primary's timeline. Its last range in <paramref name="Unarchived"/> has no end.</param>
/// <param name="Unarchived">The files, oldest first. The ranges do not overlap.</param>
/// <param name="Settled">The newest files that are archived or no longer needed. Members delete their copies.</param>
/// <param name="Version">The Raft log index of the last change.</param>
public sealed record ArchiveState(ulong SystemIdentifier, int SegmentBytes, TimelineId Timeline,
    ImmutableArray<UnarchivedWal> Unarchived, ImmutableArray<SegmentRange> Settled, long Version)
{
    private const int SettledCapacity = 32;

    /// <summary>The state, or null if the cluster tracks no archive.</summary>
    public static ArchiveState? Of(ClusterState state) =>
        state is { Archive: { } archive, IsStandbyCluster: false } && archive.SystemIdentifier == state.SystemIdentifier ? archive : null;

    /// <summary>The unarchived files that meet a condition.</summary>
    public WalSet Where(Func<UnarchivedWal, bool> condition) => new(Unarchived.Where(condition).Select(static wal => wal.Files));

    /// <summary>The files that the primary could not archive.</summary>
    public WalSet Gaps() => Where(static wal => wal.IsGap);

    /// <summary>The gaps that an operator has ordered.</summary>
    public WalSet Discarded() => Where(static wal => wal.IsDiscarded);

    /// <summary>Gives up files. They stay a gap until the next full backup.</summary>
    public ArchiveState Discard(WalSet files) => Change(files, static wal => wal with { Owner = null, IsGap = true, IsDiscarded = true });

    /// <summary>The files of earlier timelines that are still being archived.</summary>
    public WalSet Backlog() => Where(wal => !wal.IsGap && wal.Files.Timeline < Timeline);

    /// <summary>The last position at which a replication slot retains all WAL that is still to be archived, or null.</summary>
    public Lsn? RetainedUntil() =>
        Unarchived.Where(static wal => wal is { IsGap: false, Files.End: > 1 }).Min(static wal => (long?)wal.Files.First) is { } oldest
            ? new Lsn(((ulong)(Math.Max(oldest, 1) + 1) * (ulong)SegmentBytes) - 1)
            : null;

    /// <summary>Records that files are archived or no longer needed.</summary>
    public ArchiveState Settle(WalSet files) => (files & Where(static _ => true)) is { IsEmpty: false } known
        ? Change(known, static _ => null) with { Settled = [.. (new WalSet(Settled) + known).Ranges.TakeLast(SettledCapacity)] }
        : this;

    /// <summary>Changes the entries of some files. A change to null removes them.</summary>
    internal ArchiveState Change(WalSet files, Func<UnarchivedWal, UnarchivedWal?> change) => files.IsEmpty ? this
        : With(Unarchived.SelectMany(wal => Parts(wal, new WalSet(wal.Files) - files).Concat(Parts(change(wal), new WalSet(wal.Files) & files))));

    /// <summary>Replaces the entries. They are merged and sorted, so that equal content gives equal arrays.</summary>
    internal ArchiveState With(IEnumerable<UnarchivedWal> entries) => this with
    {
        Unarchived = [.. entries.GroupBy(static wal => (wal.Owner, wal.IsGap, wal.IsDiscarded))
            .SelectMany(static alike => Parts(alike.First(), new(alike.Select(static wal => wal.Files))))
            .OrderBy(static wal => (wal.Files.Timeline.Value, wal.Files.First))],
    };

    private static IEnumerable<UnarchivedWal> Parts(UnarchivedWal? wal, WalSet files) =>
        wal is null ? [] : files.Ranges.Select(range => wal with { Files = range });
}
