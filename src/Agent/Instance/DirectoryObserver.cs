using System.Collections.Immutable;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Markers;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Instance;

/// <summary>
/// Knows what the data directory holds. It is read anew when an action began or a postmaster ended since, and what a running server says of it is newer. For
/// the thread of the looks, but for what says otherwise.
/// </summary>
internal sealed partial class DirectoryObserver(LocalInstance instance, NodeName self, OwnerKeeper owner)
{
    private const long UnusableIntervalMs = 1000;
    private volatile ManagedMark wantedMark;
    private string markedGroup = "";
    private bool isForgotten;
    private bool isNotOurs;
    private bool areVolumesRecorded, areSocketLocksChecked;
    private (long ActionNumber, long Exits) inspectedAt = (-1, -1);
    private long inspectedAtMs;
    private long exits;
    private DateTime attachedAt;
    private int inspectedFiles;
    private (Postmaster Postmaster, PresentData Data, ControlData? Control)? inUse;
    private (TimelineId Timeline, ImmutableArray<TimelineFork> Forks, ImmutableArray<SwitchNote> Notes) history = (default, [], []);
    private (Postmaster? Running, long InspectedAtMs, Incarnation Data) recorded;

    private StandbyMarkFile StandbyMark => new(instance.Settings.DataDir, self);

    /// <summary>Whether an action of the agent may be changing the directory.</summary>
    internal Func<bool> IsActionRunning { get; set; } = static () => false;

    /// <summary>What it holds; null before the first look.</summary>
    internal DataView? Data { get; private set; }

    /// <summary>Its control data as they were read last; null when there are none.</summary>
    internal ControlData? Control { get; private set; }

    /// <summary>Whether it says that this node's agent has managed it.</summary>
    internal bool IsManaged { get; private set; }

    /// <summary>What it is to say of that. For any thread.</summary>
    internal ManagedMark WantedMark
    {
        get => wantedMark;
        set => wantedMark = value;
    }

    /// <summary>When and why the timelines of the last history that was read were left.</summary>
    internal ImmutableArray<SwitchNote> Notes => history.Notes;

    /// <summary>Has the next look inspect it. For any thread.</summary>
    internal void ForgetData() => Volatile.Write(ref isForgotten, true);

    /// <summary>A postmaster ended. For any thread.</summary>
    internal void ServerExited() => Interlocked.Increment(ref exits);

    /// <summary>A look begins.</summary>
    internal void BeginLook()
    {
        // Data without an incarnation gets one as soon as the agent may write again.
        if (Interlocked.Exchange(ref isForgotten, false) || (Data is PresentData { Incarnation.Value: 0 } && !instance.IsLeftToOperator())) Forget();
    }

    /// <summary>Looks while nothing runs in it.</summary>
    internal async Task LookAsync(long actionNumber, CancellationToken cancellation)
    {
        // Before the first file of the directory is read or written: another host may have it, also when its volume was mounted a moment ago.
        DirectoryOwnership ownership = Data is PresentData && owner.Current is { IsOwn: true } known ? known : owner.Look();
        if ((ownership.Problem ?? instance.Volumes?.WhyMissing(instance.Settings)) is { } notOurs)
        {
            isNotOurs = true;
            Data = new UnusableData(notOurs) { IsPending = ownership.IsPending, IsUnmounted = ownership.IsOwn };
        }
        else
        {
            await InspectOwnAsync(actionNumber, cancellation);
            areVolumesRecorded = false;
            if (Data is PresentData or UnfinishedData && !IsActionRunning() && !instance.IsLeftToOperator()) await RemoveStaleLocksAsync(cancellation);
        }
    }

    private async Task RemoveStaleLocksAsync(CancellationToken cancellation)
    {
        if (StaleLockFiles.RemovePidFile(instance.Controller) is { } pidFile) LogStaleLock(instance.Logger<InstanceObserver>(), pidFile);
        // Only once, because it starts a program, and a power loss ends the agent too.
        if (areSocketLocksChecked) return;
        foreach (string file in await StaleLockFiles.RemoveSocketLocksAsync(instance.Settings, instance.Controller, cancellation))
            LogStaleLock(instance.Logger<InstanceObserver>(), file);
        areSocketLocksChecked = true;
    }

