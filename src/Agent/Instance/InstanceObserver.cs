using System.Collections.Immutable;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Agent.Loop;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Archiving;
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
/// Looks at the instance on a loop of its own, so that a hung PostgreSQL or a slow disk delays observations and nothing else.
/// </summary>
public sealed partial class InstanceObserver(LocalInstance instance, NodeName self, OwnerKeeper owner)
{
    private static readonly TimeSpan UnseenPause = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan ActionEndPatience = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan StatusLimit = TimeSpan.FromSeconds(2);
    private const long BlindMs = 5_000, PidFileMs = 1_000;
    private const long RefusedIntervalMs = 1000;
    private readonly SemaphoreSlim wake = new(0, 1);
    private readonly DirectoryObserver directory = new(instance, self, owner);
    private readonly DirectoryMarks marks = new(self);
    private readonly ArchiveMonitor archive = new();
    private readonly RestoreCommandMonitor restoreCommand = new();
    private readonly ReplayTimelineTracker replayTimeline = new();
    private readonly ServerIdentity identity = new();
    private long startingSinceMs;
    private long unresponsiveSinceMs;
    private Postmaster? startingPostmaster;
    private (Postmaster Postmaster, InstanceStatus Status)? answered;
    private (Postmaster Postmaster, StatusReader Reader, ServerRefusing View, long AtMs)? refused;
    private TimelineBeginning? beginning;
    private Task? watchedExit;
    private Archiver? archiver;
    private bool wasStopped;
    private Postmaster? seenReady;

    /// <summary>The WAL that rewinds and re-clones have saved.</summary>
    public DiscardedWalKeeper Discarded { get; } = new(instance);

    /// <summary>Reads the WAL that has not been replayed.</summary>
    internal WalFileMonitor WalFiles { get; } = new(instance);

    /// <summary>Looks again at once.</summary>
    public void Trigger()
    {
        try
        {
            wake.Release();
        }
        catch (SemaphoreFullException)
        {
            // A look is already due.
        }
    }

    /// <summary>Has the data directory marked as managed, or the mark taken away, at the next look: a disk that hangs delays looks and nothing else.</summary>
    public void Want(ManagedMark mark)
    {
        if (directory.WantedMark == mark) return;
        directory.WantedMark = mark;
        if (mark != ManagedMark.Keep) Trigger();
    }

    /// <summary>
    /// Has the next look inspect the directory. One that is under way keeps what it began with: without its data a node would report that it has none, and
    /// lose its vote.
    /// </summary>
    public void ForgetData() => directory.ForgetData();

