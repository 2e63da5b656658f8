using Microsoft.Extensions.Logging;
using Patroni.Raft.Agent.Loop;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Archiving;
using Patroni.Raft.Postgres.Markers;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Instance;

/// <summary>Carries out the core's <see cref="ArchiveOrder"/> beside the HA loop, and archives one file at a time.</summary>
/// <param name="instance">The instance.</param>
/// <param name="isReplacing">Whether an action or an operator may be replacing the data directory.</param>
/// <param name="changed">Called when <see cref="Latest"/> has changed.</param>
/// <param name="ending">Cancelled when the agent exits. A running command continues.</param>
public sealed partial class BacklogManager(LocalInstance instance, Func<bool> isReplacing, Action changed, CancellationToken ending)
{
    private const long IntervalMs = 500, LongestPauseMs = 10_000, LongestRetryMs = 60_000, UrgentRetryMs = 5_000;
    private const int AttemptsUntilRefused = 2;
    private static readonly TimeSpan FetchLimit = TimeSpan.FromMinutes(1);
    private readonly ILogger log = instance.Logger<BacklogManager>();
    // Guards the files and the fields below. The HA loop never takes it, because a disk can hang.
    private readonly Lock gate = new();
    private readonly Dictionary<string, (int Count, long RetryMs)> failures = [];
    private readonly DeletedWalMonitor deletions = new();
    private string? current;
    private SegmentRange? lastArchived;
    private WalSet checkedForMarks;
    private string failure = "";
    private long progressMs, pausedUntilMs;
    private int failuresInARow;
    private bool awaitsRoom;
    private volatile ArchiveOrder? order, lastOrder;
    private volatile ArchiveObservation latest = ArchiveObservation.None;
    // Used by the HA loop alone.
    private (Task Task, ArchiveOrder? Order, long AtMs) round = (Task.CompletedTask, null, 0);

    /// <summary>The backlog as of the last round.</summary>
    public ArchiveObservation Latest => latest;

    /// <summary>Takes the order of a turn.</summary>
    public void Keep(ArchiveOrder? wanted, long nowMs)
    {
        (order, lastOrder) = (wanted, wanted ?? lastOrder);
        if (wanted is null || !round.Task.IsCompleted) return;
        bool hasWork = wanted.Writing is not null || !wanted.Verify.IsEmpty || latest is not { Due: 0, Held.IsEmpty: true, Failure: "" }
            || latest.IsCollected != wanted.Collects;
        if (wanted != round.Order || (hasWork && nowMs - round.AtMs >= IntervalMs))
            round = (instance.Jobs.Run("the check of the WAL backlog", RoundAsync), wanted, nowMs);
    }

    /// <summary>Takes the files that a start would lose, or that could block the new archiver.</summary>
    /// <param name="asPrimary">Whether PostgreSQL starts as a primary, and so archives its waiting files itself.</param>
    /// <param name="hasCrashed">Whether the archiver may have been interrupted.</param>
    public async Task BeforeStartAsync(bool asPrimary, bool hasCrashed)
    {
        if (lastOrder is not { } known) return;
        bool takesAll = !asPrimary && await HasLeftoversAsync(known);
        lock (gate)
        {
            // The new archiver deletes the marks of missing files at once.
            if (asPrimary) deletions.Look(known with { Writing = null, MayBeWriting = false }, BacklogOf(known), Reload);
            if (takesAll) Collect(known);
            else if (Waiting(known) is [var first, ..] waiting)
            {
                // A command that refuses to overwrite would fail forever on a file that is partly or fully archived.
                HashSet<string> begun = [.. instance.ArchiveCalls.Find(), .. instance.ArchiveCalls.Successes().Select(static success => success.Name)];
                BacklogOf(known).Take([.. waiting.Where(name => begun.Contains(name) || (hasCrashed && name == first))], Reload);
            }
            BacklogOf(known).Protect(Reload, known.AvoidsRecycling);
        }
        _ = instance.Jobs.Run("the check of the WAL backlog", RoundAsync);
    }

