using Patroni.Raft.StateMachine.Actions;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Lease;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Primary;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.Space;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Decisions;

/// <summary>Decides what a member does when a disk is full, failing or hung.</summary>
public static class DiskDecisions
{
    /// <summary>
    /// Leadership of a node whose disk is in trouble goes to a node that is fit; where nobody is, keeping it is the lesser evil. A disk that
    /// hangs cannot finish a clean stop: everything is killed instead. When even that does not end, the lease is not renewed any more
    /// (<see cref="LetsLeaseExpire"/>): what hangs in the kernel with a deadly signal pending never returns to its program.
    /// </summary>
    internal static Decision? DiskTrouble(NodeView view)
    {
        if (!IsBroken(view, view.Memory.Disks.Data) && !IsBroken(view, view.Memory.Disks.Raft)) return null;
        string reason = view.Memory.Disks.Reason;
        if (view.State.Lease is { } lease && lease.Holder == view.Self && GivesWay(view))
        {
            if (view.Server is ServerStopped) return LeaseDecisions.Release(view, lease, VacancyReason.DiskTrouble, reason);
            return view.Memory.Disks.Hangs
                ? Decision.Do(NodeRule.DiskFence, $"{reason}; killing PostgreSQL, because a clean shutdown would also hang", new Fence())
                : Decision.Do(NodeRule.DiskStop, $"{reason}; stopping PostgreSQL so that a healthy member can take over", new RunAction(new StopAction(true)));
        }
        // A Raft leader that cannot write keeps its followers waiting; without the process they elect another.
        if (IsOverdue(view, view.Memory.Disks.Raft) && !(view.MayBeWritable && view.Server is not ServerStopped))
            return Decision.Do(NodeRule.DiskEnd, $"{reason}; the agent exits so that it does not block the Raft group", new EndAgent(true));
        return null;
    }

    /// <summary>
    /// Keeps PostgreSQL stopped while the agent frees a full disk. A primary, and a standby that is known to stream, are
    /// left running.
    /// </summary>
    internal static Decision? AwaitSpace(NodeView view)
    {
        if (view.Memory.Disks.Data.State != DiskState.Full || view.State.Settings.Pause) return null;
        string reason = view.Memory.Disks.Reason;
        bool leads = view.State.Leader == view.Self, isRetained = !leads && SpaceRules.AwaitsRelease(view);
        if (view.Server is not ServerStopped)
        {
            string? failure = isRetained && view.Server is StandbyServer { IsStreaming: false } or ServerStarting ? "cannot receive WAL"
                : !leads && SpaceRules.FailsLogins(view) ? "rejects all logins"
                : null;
            return failure is not null && !RetryRules.TooSoon(view, ActionKind.Stop)
                ? Decision.Do(NodeRule.DiskStop, $"{reason}; stopping PostgreSQL, which {failure}", new RunAction(new StopAction(false)))
                : null;
        }
        // The agent archives a former primary's WAL only without the lease.
        if (leads && SpaceRules.AwaitsArchive(view)) return LeaseDecisions.Release(view, view.State.Lease!, VacancyReason.DiskTrouble, reason);
        // An election waits for this member's answer, and the member declines without a start.
        return view.State.Leadership is Led && (isRetained || SpaceRules.IsCleaning(view))
            ? Decision.Wait(NodeRule.DiskWait, $"{reason}; PostgreSQL starts when the retained WAL is released, or the volume is enlarged")
            : null;
    }

    /// <summary>
    /// Whether the holder of the lease should not hold it any longer: another node is fit, and its own disk hangs. It fences meanwhile; should that never end,
    /// time ends it. So it does where nothing runs and the marks of the data cannot be read, without which nothing is begun or given away.
    /// </summary>
    public static bool LetsLeaseExpire(NodeView view) =>
        view.State.Leader == view.Self
        && (((EndsRenewals(view, view.Memory.Disks.Data) || EndsRenewals(view, view.Memory.Disks.Raft)
                || StallDecisions.IsFencedForStall(view)) && view.Server is not ServerStopped)
            || (!view.Observed.Directory.AreMarksKnown && view.Server is ServerStopped or ServerRemnants))
        && GivesWay(view);

    /// <summary>Whether a write has hung for the stall timeout. A shorter hang, such as the freeze for a snapshot, is only reported.</summary>
    internal static bool IsOverdue(NodeView view, DiskHealth disk) =>
        disk.State == DiskState.Hung && view.State.Settings.PrimaryStallTimeoutMs != 0 && disk.LongestHungMs >= StallLimits.LimitMs(view.Observed);

    private static bool IsBroken(NodeView view, DiskHealth disk) => disk.State is DiskState.Full or DiskState.Failing || IsOverdue(view, disk);

    /// <summary>
    /// Processes on a frozen disk survive the fence, so the failover waits for the lease. Renewals therefore pause before the stall
    /// timeout, but only so early that a disk which returns at the last moment leaves half of retry_timeout for the next renewal.
    /// </summary>
    private static bool EndsRenewals(NodeView view, DiskHealth disk)
    {
        DynamicConfiguration settings = view.State.Settings;
        long earlierMs = LeaseTimings.UsableMs(settings.TtlMs) - settings.RenewalIntervalMs - (settings.RetryTimeoutMs / 2);
        return IsOverdue(view, disk)
            || (disk.HungMs > 0 && settings.PrimaryStallTimeoutMs != 0 && disk.HungMs >= StallLimits.LimitMs(view.Observed) - earlierMs);
    }

    private static bool GivesWay(NodeView view)
    {
        if (view.State.Settings.Pause || view.State.Leadership is not (Elected or Led)) return false;
        // Whether the others still stream is not asked: a hung disk sends nothing any more.
        return Takeover.IsFailoverPossible(view.State);
    }
}