    [LoggerMessage(Level = LogLevel.Information, Message = "Removed the stale lock file {Path}")]
    private static partial void LogStaleLock(ILogger logger, string path);

    /// <summary>
    /// What a running postmaster works in is looked at whoever else has the directory: it may have to be fenced. While it runs no other data can take their
    /// place, so a look that fails, for want of a descriptor or because PostgreSQL's programs are just being upgraded, changes nothing, and is repeated.
    /// </summary>
    internal async Task LookBelowAsync(Postmaster postmaster, long actionNumber, CancellationToken cancellation)
    {
        if (Data is null or UnusableData || isNotOurs)
        {
            await InspectOwnAsync(actionNumber, cancellation);
            if (Data is UnusableData && inUse is { } last && last.Postmaster == postmaster)
            {
                (_, Data, Control) = last;
                ForgetData();
            }
        }
        if (Data is PresentData data) inUse = (postmaster, data, Control);
        // The server changes the files, so the first look after its end must read them again.
        inspectedAt = (-1, -1);
    }

    /// <summary>A server runs in it that does not say more.</summary>
    internal void Runs(bool isStandby)
    {
        if (Data is PresentData data) Data = data with { IsStandby = isStandby, ShutDownCleanly = false, IsUnused = false };
    }

    /// <summary>A server runs in it and says what it is.</summary>
    internal void Learn(InstanceStatus status)
    {
        if (Data is PresentData data)
        {
            // Where nothing is streamed any more it is decided what may be followed next, by all that arrived until then.
            bool detached = status is { InRecovery: true, Receiver: not { IsStreaming: true } };
            TimelineId newest = detached ? DataDirectory.NewestWal(instance.Settings.DataDir) : data.NewestWal;
            Data = data with
            {
                WalEnd = WalEndOf(data, status, detached, newest),
                IsStandby = status.InRecovery,
                ShutDownCleanly = false,
                IsUnused = false,
                NeverConsistent = false,
                OutsideChange = ChangeOf(data, status),
                SystemIdentifier = status.SystemIdentifier,
                NewestWal = newest,
            };
            // This position is reported. Falling back to an older one after a failed look would count as a revert.
            if (inUse is { } used) inUse = used with { Data = (PresentData)Data };
        }
        // Tablespaces come and go while PostgreSQL runs.
        DateTime changed = Directory.GetLastWriteTimeUtc(Path.Combine(instance.Settings.DataDir, "pg_tblspc"));
        if (changed != attachedAt || !areVolumesRecorded) areVolumesRecorded = instance.Volumes?.Record(instance.Settings.DataDir) ?? true;
        if (changed == attachedAt) return;
        attachedAt = changed;
        AttachedDirectories.Learn(instance.Settings, status.SystemIdentifier, status.MajorVersion);
    }

    /// <summary>A standby runs in it that cannot be queried, and its last complete record ends there.</summary>
    internal void Learn(LocalWalEnd end)
    {
        if (Data is not PresentData data) return;
        WalPosition? found = Wal?.EndAfter(end.Lsn) is { } written ? new(end.Timeline, written) : null;
        Data = data with { WalEnd = data.WalEnd is { } known && found?.IsBefore(known) == true ? known : found };
    }

    /// <summary>The WAL files of the directory; null when its control data are not known.</summary>
    internal WalFiles? Wal => Control is { } control ? new(instance.Settings.DataDir, control) : null;

    /// <summary>A standby forgets how far it has received when it restarts, so what is known already and the files count too.</summary>
    private WalPosition? WalEndOf(PresentData data, InstanceStatus status, bool isDetached, TimelineId newest)
    {
        if (!status.InRecovery) return new(status.Timeline, status.FlushLsn);
        Lsn reached = Lsn.Reached(status.ReceiveLsn, status.ReplayLsn);
        Lsn? stored = isDetached ? Wal?.EndAfter(reached) : data.WalEnd?.Lsn;
        if (stored is null) return null;
        WalPosition now = new(newest > status.Timeline ? newest : status.Timeline, Lsn.Max(reached, stored.Value));
        return data.WalEnd is { } known && now.IsBefore(known) ? known : now;
    }

