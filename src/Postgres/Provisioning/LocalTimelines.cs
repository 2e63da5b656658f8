using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Provisioning;

/// <summary>The timelines of a stopped data directory, according to its control file and its history files.</summary>
internal sealed class LocalTimelines(string dataDir, ControlData control)
{
    private static readonly Lsn Endless = new(ulong.MaxValue);

    /// <summary>The timeline that was last written or replayed.</summary>
    internal TimelineId Current { get; } = new(Math.Max(control.CheckpointTimeline.Value, control.MinRecoveryEndTimeline.Value));

    /// <summary>The given timeline, and every later one that has segments.</summary>
    internal IEnumerable<TimelineId> From(TimelineId first) => Divergence.TimelinesInWal(dataDir).Select(static number => new TimelineId(number))
        .Append(Current).Where(timeline => timeline > first).Prepend(first).Distinct().Order();

    /// <summary>The history of a timeline; null when its file is missing or malformed.</summary>
    internal TimelineHistory? History(TimelineId timeline) => timeline.Value == 1 ? new(timeline, [])
        : DurableFile.ReadOrNull(Path.Combine(dataDir, "pg_wal", TimelineHistory.FileName(timeline))) is { } text ? TimelineHistory.Parse(timeline, text)
        : null;

    /// <summary>The earliest point at which the local WAL can leave the leader's history; null when the two have no known timeline in common.</summary>
    internal TimelineFork? Fork(TimelineHistory leader) =>
        From(Current).Select(timeline => Fork(timeline, leader)).OfType<TimelineFork>().MinBy(static fork => fork.SwitchLsn);

    /// <summary>The last common ancestor of one local timeline and the leader's, and where the first of the two left it.</summary>
    internal TimelineFork? Fork(TimelineId timeline, TimelineHistory leader)
    {
        if (History(timeline) is not { } local) return leader.EndOf(timeline) is { } end ? new(timeline, end) : null;
        TimelineFork? fork = null;
        foreach ((TimelineFork own, TimelineFork other) in Ends(local).Zip(Ends(leader)))
        {
            if (own.Timeline != other.Timeline) break;
            fork = own.SwitchLsn < other.SwitchLsn ? own : other;
            if (own != other) break;
        }
        return fork;
    }

    /// <summary>A position that the WAL of a timeline is known to have reached; zero when none is known.</summary>
    internal Lsn KnownEnd(TimelineId timeline)
    {
        if (timeline != Current) return History(Current)?.EndOf(timeline) ?? Lsn.Zero;
        return Lsn.Max(control.MinRecoveryEnd, new(((Lsn)control.CheckpointLocation).Value + 1));
    }

    /// <summary>The first and the last segment after the fork that pg_rewind reads. A segment with a timeline switch belongs to the newer timeline.</summary>
    internal IEnumerable<string> SegmentsForRewind(TimelineHistory leader)
    {
        ulong size = (ulong)control.WalSegmentSizeBytes;
        Lsn last = new(KnownEnd(Current).Value - 1);
        if (Fork(Current, leader) is not { } fork || fork.SwitchLsn > last) return [];
        TimelineFork[] ends = [.. Ends(History(Current) ?? new(Current, []))];
        return new[] { fork.SwitchLsn, last }.Select(position => Divergence.SegmentName(
            ends.First(end => end.SwitchLsn.Value / size > position.Value / size).Timeline, position, control.WalSegmentSizeBytes));
    }

    private static IEnumerable<TimelineFork> Ends(TimelineHistory history) =>
        history.Ancestors.Select(static ancestor => new TimelineFork(ancestor.Timeline, ancestor.SwitchPoint)).Append(new(history.Timeline, Endless));
}
