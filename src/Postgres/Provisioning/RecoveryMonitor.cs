using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Markers;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.StateMachine.Observations;

namespace Patroni.Raft.Postgres.Provisioning;

/// <summary>One look at recovery.</summary>
/// <param name="View">What decisions get to see.</param>
/// <param name="StartupPid">The startup process; 0 when there is none.</param>
/// <param name="Ticks">The processor time that it has used, in clock ticks.</param>
/// <param name="StandstillMs">For how long it has neither worked nor waited for a command, in milliseconds.</param>
public sealed record RecoveryLook(RecoveryView View, int StartupPid, long Ticks, long StandstillMs);

/// <summary>Watches the startup process and the <c>restore_command</c> that it runs. The observer and the running action share one.</summary>
public sealed class RecoveryMonitor
{
    private const long IdleMs = 1_000, IdleBesideCommandMs = 5_000, BetweenCallsMs = 200;
    private static readonly string[] Destinations = ["RECOVERYXLOG", "RECOVERYHISTORY"];
    private readonly Lock gate = new();
    private (int Pid, long Ticks, long SinceMs) work;
    private (int Pid, long Bytes, long SinceMs) command;
    private long commandSeenMs;
    private long? withoutArchiveSinceMs, busySinceMs;
    private int startsWithoutArchive;

    /// <summary>Takes note of whether PostgreSQL is configured without its <c>restore_command</c> from now on.</summary>
    public void Configured(bool withoutArchive)
    {
        lock (gate) withoutArchiveSinceMs = withoutArchive ? withoutArchiveSinceMs ?? BootClock.NowMs : null;
    }

    /// <summary>Takes note of a start.</summary>
    /// <param name="endsCall">Whether it belongs to a restart that ends a call of <c>restore_command</c>.</param>
    public void Starting(bool endsCall)
    {
        lock (gate) (withoutArchiveSinceMs, busySinceMs, startsWithoutArchive) = (null, null, startsWithoutArchive + (endsCall ? 1 : 0));
    }

    /// <summary>The view of a server that streams or is a primary, and so waits for no command.</summary>
    public RecoveryView Serving(Postmaster postmaster)
    {
        lock (gate)
        {
            (startsWithoutArchive, busySinceMs) = (0, null);
            return Known(postmaster);
        }
    }

    /// <summary>Looks at the processes.</summary>
    public RecoveryLook Look(Postmaster postmaster, string dataDir)
    {
        StartupActivity? found = StartupProcess.Activity(postmaster.Pid);
        // recovery_end_command is a child of the startup process too. It runs after standby.signal was removed.
        bool restores = found is { Child: > 0 } && (SignalFiles.HasStandby(dataDir)
            || Destinations.Any(name => ProcFs.CommandLineOf(found.Child)?.Contains(name, StringComparison.Ordinal) == true));
        long bytes = restores ? Destinations.Sum(name => DurableFile.LengthOf(Path.Combine(dataDir, "pg_wal", name))) : 0;
        lock (gate)
        {
            if (found is null) return new(Known(postmaster), 0, 0, 0);
            long now = BootClock.NowMs;
            if (!found.IsWaiting || (found.Pid, found.Ticks) != (work.Pid, work.Ticks)) work = (found.Pid, found.Ticks, now);
            if ((found.Child, bytes) != (command.Pid, command.Bytes)) command = (found.Child, bytes, now);
            // A look can fall between two calls.
            busySinceMs = restores ? busySinceMs ?? now : now - commandSeenMs < BetweenCallsMs ? busySinceMs : null;
            if (found.Child > 0) commandSeenMs = now;
            RecoveryView view = Known(postmaster) with
            {
                IsIdle = now - work.SinceMs >= (commandSeenMs >= work.SinceMs && now - commandSeenMs < IdleMs ? IdleBesideCommandMs : IdleMs),
                RestoreSilentMs = restores ? now - command.SinceMs : 0,
                RestoreBusyMs = now - (busySinceMs ?? now),
            };
            return new(view, found.Pid, found.Ticks, now - Math.Max(work.SinceMs, commandSeenMs));
        }
    }

    private RecoveryView Known(Postmaster postmaster) => new()
    {
        WithoutArchiveSinceMs = withoutArchiveSinceMs,
        StartsWithoutArchive = startsWithoutArchive,
        FixedTimeline = postmaster.FixedTimeline ??= ForeignTimelines.FixedBy(
            postmaster.Request is { } request ? string.Join('\0', request.Options) : ProcFs.CommandLineOf(postmaster.Pid) ?? ""),
    };
}