    /// <summary>Marks it as managed, or takes the mark away, as is wanted.</summary>
    internal void KeepMark()
    {
        string group = instance.Group;
        bool isOfAnother = group.Length > 0 && group != markedGroup;
        if (Data is not PresentData || !(wantedMark == ManagedMark.Write ? !IsManaged || isOfAnother : wantedMark == ManagedMark.Remove && IsManaged)) return;
        if (instance.IsLeftToOperator()) return;
        string directory = instance.Settings.DataDir;
        try
        {
            if (wantedMark == ManagedMark.Write) DataIncarnation.Mark(directory, self, group);
            else DataIncarnation.Unmark(directory, self);
            LookAtMark(directory);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // A disk that is full or fails, which its probe says: the mark is written at a later look, and nothing that needs it is done before.
        }
    }

    /// <summary>
    /// Updates what the next agent must know about the directory. This follows the look, so that no decision waits for
    /// the disk.
    /// </summary>
    internal void KeepRecords(ServerView server)
    {
        if (Data is not PresentData data) return;
        Postmaster? running = instance.Controller.Current;
        if (recorded != (running, inspectedAtMs, data.Incarnation))
            instance.Managed?.Record(instance.Settings.DataDir, running);
        recorded = (running, inspectedAtMs, data.Incarnation);
        try
        {
            if (instance.MarkReplacedDirectory() || IsActionRunning() || instance.OwnsTimeline() is not { } owns) return;
            if (owns)
            {
                if (instance.IsLeftToOperator() || !StandbyMark.RemoveFromPrimary((server as PrimaryServer)?.Timeline)) return;
                if (data.OutsideChange is OutsideChange.RanAsPrimary or OutsideChange.ReplacedRunningServer)
                    Data = data with { OutsideChange = OutsideChange.None };
            }
            else if (data.OutsideChange == OutsideChange.RanAsPrimary) StandbyMark.NoteWrites();
            else if (IsManaged && server is StandbyServer standby) StandbyMark.NoteStandby(standby.Timeline);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // The probe reports the disk. The next look tries again, and a start records the evidence itself.
        }
    }

    /// <summary>Somebody may have started a standby's data as a primary since the files were read.</summary>
    private OutsideChange ChangeOf(PresentData data, InstanceStatus status) =>
        data.OutsideChange is not (OutsideChange.None or OutsideChange.WalReset) ? data.OutsideChange
        : !status.InRecovery && instance.OwnsTimeline() != true ? StandbyMark.ChangeOf(status.Timeline)
        : OutsideChange.None;

    /// <summary>The history of a timeline, oldest first; empty while it cannot be read.</summary>
    internal ImmutableArray<TimelineFork> History(TimelineId timeline)
    {
        if (timeline == history.Timeline) return history.Forks;
        if (timeline.Value <= 1) return [];
        string wal = Path.Combine(instance.Settings.DataDir, "pg_wal");
        try
        {
            if (HistoryFile.Parse(timeline, File.ReadAllText(Path.Combine(wal, HistoryFile.NameOf(timeline)))) is not { } parsed) return [];
            history = (timeline, parsed.History.NewestForks(), SwitchNotes.Read(wal, parsed));
            return history.Forks;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // Not there yet: asked again at the next look, and without it nothing is reported or stood for.
            return [];
        }
    }

    private void Forget()
    {
        Data = null;
        history = (default, [], []);
    }

    private Task InspectOwnAsync(long actionNumber, CancellationToken cancellation)
    {
        if (isNotOurs) Forget();
        isNotOurs = false;
        return InspectAsync(actionNumber, cancellation);
    }

