using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Synchronous;

/// <summary>Changes the synchronous set before a promotion, a lease release or the stop of a standby.</summary>
internal static class SyncDecisions
{
    /// <summary>
    /// What must be done before a winner is promoted, or null. Its election left the set as wide as it was, so that another can be elected when it fails.
    /// Where commits need not wait the winner is alone first; else it begins with names that nobody answers to, and acknowledges nothing before its standbys
    /// answer. So it is where the log has no set, because the group was formed anew or the cluster followed another: anybody could be elected.
    /// </summary>
    internal static Decision? PrepareSynchronous(NodeView view, LeaderLease lease)
    {
        SyncState sync = view.State.Sync;
        if (sync.Leader is { } replaced && replaced != view.Self && view.State.FeatureLevel >= FeatureLevels.ProfileLevel)
        {
            // Only a substitute finds another member there, and it comes here after the check of its WAL files.
            return Decision.Do(NodeRule.LeaderSubstitute, $"{view.Self} has all WAL of {replaced}; taking over the synchronous set",
                new Propose(new SetSyncState(lease.Epoch, sync.Version, view.Self, sync.StandbysUnder(view.Self), sync.Quorum)));
        }
        if (SyncKeeper.NamesBeforePromotion(view) is not { } wanted) return null;
        // Availability comes first where the mode is not strict. Without a set no names were prepared, and to prove them takes checkpoints.
        bool goesAlone = sync.Leader is null || view.Memory.Sync.Failure.Length > 0 || view.Server is ServerRefusing
            || view.Memory.Sync.BeforeAlone?.Epoch == lease.Epoch;
        if (!wanted.IsBlocked || (!StrictRules.IsStrict(view.State) && goesAlone))
        {
            // A wider set that was proposed to give leadership away may be on its way still: the next version rules it out.
            return sync.Leader == view.Self && sync.Standbys.IsEmpty && view.Memory.Sync.ProposedAt != sync.Version ? null
                : Decision.Do(NodeRule.LeaderSyncAlone, $"{view.Self} will commit without a synchronous standby until a standby catches up; no other member can be elected until then",
                    new Propose(new SetSyncState(lease.Epoch, sync.Version, view.Self, [], 0)));
        }
        // While names are being set, what was proven may be of an earlier life of the server.
        if (view.Observed.Sync.Names is { IsManaged: true } names && names.InForce == wanted.ToString()
            && view.Memory.Sync is { Ordered: null, Proof: { } proof }
            && proof.Names == wanted) return null;
        return view.Memory.Sync.Ordered is null && (view.Memory.Sync.Failure.Length == 0 || view.NowMs - view.Memory.Sync.EndedMs >= SyncKeeper.RetryMs)
            ? Decision.Do(NodeRule.LeaderSyncNames, "setting synchronous_standby_names before the promotion", new SetNames(wanted))
            : Decision.Wait(NodeRule.LeaderSyncNames,
                $"waiting for synchronous_standby_names to take effect before the promotion{(view.Memory.Sync.Failure.Length > 0 ? $": {view.Memory.Sync.Failure}" : "")}");
    }

    /// <summary>
    /// A winner that was never told to promote, or whose PostgreSQL did not get so far, has acknowledged nothing. Before it gives leadership away the set is
    /// again what its election left, or nobody else could ever lead where a promotion cannot succeed (<c>pre_promote</c>, a watchdog, damaged data). Null when
    /// there is nothing to restore.
    /// </summary>
    internal static Decision? WidenSetAgain(NodeView view, LeaderLease lease)
    {
        if (view.State.Leadership is not Elected || view.Data is not PresentData data || view.Memory.Sync.BeforeAlone is not { } former
            || former.Epoch != lease.Epoch) return null;
        if (view.State.Sync is not { Standbys.IsEmpty: true } alone || alone.Leader != view.Self
            || former.Set.Standbys.Any(member => !view.State.Members.ContainsKey(member.Node))) return null;
        PromotionMark? mark = view.Observed.Directory.PromotionMark;
        return MayHaveWritten(mark, lease, data) || WasPromotedBefore(view, mark, lease) ? null
            : Decision.Do(NodeRule.LeaderSyncRestore, $"{view.Self} was not promoted and accepted no commits; restoring the previous synchronous set so that its members can be elected",
                new Propose(new SetSyncState(lease.Epoch, alone.Version, former.Set.Leader, former.Set.Standbys, former.Set.Quorum)));
    }

    /// <summary>
    /// Whether a stopped winner may have been a primary. The mark is written before the order to promote; one that cannot be read may be of this epoch. Nobody
    /// can write before the files of a new timeline are there.
    /// </summary>
    private static bool MayHaveWritten(PromotionMark? mark, LeaderLease lease, PresentData data) =>
        mark is not null && (!mark.Epoch.IsKnown || mark.Epoch == lease.Epoch) && !(mark.TimelineBefore.IsKnown && data.NewestWal == mark.TimelineBefore);

    /// <summary>
    /// A winner that crashed before its promotion was recorded is promoted again, which overwrites the mark. That
    /// promotion begins on a later timeline than the election saw.
    /// </summary>
    private static bool WasPromotedBefore(NodeView view, PromotionMark? mark, LeaderLease lease) =>
        mark?.Epoch == lease.Epoch
        && view.State.PendingPromotions?.LastOrDefault(pending => pending.Node == view.Self)?.From is { } elected
        && mark.TimelineBefore > elected.Timeline;

    /// <summary>
    /// A synchronous standby that is about to go says so, as one with <c>nosync</c>, and gives the primary the time for two turns to put another in its place:
    /// commits do not wait for it then. The last standby is kept for <see cref="LastStandbyRules.LeaveMs"/> before that, and
    /// does not leave for a restart.
    /// </summary>
    internal static Decision? LeaveSetFirst(NodeView view, Decision? decided)
    {
        if (decided is null || !decided.Effects.Any(static effect => effect is RunAction)) return decided;
        if (view is not { Server: StandbyServer { IsStreaming: true }, State.Leadership: Led, Data: PresentData data }
            || !view.State.Sync.Contains(view.Self, data.Incarnation)) return decided;
        if (view.Memory.Sync.LeavingSinceMs is null
            && decided.Effects.Any(static effect => effect is RunAction { Action: RestartAction })
            && OnlyStandby.Is(view.State, view.State.Members[view.Self])) return decided;
        return view.Memory.Sync.LeavingSinceMs is { } since
            && view.NowMs - since >= LastStandbyRules.LeaveMs + (2 * view.State.Settings.LoopWaitMs)
            ? decided
            : Decision.Wait(NodeRule.SyncLeave, $"{decided.Reason}; first waiting for the primary to remove this member from the synchronous standbys");
    }
}
