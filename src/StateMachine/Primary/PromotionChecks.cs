using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Lease;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.Replicas;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Primary;

/// <summary>
/// Checks that a promotion keeps the WAL that the election has counted. An election compares received positions, but a
/// promotion ends at the first record that recovery cannot read, or at a recovery target.
/// </summary>
internal static class PromotionChecks
{
    /// <summary>
    /// The candidate of a switchover reads its files just before the election, when its WAL receiver exits.
    /// </summary>
    private const long BeforeElectionMs = 1_000;

    /// <summary>
    /// Gives up the lease of a winner that has reported a gap which forbids its promotion; otherwise null.
    /// </summary>
    public static Decision? GiveUp(NodeView view, LeaderLease lease)
    {
        if (WalGapRules.Of(view.State, view.Self, lease.Epoch) is not { Elected.IsPromised: true } gap) return null;
        string reason =
            $"the WAL of {view.Self} ends at {gap.Found}, but {view.Self} was elected with WAL up to {gap.Elected.End.Lsn}";
        return view.Server is ServerStopped
            ? LeaseDecisions.Release(view, lease, VacancyReason.PromotionFailed, reason)
            : Kill(reason);
    }

    /// <summary>The step that comes before the order to promote; null if the promotion can go ahead.</summary>
    public static Decision? BeforeOrder(NodeView view, LeaderLease lease, TimelineId timeline)
    {
        if (view.Server is StandbyServer { RecoveryTarget: { Length: > 0 } target })
            return RecoveryTargetRules.Restart(view, NodeRule.LeaderRecoveryTarget)
                ?? Kill($"{target} is still in effect after a restart");
        // A later timeline is the winner's own promotion, which crashed before it was recorded.
        if (Unreported(view, lease) is not { } elected || timeline > elected.End.Timeline) return null;
        long vacancyMs = view.Observed.Raft.Timers.VacancyAtMs;
        if (view.Memory.Replication.Reading is not { Wal: var wal } reading
            || reading.SeenMs < vacancyMs - BeforeElectionMs)
            return Read($"checking that the WAL files hold every record up to {elected.End.Lsn} before the promotion");
        if (wal.Failure is { } failure)
        {
            string reason = $"the WAL files cannot be checked before the promotion: {failure}";
            bool isOverdue = reading.LookedMs - reading.SameSinceMs >= view.State.Settings.TtlMs;
            return !elected.IsPromised ? null : isOverdue ? Kill(reason) : Read(reason);
        }
        if (wal.Reaches(elected.End.Lsn)) return null;
        return !reading.IsConfirmed
            ? Read($"the WAL files end at {wal.End}, before the elected position {elected.End.Lsn}; checking them again")
            : Report(lease, elected, wal.End, isPromoted: view.Observed.Directory.PromotionMark?.Epoch == lease.Epoch);
    }

    /// <summary>
    /// The report of a promotion that has ended before the checked WAL; otherwise null. A file can still be replaced
    /// after the check, for example by a <c>restore_command</c> that was already running.
    /// </summary>
    public static Decision? AfterPromotion(NodeView view, LeaderLease lease, TimelineHistory history) =>
        Unreported(view, lease) is { } elected && view.Memory.Replication.Checked is { } check && check.Epoch == lease.Epoch
        && history.Locate(elected.End.Timeline, elected.End.Lsn) is (WalPlace.Beyond, var fork) && fork < check.End
            ? Report(lease, elected, fork, isPromoted: true)
            : null;

    private static ElectedWal? Unreported(NodeView view, LeaderLease lease) =>
        WalGapRules.Of(view.State, view.Self, lease.Epoch) is null ? lease.ElectedWal : null;

    private static Decision Read(string reason) => Decision.Do(NodeRule.LeaderReadWal, reason, new ReadWal());

    private static Decision Report(LeaderLease lease, ElectedWal elected, Lsn found, bool isPromoted) =>
        Decision.Do(NodeRule.LeaderWalGap,
            $"the complete WAL records end at {found}, before the elected position {elected.End.Lsn}",
            new Propose(new ReportWalGap(lease.Epoch, found, isPromoted)));

    private static Decision Kill(string reason) => Decision.Do(NodeRule.LeaderPromotionFailed,
        $"{reason}; killing PostgreSQL so that another member can take over", new Fence { GivesUpStart = reason });
}
