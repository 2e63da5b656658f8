using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Synchronous;

/// <summary>
/// With <c>synchronous_fast_failover</c>, a crashed primary is replaced when a promotion is faster than crash recovery.
/// This only chooses between two safe ways: the lease is released after a verified stop, and the election is the usual one.
/// </summary>
internal static class CrashRules
{
    /// <summary>Less WAL is replayed in about the time of a failover, and a restart needs no pg_rewind.</summary>
    private const long SavedWalBytes = 16 << 20;

    /// <summary>Whether the stopped primary of this node should release its lease instead of starting again.</summary>
    public static bool FailsOver(NodeView view)
    {
        ClusterState state = view.State;
        // A release cannot be taken back, so the Raft group must be known to work. Without pg_rewind this member could not rejoin.
        if (!ClusterChecks.ArePossible(state) || view.NowMs - view.Observed.Raft.Timers.LeaseAtMs > 2 * Limits.PledgeRenewalMs || !view.Traits.UsePgRewind
            || view.Data is not PresentData { ShutDownCleanly: false, IsBackup: false, RedoLsn.IsValid: true, WalEnd: { } end } data) return false;
        Member[] standbys = [.. state.Sync.Standbys.Select(standby => state.Members.GetValueOrDefault(standby.Node)).OfType<Member>()
            .Where(member => Takeover.Judge(state, member, TakeoverPurpose.ManualFailover).IsEligible)];
        if (standbys.Length <= state.Sync.Quorum || !CanCommitAfterPromotion(view)) return false;
        // A restart keeps the logical slots that a promotion would lose.
        if (standbys.Any(static member => MemberTags.Of(member.Report).HasUnreadyFeeds)) return false;
        // Any of them may win, and must replay what it has received.
        long backlog = standbys.Max(static member => Lsn.Lag(member.Report.ReplayLsn, member.Report.ReceiveLsn));
        return Lsn.Lag(data.RedoLsn, end.Lsn) - backlog >= SavedWalBytes;
    }

    /// <summary>In strict and quorum mode, the winner's commits wait for standbys. This member cannot be a standby before its crash recovery ends.</summary>
    private static bool CanCommitAfterPromotion(NodeView view) =>
        SyncKeeper.NamesBeforePromotion(view.State.Settings) is { IsBlocked: false }
        || view.State.Members.Values.Count(member => member.Name != view.Self && Fitness.WhyUnable(member) is null)
            > view.State.Settings.SynchronousNodeCount;
}
