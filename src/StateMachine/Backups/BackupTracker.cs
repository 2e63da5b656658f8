using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Backups;

/// <summary>
/// Decides when a member starts, reports and stops its backup runs, and when it reads the repository. Work begins only
/// after the Raft log has confirmed this agent's claim. A restarted agent has a new tracker.
/// </summary>
public sealed record BackupTracker
{
    /// <summary>How long work continues on a member that is not sure to be the primary, in milliseconds.</summary>
    public const long DoubtMs = 5_000;

    /// <summary>The interval of the audits, in milliseconds.</summary>
    public const long AuditEveryMs = 900_000;

    private const long ProposalPauseMs = 1_000, ReadingRetryMs = 60_000, BackupExitMs = 5_000, VerificationExitMs = 600_000;

    /// <summary>The run that this agent has asked to work on.</summary>
    private BackupRun? Claimed { get; init; }

    private Work? Current { get; init; }

    private (long Version, long AtMs)? Proposed { get; init; }

    private Subject? Surveyed { get; init; }

    private long ReadMs { get; init; }

    private long? AuditedMs { get; init; }

    private LeaderChangeTracker LeaderChange { get; init; }

    /// <summary>Returns the next tracker, and adds what the member must do now to <paramref name="orders"/>.</summary>
    public BackupTracker Step(BackupObservation seen, ICollection<BackupOrder> orders)
    {
        BackupTracker next = Current is { } work ? Supervise(work, seen, orders) : this;
        if (next.Current is null) next = next.Begin(seen, orders);
        LeaderChangeTracker change = LeaderChange.Observe(seen.State, seen.NowMs);
        if (change != LeaderChange) next = next with { LeaderChange = change };
        return change.IsRecent(seen.NowMs) ? next : next.Read(seen, orders);
    }

    /// <summary>The two phases of a verification differ in their target.</summary>
    private static bool IsRunning(BackupRun? own, BackupRun open) =>
        open.Status == BackupStatus.Running && (open.Id, open.Owner, open.Target) == (own?.Id, own?.Owner, own?.Target);

    private BackupTracker Begin(BackupObservation seen, ICollection<BackupOrder> orders)
    {
        if (seen.State.Backups is not { } backups) return this;
        if (backups.Open is not { } open)
            return seen.IsPrimary && BackupRules.Due(seen.State, seen.UnixMs) is { } due ? Propose(due, seen, orders) : this;
        if (open.Owner != seen.Self) return this;
        if (open.Status == BackupStatus.Requested)
            return Propose(open with { Status = BackupStatus.Running }, seen, orders) with { Claimed = open };
        if (!IsRunning(Claimed, open))
        {
            BackupRun abandoned = open with { Status = BackupStatus.Interrupted, Detail = "the agent restarted or lost its quorum" };
            return Propose(abandoned, seen, orders, killsLeftovers: true);
        }
        // The confirmation can arrive after the lease has ended.
        if (!open.Target.IsValid && !seen.IsPrimary) return this;
        orders.Add(new BackupOrder.StartWork(open));
        return this with { Claimed = null, Current = new(open, seen.NowMs, null) };
    }

    private BackupTracker Supervise(Work work, BackupObservation seen, ICollection<BackupOrder> orders)
    {
        BackupRun? open = seen.State.Backups?.Open is { } run && IsRunning(work.Run, run) ? run : null;
        // A primary that is cut off cannot learn that the run has ended. A moment of doubt must not waste hours of work.
        if (work.Run.Target.IsValid || seen.IsPrimary) work = work with { EntitledMs = seen.NowMs };
        if (work.StoppedMs is null && seen.Result is null && (open is null || seen.NowMs - work.EntitledMs > DoubtMs))
        {
            orders.Add(new BackupOrder.StopWork());
            work = work with { StoppedMs = seen.NowMs };
        }
        BackupTracker next = this with { Current = work };
        if (open is null)
        {
            // A process on a hung file system may not die, and must not keep the member from using another repository.
            bool isStuck = seen.NowMs - work.StoppedMs > (work.Run.IsBackup ? BackupExitMs : VerificationExitMs);
            return seen.Result is not null || isStuck ? this with { Current = null } : next;
        }
        if (seen.Result is { } result) return next.Propose(result, seen, orders);
        return seen.Progress is { } progress && Limits.Brief(progress) != open.Detail && !HasJustProposed(seen)
            ? next.Propose(open with { Detail = progress }, seen, orders)
            : next;
    }

    private bool HasJustProposed(BackupObservation seen) => seen.NowMs - Proposed?.AtMs < ProposalPauseMs;

    private BackupTracker Propose(
        BackupRun run, BackupObservation seen, ICollection<BackupOrder> orders, bool killsLeftovers = false)
    {
        long version = seen.State.Backups!.Version;
        if (seen.IsProposing || (version == Proposed?.Version && HasJustProposed(seen))) return this;
        run = FindingRules.Recordable(run, seen.State) with { Detail = Limits.Brief(run.Detail) };
        orders.Add(new BackupOrder.Propose(new(version, run), killsLeftovers));
        return this with { Proposed = (version, seen.NowMs) };
    }

    private BackupTracker Read(BackupObservation seen, ICollection<BackupOrder> orders)
    {
        if (seen is not { IsPrimary: true, IsReading: false, State: { IsStandbyCluster: false, Backups: { } backups } state }
            || state.Settings.Backup.Repository is null) return this;
        var subject = new Subject(state.Settings.Backup, backups.LastBackup?.Id, state.LatestPromotion?.Timeline);
        // An audit also runs beside a backup, which can take hours. Its commit must not disturb an operation.
        if (seen.NowMs - AuditedMs >= AuditEveryMs && !state.HoldsPrimary)
        {
            orders.Add(new BackupOrder.Audit());
            return this with { ReadMs = seen.NowMs, AuditedMs = seen.NowMs };
        }
        if (subject == Surveyed && !(seen.ReadingFailed && seen.NowMs - ReadMs >= ReadingRetryMs)) return this;
        orders.Add(new BackupOrder.Survey());
        return this with { Surveyed = subject, ReadMs = seen.NowMs, AuditedMs = AuditedMs ?? seen.NowMs };
    }

    /// <summary>A run in progress, when the member last had the right to work on it, and when it was told to stop.</summary>
    private sealed record Work(BackupRun Run, long EntitledMs, long? StoppedMs);

    /// <summary>Only a change of these values makes it necessary to list the WAL from before the newest backup.</summary>
    private readonly record struct Subject(BackupSettings Settings, long? LastBackup, TimelineId? Timeline);
}
