using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Lease;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Primary;
using Patroni.Raft.StateMachine.Reasons;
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
        if (!view.Memory.Disks.IsTroubled) return null;
        string reason = view.Memory.Disks.Reason;
        if (view.State.Lease is { } lease && lease.Holder == view.Self && GivesWay(view))
        {
            if (view.Server is ServerStopped) return LeaseDecisions.Release(view, lease, VacancyReason.DiskTrouble, reason);
            return view.Memory.Disks.Hangs
                ? Decision.Do(NodeRule.DiskFence, $"{reason}; killing PostgreSQL, because a clean shutdown would also hang", new Fence())
                : Decision.Do(NodeRule.DiskStop, $"{reason}; stopping PostgreSQL so that a healthy member can take over", new RunAction(new StopAction(true)));
        }
        // A Raft leader that cannot write keeps its followers waiting; without the process they elect another.
        if (view.Memory.Disks.Raft.State == DiskState.Hung && !(view.MayBeWritable && view.Server is not ServerStopped))
            return Decision.Do(NodeRule.DiskEnd, $"{reason}; the agent exits so that it does not block the Raft group", new EndAgent(true));
        return null;
    }

    /// <summary>
    /// Whether the holder of the lease should not hold it any longer: another node is fit, and its own disk hangs. It fences meanwhile; should that never end,
    /// time ends it. So it does where nothing runs and the marks of the data cannot be read, without which nothing is begun or given away.
    /// </summary>
    public static bool LetsLeaseExpire(NodeView view) =>
        view.State.Leader == view.Self
        && (((view.Memory.Disks.Hangs || StallDecisions.IsFencedForStall(view)) && view.Server is not ServerStopped)
            || (!view.Observed.Directory.AreMarksKnown && view.Server is ServerStopped or ServerRemnants))
        && GivesWay(view);

    private static bool GivesWay(NodeView view)
    {
        if (view.State.Settings.Pause || view.State.Leadership is not (Elected or Led)) return false;
        // Whether the others still stream is not asked: a hung disk sends nothing any more.
        return SwitchoverRules.IsFailoverPossible(view.State, view.Self, view.State.LatestPromotion?.Timeline ?? default);
    }
}