    /// <summary>Moves all unarchived WAL out of the data directory. Without room, it waits until enough files are archived.</summary>
    /// <param name="report">Gets the reason for the wait. Null leaves the files in the data directory instead of waiting.</param>
    /// <param name="cancellation">Ends the wait.</param>
    public async Task EvacuateAsync(Action<string>? report, CancellationToken cancellation)
    {
        if (lastOrder is not { } known) return;
        try
        {
            while (true)
            {
                lock (gate)
                {
                    // Without an order the directory is incomplete, and its marks may be the source's.
                    if (order is not null) Collect(known);
                    awaitsRoom = !BacklogOf(known).Evacuate(instance.ArchiveCalls.Find());
                    if (!awaitsRoom || report is null) return;
                }
                report($"waiting until the WAL backlog is archived, because it does not fit into {BacklogOf(known).Home}; fix archive_command or free up space");
                await RoundAsync();
                await Task.Delay(TimeSpan.FromMilliseconds(IntervalMs), cancellation);
            }
        }
        finally
        {
            lock (gate) (awaitsRoom, latest) = (false, latest with { BlocksAction = false });
            report?.Invoke("");
        }
    }

    /// <summary>Lets running calls finish before their files are deleted. The backlog has its own copies.</summary>
    public async Task AwaitCallsAsync(long? limitMs, Action<string> report, CancellationToken cancellation)
    {
        if (!Directory.Exists(Path.Combine(instance.Settings.DataDir, "pg_wal"))) return;
        try
        {
            for (long? endMs = BootClock.NowMs + limitMs; !(BootClock.NowMs >= endMs);)
            {
                string? name;
                lock (gate)
                {
                    if ((name = current ?? instance.ArchiveCalls.Find().FirstOrDefault()) is null) return;
                    latest = latest with { AwaitsCall = limitMs is null };
                }
                report($"waiting for archive_command to finish {name}; if the command hangs, repair the archive or kill the command");
                await Task.Delay(TimeSpan.FromMilliseconds(IntervalMs), cancellation);
            }
        }
        finally
        {
            lock (gate) latest = latest with { AwaitsCall = false };
            report("");
        }
    }

    /// <summary>Runs other work on <c>pg_wal</c>, unless the data directory may be replaced. A start, rewind or re-clone waits for it.</summary>
    internal bool TryChangeWal(Action work)
    {
        lock (gate)
        {
            if (lastOrder is null || !MayTouch) return false;
            work();
            return true;
        }
    }

    private WalBacklog BacklogOf(ArchiveOrder of) => new(instance.Settings, of.SystemIdentifier, of.SegmentBytes);

    private void Reload() => instance.Controller.Reload();

    private string[] Waiting(ArchiveOrder of) =>
        [.. new ArchiveStatus(instance.Settings.DataDir).Waiting().Where(name => string.CompareOrdinal(name, $"{of.OwnTimeline.Next.Value:X8}") < 0)];

    /// <summary>With <c>archive_mode = always</c>, a standby archives its waiting files itself.</summary>
    private async Task<bool> HasLeftoversAsync(ArchiveOrder of) => Waiting(of).Length == 0
        ? !SignalFiles.HasStandby(instance.Settings.DataDir)
        : await ArchiveSettings.ModeAsync(instance.Settings, ending) != "always";

    private void Collect(ArchiveOrder of)
    {
        WalBacklog backlog = BacklogOf(of);
        WalSet passed = backlog.Passed(of.OwnTimeline, null);
        deletions.Look(of with { Writing = null, MayBeWriting = false }, backlog, Reload);
        if (of.IsTracked && !SignalFiles.HasStandby(instance.Settings.DataDir)) backlog.NoteArchiver(passed);
        backlog.Take(Waiting(of), Reload);
    }