    /// <summary>Runs until cancelled.</summary>
    /// <param name="actionNumber">Actions begun so far.</param>
    /// <param name="interval">Pause to the next look when nothing triggers one.</param>
    /// <param name="publish">Gets each look.</param>
    /// <param name="cancellation">Ends the loop.</param>
    public async Task RunAsync(Func<long> actionNumber, Func<TimeSpan> interval, Action<Observation> publish, CancellationToken cancellation)
    {
        int failures = 0;
        long failingSinceMs = 0;
        var recovery = new RecoveryObserver(instance, directory);
        var passFile = new PassFileManager(instance);
        while (!cancellation.IsCancellationRequested)
        {
            TimeSpan pause = interval();
            long number = actionNumber();
            try
            {
                Observation seen = await recovery.CompleteAsync(await LookAsync(number, cancellation), cancellation);
                seen = WalFiles.Complete(seen, cancellation);
                if (WalFiles.IsUnfinished) pause = TimeSpan.Zero;
                if (seen.Data is not PresentData)
                    seen = seen with { ProgramVersion = (await ServerBinaries.MajorVersionAsync(instance.Settings, cancellation)).Version ?? 0 };
                directory.KeepMark();
                publish(Marked(seen));
                directory.KeepRecords(seen.Server);
                passFile.Look(seen.Server, IsActionRunning(), cancellation);
                failures = 0;
            }
            catch (Exception error) when (PassingFailure.Is(error))
            {
                long now = BootClock.NowMs;
                if (failures++ == 0)
                {
                    failingSinceMs = now;
                    LogFailedLook(instance.Logger<InstanceObserver>(), ErrorText.Of(error));
                }
                // What was seen last counts for a moment; after that nothing is known of a PostgreSQL that ran.
                if (now - failingSinceMs >= BlindMs && directory.Data is { } data && instance.Controller.Current is not null)
                    publish(Marked(new(number, now, data, new ServerUnresponsive(failingSinceMs), null, directory.Control, null)));
                pause = PassingFailure.Pause(failures);
            }
            await ((Task)wake.WaitAsync(pause, cancellation)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>With what the directory says of itself. Read here, because a disk that hangs must not hold up the HA loop.</summary>
    private Observation Marked(Observation seen)
    {
        bool areKnown = marks.Read(instance.Settings.DataDir, seen.Data, seen.ActionNumber);
        return seen with
        {
            IsManaged = directory.IsManaged,
            AreMarksKnown = areKnown,
            HasRestoreCommand = seen.Data is PresentData && restoreCommand.Look(instance.Settings, seen.ActionNumber),
            Discarded = Discarded.Look(seen.ActionNumber),
            Promotion = marks.Promotion,
            FollowMark = marks.FollowMark,
            AreNamesManaged = seen.Status is null ? null : instance.AreNamesManaged,
        };
    }

    [LoggerMessage(Level = LogLevel.Error, Message = "Cannot check the state of PostgreSQL, retrying: {Reason}")]
    private static partial void LogFailedLook(ILogger logger, string reason);

    /// <summary>Says whether an action runs. The data directory is not inspected again until the action has ended.</summary>
    public Func<bool> IsActionRunning
    {
        get => directory.IsActionRunning;
        set => directory.IsActionRunning = value;
    }

    /// <summary>Says whether pg_upgrade runs. Its private servers must not be adopted, and the data directory is disabled for a moment.</summary>
    public Func<bool> IsConverting { get; set; } = static () => false;

    /// <summary>One look.</summary>
    public async Task<Observation> LookAsync(long actionNumber, CancellationToken cancellation)
    {
        long began = BootClock.NowMs;
        if (IsConverting() && directory.Data is { } converted) return new(actionNumber, began, converted, new ServerStopped(), null, directory.Control, null);
        instance.Controller.TrimLog();
        Postmaster? known = instance.Controller.Current, postmaster = known ?? instance.Controller.Adopt();
        // An operator who starts PostgreSQL by hand may have replaced its files first.
        if (known is null && postmaster is not null) directory.ForgetData();
        directory.BeginLook();
        if (postmaster is null)
        {
            InstanceProcesses left = new([], null);
            VerifiedStopped? proof = instance.Controller.RecentlyStopped ?? instance.Controller.VerifyStopped(out left);
            // What cannot be seen now is neither stopped nor left over: who decided by such a look would kill what is healthy.
            while (left is { All.IsEmpty: true, ForeignPostmaster: null, Unknown: not null })
            {
                await Task.Delay(UnseenPause, cancellation);
                proof = instance.Controller.VerifyStopped(out left);
            }
            bool isNew = wasStopped && !left.All.IsEmpty && !IsActionRunning();
            wasStopped = proof is not null;
            if (isNew && await AwaitPostmasterAsync(cancellation))
            {
                directory.ForgetData();
                return await LookAsync(actionNumber, cancellation);
            }
            startingSinceMs = unresponsiveSinceMs = 0;
            await directory.LookAsync(actionNumber, cancellation);
            return new(actionNumber, began, directory.Data!, WithoutPostmaster(proof, left), null, directory.Control, null);
        }

        wasStopped = false;
        WatchExit(postmaster);
        // Every attempt leaves a line in PostgreSQL's log.
        if (refused is { } last && last.Postmaster == postmaster && ReferenceEquals(last.Reader, instance.Reader) && began - last.AtMs < RefusedIntervalMs)
        {
            await directory.LookBelowAsync(postmaster, actionNumber, cancellation);
            return Refused(actionNumber, began, last.View);
        }
        StatusResult result = IsBeingStopped(postmaster)
            ? new StatusResult.NotAccepting(ServerPhase.ShuttingDown, "the database system is shutting down")
            : await ReadOwnStatusAsync(postmaster);
        await directory.LookBelowAsync(postmaster, actionNumber, cancellation);
        if (result is StatusResult.Answered answer)
        {
            answered = (postmaster, answer.Status);
            return await RunningAsync(actionNumber, began, answer.Status, cancellation) with { StatusSource = postmaster };
        }
        return await WhyRefusedAsync(postmaster, result, cancellation) is { } refusing
            ? Refused(actionNumber, began, refusing)
            : NotAnswering(actionNumber, began, postmaster, result);
    }

    /// <summary>The answer of another server would be taken for the state of this member's data.</summary>
    private async Task<StatusResult> ReadOwnStatusAsync(Postmaster postmaster)
    {
        if (!identity.IsAddressTaken(postmaster, instance.Settings))
        {
            StatusResult result = await instance.Reader.ReadAsync(StatusLimit);
            if (result is not StatusResult.Answered answer || !identity.IsSessionForeign(postmaster, answer.Backend)) return result;
            await instance.Reader.DisconnectAsync();
        }
        return new StatusResult.NotAccepting(ServerPhase.NotListening, ServerIdentity.Describe(instance.Settings));
    }

    /// <summary>The postmaster forks a process to refuse each connection, and its shutdown waits for that process.</summary>
    private bool IsBeingStopped(Postmaster postmaster) =>
        IsActionRunning() && PostmasterPidFile.Read(instance.Settings.DataDir) is { State: PostmasterState.Stopping } file && file.Pid == postmaster.Pid;

    /// <summary>A postmaster that an operator starts runs before it has written postmaster.pid. It must not be fenced as a remnant.</summary>
    private async Task<bool> AwaitPostmasterAsync(CancellationToken cancellation)
    {
        for (long began = BootClock.NowMs; instance.Controller.Adopt() is null; await Task.Delay(UnseenPause, cancellation))
            if (BootClock.NowMs - began >= PidFileMs) return false;
        return true;
    }

    /// <summary>
    /// What there is without a postmaster. That nothing is left takes the proof of two scans: a process can be born behind the cursor of one by a parent that
    /// dies before the cursor reaches it. Without proof and without processes a launch is under way.
    /// </summary>
    /// <param name="proof">The proof, or null.</param>
    /// <param name="left">What the last scan found.</param>
    public static ServerView WithoutPostmaster(VerifiedStopped? proof, InstanceProcesses left) =>
        proof is not null ? new ServerStopped()
        : left.IsEmpty ? new ServerStarting(BootClock.NowMs)
        : new ServerRemnants(left.All.Length) { HiddenPostmaster = left.ForeignPostmaster };

    /// <summary>
    /// What refuses its agent and says itself that it is up (postmaster.pid) is up, and its role is that of its control file, which is read without a login;
    /// null for what is starting or stopping.
    /// </summary>
    private async Task<ServerRefusing?> WhyRefusedAsync(Postmaster postmaster, StatusResult result, CancellationToken cancellation)
    {
        (string State, string Text)? problem = result switch
        {
            StatusResult.Rejected rejected => (rejected.SqlState, rejected.Reason),
            StatusResult.NotAccepting { Phase: ServerPhase.NotListening } unreachable => ("", unreachable.Reason),
            _ => null,
        };
        StatusReader reader = instance.Reader;
        // One that is being made is up for its maker alone.
        if (problem is not { } known || postmaster.Request is { Mode: LaunchMode.Private }
            || PostmasterPidFile.Read(instance.Settings.DataDir) is not { State: PostmasterState.Ready } file || file.Pid != postmaster.Pid)
        {
            refused = null;
            return null;
        }
        // The attempt may have been made just before PostgreSQL began to listen, so only the next one counts.
        bool wasReady = seenReady == postmaster;
        seenReady = postmaster;
        if (!wasReady && result is StatusResult.NotAccepting) return null;
        (ControlData? control, _) = await DataDirectory.ReadControlDataAsync(instance.Settings, cancellation);
        string dataDir = instance.Settings.DataDir;
        string? damage = control is null ? ControlFile.FindProblem(dataDir, self) : null;
        PostgresRole? role = control?.State switch
        {
            ClusterRunState.InProduction => PostgresRole.Primary,
            ClusterRunState.InArchiveRecovery => PostgresRole.Replica,
            // The server still serves clients, and could not start again if it were killed for a start that takes too
            // long. A promotion removes standby.signal before the first write.
            null when damage is not null => SignalFiles.HasStandby(dataDir) ? PostgresRole.Replica : PostgresRole.Primary,
            _ => null,
        };
        if (role is not { } runsAs) return null;
        long now = BootClock.NowMs, since = refused is { } before && before.Postmaster == postmaster ? before.View.SinceMs : now;
        var view = new ServerRefusing(runsAs, known.State, damage ?? known.Text, since)
        {
            History = control is { State: ClusterRunState.InProduction, Timeline: var timeline }
                && HistoryFile.Read(dataDir, timeline)?.History is { } own
                ? TimelineHistory.Truncated(timeline, own.NewestForks())
                : null,
            CheckpointLsn = control is not null && control.CheckpointTimeline == control.Timeline ? control.CheckpointLocation : null,
        };
        refused = (postmaster, reader, view, now);
        return view;
    }

    private Observation Refused(long actionNumber, long began, ServerRefusing view)
    {
        startingSinceMs = unresponsiveSinceMs = 0;
        directory.Runs(view.Role == PostgresRole.Replica);
        return new(actionNumber, began, directory.Data!, view, null, directory.Control, null) { Last = LastAnswer };
    }

    private InstanceStatus? LastAnswer => answered is { } known && known.Postmaster == instance.Controller.Current ? known.Status : null;

    private Observation NotAnswering(long actionNumber, long began, Postmaster postmaster, StatusResult result)
    {
        long now = BootClock.NowMs;
        if (result is StatusResult.Unresponsive unresponsive)
        {
            if (unresponsiveSinceMs == 0) unresponsiveSinceMs = now;
            var view = new ServerUnresponsive(unresponsiveSinceMs) { LockedBy = unresponsive.LockedBy };
            // A standby's control file keeps an earlier timeline until the next restartpoint.
            InstanceStatus? last = LastAnswer is { InRecovery: true } ? LastAnswer : null;
            return new(actionNumber, began, directory.Data!, view, null, directory.Control, null) { Last = last };
        }
        // The time of another postmaster, one that was shutting down, does not count.
        if (startingSinceMs == 0 || startingPostmaster != postmaster) startingSinceMs = now;
        startingPostmaster = postmaster;
        return new(actionNumber, began, directory.Data!,
            new ServerStarting(startingSinceMs) { IsStopping = result is StatusResult.NotAccepting { Phase: ServerPhase.ShuttingDown } }, null,
            directory.Control, null);
    }

    private async Task<Observation> RunningAsync(long actionNumber, long began, InstanceStatus status, CancellationToken cancellation)
    {
        startingSinceMs = unresponsiveSinceMs = 0;
        refused = null;
        // While nothing is streamed the status knows only a lower bound of a standby's timeline, and an election needs the very one.
        if (status is { InRecovery: true, Receiver: not { IsStreaming: true } }
            && (replayTimeline.Exact(status, DataDirectory.NewestWal(instance.Settings.DataDir))
                ?? await instance.Commands.ReadReplayTimelineAsync(StatusLimit, cancellation)) is { } exact)
            replayTimeline.Confirm(status = status with { Timeline = exact });
        directory.Learn(status);
        ImmutableArray<TimelineFork> history = directory.History(status.Timeline);
        replayTimeline.Observe(status, history);
        ServerView server = status.InRecovery
            ? new StandbyServer(status.Timeline, status.EndOfWal.IsKnown ? status.EndOfWal.Lsn : default, status.ReplayLsn ?? default, null,
                status.Receiver is { IsStreaming: true }, history)
            {
                LowLimits = status.ReplayPaused ? await ReadLowLimitsAsync(status, cancellation) : "",
                AppliesLate = status.AppliesLate,
                ReplaysBeforeStreaming = status.ReplaysBeforeStreaming,
                RecoveryTarget = status.RecoveryTarget,
                Refused = Refused(status),
                NextRecordEnd = Refused(status) is { } received ? directory.Wal?.EndOfNextRecord(status.ReplayLsn!.Value, received) : null,
                MissingSegment = WhyNotStreaming(status).MissingSegment,
                SlotProblem = WhyNotStreaming(status).SlotProblem,
            }
            : new PrimaryServer(status.Timeline, status.WriteLsn, status.CheckpointTimeline, status.CheckpointLsn, history)
            {
                Notes = history.IsEmpty ? [] : directory.Notes,
                Activity = status.Activity,
                HasLogicalWal = status.HasLogicalWal,
                IsShuttingDown = PostmasterPidFile.Read(instance.Settings.DataDir) is { State: PostmasterState.Stopping },
                Standbys =
                    [.. status.Replication.Where(static row => row.State is not ("startup" or "backup")).Select(StandbyOf)],
            };
        // The archiver must have its mark before a fence, which has no time to find it.
        if (status.Archiver is not null && archiver?.IsAlive != true) archiver = Archiver.Find(instance.Controller.Current, instance.Settings.DataDir);
        int waiting = status.InRecovery ? 0 : new ArchiveStatus(instance.Settings.DataDir).Count();
        return new(actionNumber, began, directory.Data!, server, status, directory.Control, status.Upstream is { } from ? new(from.Host, from.Port) : null)
        {
            ArchiveWaiting = waiting,
            ArchivingFails = archive.Fails(status.Archiver, waiting, began),
            TurnedAway = WhyNotStreaming(status).Refusal,
            Beginning = server is StandbyServer standby ? BeginningOf(standby) : null,
        };
    }

    private static ConnectedStandby StandbyOf(ReplicationClient row) =>
        new(row.ApplicationName, row.State == "streaming", row.WriteLsn ?? default, row.FlushLsn ?? default,
            row.ReplayLsn ?? default)
        {
            SentLsn = row.SentLsn ?? default,
            Id = row.Id,
            Client = row.ClientAddress is { } address ? $"{address} port {row.ClientPort}" : "a Unix-domain socket",
        };

    /// <summary>Read once, as soon as there is enough of it: whoever sends next writes over the file from its beginning on.</summary>
    private TimelineBeginning? BeginningOf(StandbyServer standby)
    {
        if (directory is not { Data: PresentData { Incarnation: var life }, Control: { } control } || standby.History is not [.., var left]) return null;
        if (beginning is { } known && known.Incarnation == life && known.Timeline == standby.Timeline && known.Left == left) return known;
        return beginning = TimelineBeginning.Read(instance.Settings.DataDir, control.WalSegmentSizeBytes, life, standby);
    }

    /// <summary>
    /// A standby that replays a change of the primary's settings writes them to its control file and stops its replay, until it is restarted, when it has less
    /// itself. Asked only while its replay stands still.
    /// </summary>
    private async Task<string> ReadLowLimitsAsync(InstanceStatus status, CancellationToken cancellation)
    {
        (ControlData? control, string? _) = await DataDirectory.ReadControlDataAsync(instance.Settings, cancellation);
        return control is null ? "" : status.Limits.WhatIsLowerThan(control.Limits);
    }

    /// <summary>
    /// Recovery tried all it knows, found nothing to go on with, and waits before it tries again, although WAL is there that was received after the last it
    /// replayed.
    /// </summary>
    private static Lsn? Refused(InstanceStatus status) =>
        status is { RecoveryRetries: true, ReplayPaused: false, ReceiveLsn: { } received, ReplayLsn: { } replayed } && received > replayed ? received : null;

    /// <summary>Why a standby does not stream. An English log tells that soonest; otherwise the upstream is asked.</summary>
    private StreamProblem WhyNotStreaming(InstanceStatus status)
    {
        if (status.Receiver is { IsStreaming: true } || status.PrimaryConninfo.Length == 0)
        {
            upstream.Reset();
            return StreamProblem.None;
        }
        if (BootClock.NowMs - logRead.AtMs >= LogIntervalMs) logRead = (StreamProblem.InLog(instance.Controller.ReadLog()), BootClock.NowMs);
        return logRead.Found != StreamProblem.None ? logRead.Found : Probe(status);
    }

    private StreamProblem Probe(InstanceStatus status) =>
        upstream.Look((status.PostmasterStartTime, status.PrimaryConninfo, status.ReplayLsn),
            status.RecoveryRetries ? limit => UpstreamProbe.RunAsync(instance.Settings, status, limit) : null);

    private const long LogIntervalMs = 5_000;
    private readonly UpstreamMonitor upstream = new(instance.Jobs);
    private (StreamProblem Found, long AtMs) logRead = (StreamProblem.None, -LogIntervalMs);

    private void WatchExit(Postmaster postmaster)
    {
        if (ReferenceEquals(watchedExit, postmaster.Exited)) return;
        watchedExit = postmaster.Exited;
        _ = postmaster.Exited.ContinueWith(async _ =>
        {
            directory.ServerExited();
            // A stop ends a moment after the postmaster. A look that begins before that end is discarded, and would only delay the next one.
            if (IsActionRunning()) await Task.Delay(ActionEndPatience);
            Trigger();
        }, TaskScheduler.Default);
    }
}
