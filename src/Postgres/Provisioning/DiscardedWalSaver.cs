using System.Globalization;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using static Patroni.Raft.Postgres.ShellWords;

namespace Patroni.Raft.Postgres.Provisioning;

/// <summary>
/// Copies the WAL that a rewind or a re-clone is about to discard into the state directory. A failure becomes the summary's
/// <see cref="DiscardedWal.Problem"/>; only cancellation throws. The methods return null when no WAL is discarded, and for a data directory that is not
/// valid: the WAL of a half-rewound directory was saved before the rewind began.
/// </summary>
public sealed partial class DiscardedWalSaver(PostgresSettings settings, ILogger logger)
{
    internal const long DefaultReserveBytes = 1L << 30;
    private readonly DiscardedWalStore store = new(settings);

    /// <summary>The space that the copy leaves free, because the state directory is usually on PostgreSQL's disk.</summary>
    public long ReserveBytes { get; init; } = DefaultReserveBytes;

    /// <summary>Saves the WAL that is not in the history of the leader.</summary>
    /// <exception cref="IOException">The leader did not answer in time, so the data must stay for another attempt.</exception>
    public async Task<DiscardedWal?> SaveAsync(PostgresAddress leader, VerifiedStopped proof, CancellationToken cancellation = default)
    {
        if (await ControlAsync(proof, cancellation) is not { } control) return null;
        bool timedOut = false;
        (LeaderInspection? source, string? error) = await LeaderInspection.ReadAsync(
            leader, settings, TimeSpan.FromSeconds(10), cancellation, failure => timedOut = LeaderInspection.IsTimeout(failure));
        if (timedOut) throw new IOException($"the WAL that would be discarded cannot be saved yet: {error}");
        return source?.SystemIdentifier == control.SystemIdentifier
            ? await SaveAsync(control, source.History, null, cancellation)
            : Unknown(control, source is null ? $"the leader's timeline history cannot be read: {error}" : $"{leader} belongs to a different cluster");
    }

    /// <summary>Saves the WAL of a timeline from a position on, and the WAL of all later local timelines.</summary>
    public async Task<DiscardedWal?> SaveAsync(TimelineId timeline, Lsn fork, VerifiedStopped proof, CancellationToken cancellation = default) =>
        await ControlAsync(proof, cancellation) is { } control ? await SaveAsync(control, null, new(timeline, fork), cancellation) : null;

    /// <summary>Takes either the leader's history or a fork point.</summary>
    internal Task<DiscardedWal?> SaveAsync(ControlData control, TimelineHistory? leader, TimelineFork? fork, CancellationToken cancellation) => Task.Run(() =>
    {
        try
        {
            fork ??= new LocalTimelines(settings.DataDir, control).Fork(leader!);
            if (fork is null)
                return Unknown(control, "the point of divergence is unknown, because the history files in pg_wal have no timeline in common with the leader");
            DiscardedWalScan scan = new(settings.DataDir, control);
            scan.Run(fork, leader, cancellation);
            if (scan is { Ranges: [], Problem: null }) return null;
            lock (DiscardedWalStore.Changing) return Save(fork, scan, control.WalSegmentSizeBytes, cancellation);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return Unknown(control, ErrorText.Of(error));
        }
    }, cancellation);

    private async Task<ControlData?> ControlAsync(VerifiedStopped proof, CancellationToken cancellation)
    {
        proof.Require(settings.DataDir);
        try
        {
            return (await DataDirectory.InspectAsync(settings, cancellation) as DirectoryState.Valid)?.Control;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            LogProblem(settings.DataDir, ErrorText.Of(error));
            return null;
        }
    }

    private DiscardedWal Unknown(ControlData control, string problem)
    {
        string directory = Path.Combine(store.Root, $"unknown-{((Lsn)control.CheckpointLocation).Value:X16}");
        lock (DiscardedWalStore.Changing)
            return DiscardedWalStore.Read(directory)
                ?? Publish(directory, new(Now(), control.CheckpointTimeline, Lsn.Zero, Lsn.Zero, -1, 0, 0, "", "", $"no WAL was saved: {problem}"));
    }