    private async Task RoundAsync()
    {
        ArchiveObservation before = latest;
        try
        {
            bool collects = order is { Collects: true } asked && !before.IsCollected && await HasLeftoversAsync(asked);
            lock (gate)
                if (order is { } now && MayTouch) Survey(now, collects && now.Collects);
        }
        catch (Exception error) when (PassingFailure.Is(error))
        {
            lock (gate) latest = latest with { Failure = ErrorText.Of(error) };
            if (latest.Failure != before.Failure) LogFailed(log, latest.Failure);
        }
        if (latest != before) changed();
    }

    private bool MayTouch => !ending.IsCancellationRequested && (awaitsRoom || !isReplacing());

    private void Survey(ArchiveOrder now, bool collects)
    {
        WalBacklog backlog = BacklogOf(now);
        WalSet passed = now.Writing is { } writing ? backlog.Passed(writing.Timeline, writing.First) : default;
        deletions.Look(now, backlog, Reload);
        backlog.Skip(now.Discard);
        if (collects) Collect(now);
        backlog.TakeUnmarked(now.Unconfirmed - checkedForMarks, Reload);
        checkedForMarks = now.Unconfirmed;
        backlog.Add((now.Keep - backlog.Archived() - backlog.SetOf(backlog.Names())).Files().Select(file => file.Name(now.SegmentBytes)), Reload);
        // In this order, a call that ends meanwhile is seen either as running or by its result.
        HashSet<string> running = backlog.Names().Count == 0 ? [] : instance.ArchiveCalls.Find();
        foreach ((string result, string name) in ArchiveCall.Successes(backlog).Concat(instance.ArchiveCalls.Successes()))
        {
            if (backlog.PathOf(name) is null && Waiting(now).Contains(name)) continue;
            backlog.Complete(name);
            File.Delete(result);
            progressMs = BootClock.NowMs;
        }
        bool IsIn(WalSet files, string name) => SegmentRange.Parse(name, now.SegmentBytes) is { } file && files.Contains(file);
        foreach (string name in backlog.Names().Where(name => IsIn(now.Drop, name) && !running.Contains(name))) backlog.Delete(name);
        backlog.Protect(Reload, now.AvoidsRecycling);
        IReadOnlyList<string> names = backlog.Names();
        string[] due = [.. names.Where(name => !IsIn(now.Leave, name))];
        WalSet held = backlog.SetOf(names);
        // A file of the backlog has the mark of an archived file, also after it was deleted or found unusable.
        backlog.NoteDeleted((latest.Held & now.Unconfirmed) - held - backlog.Archived());
        WalSet archived = backlog.Archived(passed), missing = now.Keep + backlog.Deleted() - held - archived;
        running.IntersectWith(names);
        long nowMs = BootClock.NowMs;
        if (due.Length == 0) failure = "";
        else if (latest.Due == 0) progressMs = nowMs;
        if (current is null && running.Count == 0)
        {
            if (names.Count == 0) LibraryServer.Delete(backlog, instance.Settings.DataDir);
            // A file that the primary lacks can still be found in the archive.
            IEnumerable<string> sought = now.Writing is null ? [] : (missing & now.Verify).Ranges.Select(files => files.Name(now.SegmentBytes));
            current = nowMs < pausedUntilMs || (now.Defers && !awaitsRoom) ? null
                : due.Concat(sought).Where(name => failures.GetValueOrDefault(name).RetryMs <= nowMs).MinBy(name => failures.GetValueOrDefault(name).Count);
            if (current is { } next) _ = instance.Jobs.Run("the archiving of the WAL backlog", () => WorkAsync(now, next));
        }
        latest = new()
        {
            SystemIdentifier = now.SystemIdentifier,
            IsCollected = now.Collects,
            Held = held,
            Due = due.Length,
            DueSinceMs = due.Length == 0 ? null : latest.DueSinceMs ?? nowMs,
            Archived = archived,
            Missing = missing,
            Refused = backlog.SetOf(names.Where(name => failures.GetValueOrDefault(name).Count >= AttemptsUntilRefused)),
            Running = backlog.SetOf(running.Append(current ?? "")),
            ProgressMs = progressMs,
            Failure = failure,
            BlocksAction = awaitsRoom,
        };
    }

