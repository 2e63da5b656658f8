using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Markers;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Instance;

/// <summary>Adds to a look what the processes and files show about recovery. For the thread of the looks.</summary>
internal sealed class RecoveryObserver(LocalInstance instance, DirectoryObserver directory)
{
    private const long SlowCallMs = 500;
    private (int StartupPid, long Ticks, LocalWalEnd? End) read;

    /// <summary>The look, with <see cref="ServerView.Recovery"/>.</summary>
    internal async Task<Observation> CompleteAsync(Observation seen, CancellationToken cancellation)
    {
        if (seen.Data is not PresentData data) return seen;
        if (seen.Server is ServerStopped) return With(seen, OfStopped(data));
        if (instance.Controller.Current is not { } postmaster) return seen;
        instance.Recovery.Configured(new ArchiveOverrides(instance.Settings).Has(ArchiveOverrides.NoRestore));
        if (seen.Server is not StandbyServer && PostmasterPidFile.Read(instance.Settings.DataDir) is { } file && file.Pid == postmaster.Pid)
            seen = seen with { Server = seen.Server with { SharedMemoryId = file.SharedMemoryId } };
        if (seen.Server is PrimaryServer) return With(seen, instance.Recovery.Serving(postmaster));
        if (seen.Server is StandbyServer { IsStreaming: true } standby)
            return With(seen, instance.Recovery.Serving(postmaster) with { HasStrayHistory = HasStrayHistory(data, standby.Timeline) });
        if (seen.Server is ServerRemnants or ServerStarting { IsStopping: true } or ServerRefusing { Role: PostgresRole.Primary }) return seen;
        RecoveryLook look = instance.Recovery.Look(postmaster, instance.Settings.DataDir);
        if (seen.Server is StandbyServer open && (open.EndOfWal.IsValid || look.View.RestoreBusyMs == 0)) return With(seen, look.View);
        if (!SignalFiles.HasStandby(instance.Settings.DataDir)) return With(seen, look.View with { IsIdle = false });
        directory.Runs(isStandby: true);
        if ((look.View.IsIdle || (seen.Server is StandbyServer && look.View.RestoreSilentMs >= SlowCallMs))
            && (look.StartupPid, look.Ticks) != (read.StartupPid, read.Ticks))
        {
            read = (look.StartupPid, look.Ticks, await ReadEndAsync(cancellation));
            if (read.End is { } end && seen.Server is not StandbyServer) directory.Learn(end);
        }
        return With(seen with { Data = directory.Data! }, look.View with
        {
            End = look.StartupPid == read.StartupPid ? read.End : null,
            Streamed = seen.Server is StandbyServer ? null : WalReceiver.FlushedBy(postmaster.Pid),
        });
    }

    private static Observation With(Observation seen, RecoveryView recovery) => seen with { Server = seen.Server with { Recovery = recovery } };

    private RecoveryView OfStopped(PresentData data) => RecoveryView.None with
    {
        HasStrayHistory = HasStrayHistory(data, data.Timeline),
        UnreachedFork = data.NewestWal > data.Timeline ? new ForeignTimelines(instance.Settings).UnreachedFork(data.NewestWal) : null,
    };

    private async Task<LocalWalEnd?> ReadEndAsync(CancellationToken cancellation) =>
        instance.Configuration.HasNoUpstream()
        && (await DataDirectory.ReadControlDataAsync(instance.Settings, cancellation)).Control is { State: ClusterRunState.InArchiveRecovery } control
            ? LocalWal.End(instance.Settings.DataDir, control, cancellation)
            : null;

    private bool HasStrayHistory(PresentData data, TimelineId timeline)
    {
        var timelines = new ForeignTimelines(instance.Settings);
        // A standby can fetch the file between two looks, and pg_wal is not listed again while it streams.
        if (data.NewestWal <= timeline && !timelines.HasHistory(timeline.Next)) return false;
        TimelineId newest = DataDirectory.NewestWal(instance.Settings.DataDir);
        // A start removes such a file, and the directory is not inspected again while PostgreSQL runs.
        if (newest.IsKnown && newest < data.NewestWal) directory.ForgetData();
        return newest > timeline && !timelines.HasWalAbove(timeline);
    }
}