    private DiscardedWal Save(TimelineFork fork, DiscardedWalScan scan, int segmentBytes, CancellationToken cancellation)
    {
        // A repeated attempt arrives at the same name, also after crash recovery has appended a checkpoint.
        string directory = Path.Combine(store.Root, $"{fork.Timeline.Value:X8}-{fork.SwitchLsn.Value:X16}-{scan.FirstChecksum ?? 0:X8}");
        DiscardedWal? earlier = DiscardedWalStore.Read(directory);
        bool hasNoNewCommits = earlier is not null && scan.LastCommitUnixMs <= earlier.LastCommitUnixMs;
        if (hasNoNewCommits && earlier!.Problem.Length == 0 && scan.Commits <= earlier.Commits) return earlier;
        List<WalRange> copied = [];
        string? notCopied = Copy(scan.Ranges, directory, segmentBytes, copied, cancellation);
        // An attempt that achieved less must not replace the summary of the earlier one.
        if (hasNoNewCommits && earlier!.Directory.Length > 0 && (notCopied ?? scan.Problem) is not null) return earlier;
        string program = settings.Binary("pg_waldump");
        string?[] problems =
        [
            scan.Problem is null ? null : $"{scan.Problem}; {scan.Commits} commit records were found in the WAL that was read",
            notCopied is null ? null : $"{(copied is [.., var last] ? $"the copy ends at {last.End}" : "no WAL was saved")}: {notCopied}",
            copied.Count == 0 || Libc.Access(program, Libc.XOk) == 0 ? null : $"{program} is missing; install it to read the copy",
        ];
        IEnumerable<string> commands =
            copied.Select(range => $"{Quote(program)} -p {Quote(directory)} -t {range.Timeline} -s {range.Start} -e {range.End} -r Transaction");
        DiscardedWal summary = new(earlier?.SavedUnixMs ?? Now(), fork.Timeline, fork.SwitchLsn, scan.Ranges.LastOrDefault()?.End ?? Lsn.Zero,
            scan.Problem is null ? scan.Commits : -1, scan.FirstCommitUnixMs, scan.LastCommitUnixMs, copied.Count == 0 ? "" : directory,
            string.Join("; ", commands), string.Join("; ", problems.OfType<string>()));
        bool isNoBetter = hasNoNewCommits && earlier!.Commits == summary.Commits && copied.Count == 0;
        return isNoBetter ? earlier! : Publish(directory, summary);
    }

    /// <summary>Copies whole segments, oldest first, and adds the parts that are on disk to <paramref name="copied"/>. Returns why it stopped early.</summary>
    private string? Copy(List<WalRange> ranges, string directory, int segmentBytes, List<WalRange> copied, CancellationToken cancellation)
    {
        if (ranges.Count == 0) return null;
        if (settings.DiscardedWalMaxSize == 0) return "postgresql.discarded_wal.max_size is 0";
        string wal = Path.Combine(settings.DataDir, "pg_wal"), temporary = Path.Combine(directory, "copying");
        long total = 0;
        try
        {
            Create(directory);
            foreach (string history in Directory.EnumerateFiles(wal, "*.history"))
                DurableFile.Copy(history, Path.Combine(directory, Path.GetFileName(history)));
            foreach (WalRange range in ranges)
                for (Lsn at = range.Start; at < range.End;)
                {
                    cancellation.ThrowIfCancellationRequested();
                    if ((total += segmentBytes) > settings.DiscardedWalMaxSize) return "the WAL is larger than postgresql.discarded_wal.max_size";
                    if (new DriveInfo(directory).AvailableFreeSpace - segmentBytes < ReserveBytes)
                        return $"the file system of {store.Root} would have less than {ReserveBytes >> 20} MB free";
                    string name = Divergence.SegmentName(range.Timeline, at, segmentBytes);
                    // The rename keeps the segment of an earlier attempt until its replacement is complete.
                    DurableFile.Copy(WalReader.Find(wal, name) ?? Path.Combine(wal, name), temporary);
                    File.Move(temporary, Path.Combine(directory, name), overwrite: true);
                    if (at != range.Start) copied.RemoveAt(copied.Count - 1);
                    at = new(Math.Min(range.End.Value, (at.Value / (ulong)segmentBytes + 1) * (ulong)segmentBytes));
                    copied.Add(range with { End = at });
                }
            return null;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            if (File.Exists(temporary)) File.Delete(temporary);
            return ErrorText.Of(error);
        }
    }

    private DiscardedWal Publish(string directory, DiscardedWal summary)
    {
        LogSaved(settings.DataDir, summary.Timeline, summary.ForkLsn,
            summary.Commits < 0 ? "an unknown number of" : summary.Commits.ToString(CultureInfo.InvariantCulture),
            summary.Command.Length == 0 ? "no copy was saved" : $"to list the commits, run {summary.Command}");
        if (summary.Problem.Length > 0) LogProblem(settings.DataDir, summary.Problem);
        try
        {
            Create(directory);
            DiscardedWalStore.Write(directory, summary);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            LogProblem(settings.DataDir, $"the summary cannot be stored: {ErrorText.Of(error)}");
        }
        store.Prune();
        return summary;
    }

    private void Create(string directory)
    {
        foreach (string one in new[] { settings.StateDirectory, store.Root, directory }) StateDirectory.Create(one);
        DurableFile.FsyncDirectory(store.Root);
        DurableFile.FsyncDirectory(settings.StateDirectory);
    }

    private static long Now() => DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();

    [LoggerMessage(Level = LogLevel.Warning, Message = "Discarding the diverged WAL of {DataDir} after {Fork} on "
        + "timeline {Timeline}. It contains {Commits} commit records that the current leader does not have; {Copy}")]
    private partial void LogSaved(string dataDir, TimelineId timeline, Lsn fork, string commits, string copy);
    [LoggerMessage(Level = LogLevel.Warning, Message = "Problem while saving the discarded WAL of {DataDir}: {Problem}")]
    private partial void LogProblem(string dataDir, string problem);
}