    private async Task WorkAsync(ArchiveOrder now, string name)
    {
        ActionOutcome outcome = await ActionOutcome.OfAsync(async () => new(await ArchiveAsync(now, name)));
        lock (gate)
        {
            long nowMs = BootClock.NowMs;
            int count = failures.GetValueOrDefault(name).Count;
            // After an outage of the archive, the earlier failures say nothing about single files.
            if (outcome.Failure is null && (count > 0 || now.IsUrgent)) failures.Clear();
            (current, failure, failuresInARow) = (null, outcome.Failure ?? "", outcome.Failure is null ? 0 : failuresInARow + 1);
            pausedUntilMs = nowMs + Math.Min(now.IsUrgent ? UrgentRetryMs : LongestPauseMs, failuresInARow * IntervalMs);
            failures.Remove(name);
            if (outcome.Failure is null) progressMs = nowMs;
            else failures[name] = (count + 1, nowMs + Math.Min(now.IsUrgent ? UrgentRetryMs : LongestRetryMs, 2_000L << Math.Min(count, 5)));
            if (outcome.Failure is { } reason && count == 0) LogFailed(log, reason);
        }
        await RoundAsync();
    }

    /// <summary>Returns why the file is not in the archive, or null.</summary>
    private async Task<string?> ArchiveAsync(ArchiveOrder now, string name)
    {
        WalBacklog backlog = BacklogOf(now);
        bool isOff = await ArchiveSettings.ModeAsync(instance.Settings, ending) == "off";
        SegmentRange? file = SegmentRange.Parse(name, now.SegmentBytes);
        ArchiveCall? call = null;
        try
        {
            string? source;
            lock (gate)
            {
                if (!MayTouch) return null;
                (call, source) = (new(instance.Settings, name, "call"), backlog.PathOf(name));
                if (source is not null && ((isOff && !now.IsTracked) || !call.Stage(backlog, source)))
                {
                    backlog.Delete(name);
                    return isOff ? null : $"{source} is not the WAL segment of that name";
                }
            }
            // An archiver works in order, so the successor of a file that was missing is missing too.
            bool looksFirst = source is null
                || (file is not null && now.Verify.Contains(file) && lastArchived != SegmentRange.Of(file.Timeline, file.First - 1));
            if (looksFirst && await IsArchivedAsync()) return null;
            if (source is null) return $"{name} is not in pg_wal, and was not found in the archive";
            if (await call.ArchiveAsync(backlog, now.SegmentBytes) is { } error)
                return !looksFirst && await IsArchivedAsync() ? null : $"{error}. The file is kept as {source}";
            lastArchived = file;
            LogArchived(log, name);
            return null;
        }
        finally
        {
            // A rewind or a re-clone deletes the directory itself.
            lock (gate)
                if (MayTouch) call?.Dispose();
        }

        async Task<bool> IsArchivedAsync()
        {
            if (!call.HasRoomFor(now.SegmentBytes)) return false;
            if (await call.FetchAsync(FetchLimit, ending) != true || !call.Matches(backlog, now.SegmentBytes)) return false;
            lock (gate) backlog.Complete(name);
            return true;
        }
    }

    [LoggerMessage(Level = LogLevel.Information, Message = "Archived {Name} from the WAL backlog")]
    private static partial void LogArchived(ILogger logger, string name);

    [LoggerMessage(Level = LogLevel.Warning, Message = "Cannot archive the WAL backlog, retrying: {Reason}")]
    private static partial void LogFailed(ILogger logger, string reason);
}
