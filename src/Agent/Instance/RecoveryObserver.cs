using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.StateMachine.Decisions;

namespace Patroni.Raft.Agent.Instance;

/// <summary>Adds to a look what the processes and files show about recovery. For the thread of the looks.</summary>
internal sealed class RecoveryObserver(LocalInstance instance, DirectoryObserver directory)
{
    private (int StartupPid, long Ticks, LocalWalEnd? End) read;

    /// <summary>The look, with <see cref="ServerView.Recovery"/>.</summary>
    internal async Task<Observation> CompleteAsync(Observation seen, CancellationToken cancellation)
    {
        if (seen.Data is not PresentData || instance.Controller.Current is not { } postmaster) return seen;
        if (seen.Server is PrimaryServer or StandbyServer { IsStreaming: true }) return With(seen, instance.Recovery.Serving());
        if (seen.Server is not (StandbyServer or ServerStarting { IsStopping: false })) return seen;
        RecoveryLook look = instance.Recovery.Look(postmaster, instance.Settings.DataDir);
        if (seen.Server is StandbyServer) return With(seen, look.View);
        if (!SignalFiles.HasStandby(instance.Settings.DataDir)) return seen;
        directory.Runs(isStandby: true);
        if (look.View.IsIdle && (look.StartupPid, look.Ticks) != (read.StartupPid, read.Ticks))
            read = (look.StartupPid, look.Ticks, await ReadEndAsync(cancellation));
        return With(seen with { Data = directory.Data! }, look.View with { End = look.StartupPid == read.StartupPid ? read.End : null });
    }

    private static Observation With(Observation seen, RecoveryView recovery) => seen with { Server = seen.Server with { Recovery = recovery } };

    private async Task<LocalWalEnd?> ReadEndAsync(CancellationToken cancellation) =>
        instance.Configuration.HasNoUpstream()
        && (await DataDirectory.ReadControlDataAsync(instance.Settings, cancellation)).Control is { State: ClusterRunState.InArchiveRecovery } control
            ? LocalWal.End(instance.Settings.DataDir, control, cancellation)
            : null;
}
