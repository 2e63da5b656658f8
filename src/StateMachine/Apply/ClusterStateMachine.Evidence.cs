using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Lifecycle;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Apply;

public static partial class ClusterStateMachine
{
    private static Outcome RecordConnection(ApplyContext context, RecordConnection c)
    {
        if ((RefuseBelowEvidenceLevel(context) ?? RefuseOtherEpoch(context, c.Epoch)) is { } refusal) return refusal;
        if (context.State.Leadership is not Led) return context.Illegal();
        if (!context.State.Members.TryGetValue(c.Node, out Member? member))
            return context.Reject(OutcomeCode.UnknownNode, Why.UnknownMember.Of(c.Node));
        // A newer check has overtaken this one. The primary decides again from the state.
        if ((member.Connection?.Index ?? 0) == c.Check.Index) SetConnection(context, member, c.Check);
        return context.Accept();
    }

    /// <summary>
    /// An answer also counts after the loss of the primary, so that it corrects the set before the election.
    /// </summary>
    private static Outcome AnswerConnection(ApplyContext context, AnswerConnection c)
    {
        if (RefuseBelowEvidenceLevel(context) is { } refusal) return refusal;
        if (context.State.Members.GetValueOrDefault(c.Node) is not { Connection: { IsOpen: true } check } member
            || check.Index != c.CheckIndex) return context.Accept();
        ConnectionVerdict verdict = c.Answer switch
        {
            ConnectionAnswer.Lacks => ConnectionVerdict.Foreign,
            ConnectionAnswer.Streamed when check.IsNewWal => ConnectionVerdict.Own,
            _ => check.Verdict,
        };
        SetConnection(context, member, check with { Verdict = verdict, IsOpen = false });
        return context.Accept();
    }

    private static void SetConnection(ApplyContext context, Member member, ConnectionCheck check)
    {
        ChangeMember(context, member.Name, known => known with { Connection = check with { Index = context.Index } });
        if (check.Verdict is not (ConnectionVerdict.Foreign or ConnectionVerdict.Uncheckable)
            || check.Verdict == member.Connection?.Verdict && !IsStandbyOfSet(context.State, member.Name)
            || context.State.Sync.Leader is null) return;
        // Also for a member outside the set: the new version refuses a proposal to add it that is still on its way.
        DropFromSet(context, member.Name, SyncSetTrigger.Distrust,
            check.Verdict == ConnectionVerdict.Foreign ? SyncReason.ForeignConnection : SyncReason.UncheckedConnection);
    }

    private static bool IsStandbyOfSet(ClusterState state, NodeName node) =>
        state.Sync.Standbys.Any(member => member.Node == node);

    /// <summary>
    /// The quorum stays, because the member's name may have confirmed a commit that the others lack. If too few
    /// standbys remain for that quorum, only the primary can be elected.
    /// </summary>
    private static void DropFromSet(ApplyContext context, NodeName node, SyncSetTrigger trigger, SyncReason reason)
    {
        SyncState before = context.State.Sync;
        var left = before.Standbys.RemoveAll(member => member.Node == node);
        (string rule, _) = context.MoveSyncSet(trigger,
            () => before with { Standbys = left, Quorum = Math.Min(before.Quorum, left.Length), Version = context.Index });
        if (left.Length < before.Standbys.Length) context.Record(rule, SetChanged(context.State, before, _ => reason));
    }

    private static Outcome RecordWalGap(ApplyContext context, ReportWalGap c)
    {
        if ((RefuseBelowEvidenceLevel(context) ?? RefuseOtherEpoch(context, c.Epoch)) is { } refusal) return refusal;
        if (context.State.Leadership is not Elected { Lease: { ElectedWal: { } elected } lease }) return context.Illegal();
        if (context.State.Members.GetValueOrDefault(lease.Holder) is not { } winner || winner.WalGap?.Epoch == c.Epoch)
            return context.Accept();
        var gap = new WalGap(c.Epoch, winner.Report.Incarnation, elected, c.Found)
        {
            // While the set has standbys, a new primary cannot acknowledge a commit before its promotion is recorded.
            MayHaveCommitted = c.IsPromoted && context.State.Sync.Standbys.IsEmpty,
        };
        ChangeMember(context, winner.Name, member => member with { WalGap = gap });
        context.Record("leader.wal-gap", new WalGapFound(winner.Name, gap));
        return context.Accept();
    }

    /// <summary>The connections of a former primary say nothing about those of the next one.</summary>
    private static void ForgetConnections(ApplyContext context)
    {
        foreach (Member member in context.State.Members.Values.Where(static member => member.Connection is not null))
            ChangeMember(context, member.Name, static known => known with { Connection = null });
    }

    private static Outcome? RefuseOtherEpoch(ApplyContext context, Epoch epoch) =>
        context.State.Lease is { } lease && lease.Epoch != epoch
            ? context.Reject(OutcomeCode.StaleEpoch, Why.OtherEpoch.Of(lease.Epoch, epoch))
            : null;

    private static Outcome? RefuseBelowEvidenceLevel(ApplyContext context) =>
        context.State.FeatureLevel < FeatureLevels.EvidenceLevel
            ? context.Reject(OutcomeCode.FeatureLevel,
                Why.EvidenceLater.Of(context.State.FeatureLevel, FeatureLevels.EvidenceLevel))
            : null;
}