    private async Task InspectAsync(long actionNumber, CancellationToken cancellation)
    {
        // Operators repair, restore and mount directories while nothing runs in them, and nothing tells the agent.
        int files = StampOfFiles();
        bool again = Data is UnusableData ? BootClock.NowMs - inspectedAtMs >= UnusableIntervalMs : files != inspectedFiles && !IsActionRunning();
        if (Data is not null && inspectedAt == (actionNumber, exits) && !again) return;
        (inspectedAtMs, inspectedFiles) = (BootClock.NowMs, files);
        (long, long) at = (actionNumber, exits);
        try
        {
            Data = await ReadDataAsync(cancellation);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // Moved away or taken away in the middle of the look, or a disk that fails: it is looked at again soon.
            Data = new UnusableData($"the data directory cannot be read: {ErrorText.Of(error)}");
        }
        inspectedAt = at;
    }

    /// <summary>Changes when the control file or a WAL segment changes. A copy can write them in any order, and can set their times back.</summary>
    private int StampOfFiles()
    {
        int control = File.GetLastWriteTimeUtc(Path.Combine(instance.Settings.DataDir, "global", "pg_control")).GetHashCode();
        try
        {
            return new DirectoryInfo(Path.Combine(instance.Settings.DataDir, "pg_wal")).EnumerateFiles().Where(static file => file.Name.Length == 24)
                .Aggregate(control, static (stamp, file) => stamp ^ HashCode.Combine(file.Name, file.LastWriteTimeUtc, file.Length));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return control;
        }
    }

    private async Task<DataView> ReadDataAsync(CancellationToken cancellation)
    {
        DirectoryState state = await DataDirectory.InspectAsync(instance.Settings, cancellation);
        history = (default, [], []);
        Control = (state as DirectoryState.Valid)?.Control;
        LookAtMark(instance.Settings.DataDir);
        return state switch
        {
            DirectoryState.Missing or DirectoryState.Empty => new NoData(),
            DirectoryState.NotWritable bad => new UnusableData(bad.Reason),
            DirectoryState.NotADataDirectory bad => new UnusableData(bad.Reason),
            DirectoryState.WrongVersion bad => new UnusableData(bad.Reason),
            DirectoryState.Unreadable bad => new UnusableData(bad.Reason),
            DirectoryState.HalfDone half => new UnfinishedData(half.Work.Kind switch
            {
                DirectoryWorkKind.Initialize => UnfinishedWork.Initialization,
                DirectoryWorkKind.Rewind => UnfinishedWork.Rewind,
                _ => UnfinishedWork.Clone,
            })
            { MustBeCloned = half.MustBeCloned },
            DirectoryState.Valid valid => Present(valid.Control),
            _ => throw new InvalidOperationException($"{state} is not known."),
        };
    }

    private void LookAtMark(string directory) =>
        (IsManaged, markedGroup) = (DataIncarnation.IsManaged(directory, self), DataIncarnation.GroupOf(directory, self));

    private PresentData Present(ControlData control)
    {
        string directory = instance.Settings.DataDir;
        TimelineId timeline = control.Timeline;
        // An operator may have emptied the directory while pg_controldata ran. Restore tools refuse a directory that has a file.
        if (!File.Exists(Path.Combine(directory, "global", "pg_control"))) throw new IOException("its files were removed during the inspection");
        Incarnation incarnation = instance.IsLeftToOperator() ? DataIncarnation.Read(directory, self) : DataIncarnation.ReadOrDraw(directory, self);
        TimelineId newest = DataDirectory.NewestWal(directory);
        Lsn position = Lsn.Max(control.CheckpointLocation, control.MinRecoveryEnd);
        WalFiles wal = new(directory, control);
        Lsn? walEnd = control.State == ClusterRunState.ShutDown ? wal.EndOfShutdownCheckpoint() : wal.EndAfter(position);
        return new(incarnation, control.SystemIdentifier, timeline,
            SignalFiles.HasStandby(directory) || control.WasInRecovery, control.IsCleanShutdown, position)
        {
            WalEnd = walEnd is { } end ? new(newest > timeline ? newest : timeline, end) : null,
            History = History(timeline),
            IsUnused = UnusedData.IsUnused(directory, control, self, incarnation),
            NewestWal = newest,
            NeverConsistent = DataDirectory.WasNeverStarted(directory),
            IsBackup = DataDirectory.IsRestoredBackup(directory),
            OutsideChange = StandbyMark.ChangeOf(control),
        };
    }
}
