using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Lifecycle;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Apply;

/// <summary>What a command did.</summary>
/// <param name="State">The new state.</param>
/// <param name="Events">Events in order; empty for routine commands and for refusals.</param>
/// <param name="Outcome">Accepted, or refused with the rule and the numbers.</param>
public sealed record ApplyResult(ClusterState State, ImmutableArray<EventRecord> Events, Outcome Outcome)
{
    /// <summary>The rows of the lifecycles that it took, in order; nothing in the state that has a lifecycle changes without one.</summary>
    public ImmutableArray<Transition> Moves { get; init; } = [];
}

/// <summary>
/// The replicated state machine: total, deterministic and pure. Each command meets the state exactly once per log; a retry of a
/// proposal whose outcome was lost finds its first outcome in the state.
/// </summary>
public static partial class ClusterStateMachine
{
    /// <summary>Applies a committed command.</summary>
    /// <param name="state">The state after the entries before it.</param>
    /// <param name="envelope">The command.</param>
    /// <param name="index">Its log index; greater than every index applied before.</param>
    /// <exception cref="ArgumentOutOfRangeException">The index does not advance: the log delivered an entry twice or out of order.</exception>
    public static ApplyResult Apply(ClusterState state, CommandEnvelope envelope, long index)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(index, state.AppliedIndex);
        if (Deduplication.Find(state, envelope.Id) is { } known)
            return new(state with { AppliedIndex = index }, [], known);

        var context = new ApplyContext(state with { AppliedIndex = index }, envelope, index);
        Outcome outcome = Dispatch(context, envelope.Command);
        if (outcome.IsAccepted)
        {
            BackupHandlers.Follow(context, state);
            context.State = StrictRules.Recount(state, context.State);
        }
        ClusterState next = outcome.IsAccepted ? context.Commit() : state with { AppliedIndex = index };
        next = Deduplication.Remember(next, envelope.Id, outcome);
        return outcome.IsAccepted ? new(next, context.Events, outcome) { Moves = context.Moves } : new(next, [], outcome);
    }

    // Without a default arm, a kind that has no handler is a compile error (CS8509).
#pragma warning disable CS8524
    internal static Outcome Dispatch(ApplyContext context, Command c) => c.Tag switch
    {
        CommandTag.ClaimInitialization => Claim(context, (ClaimInitialization)c),
        CommandTag.AbandonInitialization => Abandon(context, (AbandonInitialization)c),
        CommandTag.ExpireInitialization => ExpireClaim(context),
        CommandTag.CompleteInitialization => Complete(context, (CompleteInitialization)c),
        CommandTag.StandForElection or CommandTag.StandWithContinuity or CommandTag.StandWithoutLaterWal =>
            Stand(context, (StandForElection)c),
        CommandTag.DeclineElection => Decline(context, (DeclineElection)c),
        CommandTag.WithdrawFromElection => Withdraw(context, (WithdrawFromElection)c),
        CommandTag.CloseElection => Close(context),
        CommandTag.RenewLeader or CommandTag.RenewIdleLeader => Renew(context, (RenewLeader)c),
        CommandTag.ReleaseLeader => Release(context, (ReleaseLeader)c),
        CommandTag.ExpireLeader => Expire(context, (ExpireLeader)c),
        CommandTag.ReportPromoted or CommandTag.ReportPromotedWithHistory => Promoted(context, (ReportPromoted)c),
        CommandTag.ReportCheckpointed => Checkpointed(context, (ReportCheckpointed)c),
        CommandTag.TouchMember or CommandTag.TouchMemberWithWal or CommandTag.TouchMemberTyped => Touch(context, (TouchMember)c),
        CommandTag.ExpireMember => ExpireMember(context, (ExpireMember)c),
        CommandTag.PatchConfig => Patch(context, (PatchConfig)c),
        CommandTag.ReplaceConfig => Replace(context, (ReplaceConfig)c),
        CommandTag.RequestFailover or CommandTag.RequestLossyFailover => RequestHandover(context, (RequestHandover)c),
        CommandTag.ClearFailover => ClearHandover(context, (ClearHandover)c),
        CommandTag.SetSyncState or CommandTag.SetSyncStateWithReasons => SetSync(context, (SetSyncState)c),
        CommandTag.ReportBlocked => Blocked(context, (ReportBlocked)c),
        CommandTag.AppendHistory => AppendHistory(context, (AppendHistory)c),
        CommandTag.SetFailsafeTopology => SetFailsafe(context, (SetFailsafeTopology)c),
        CommandTag.RegisterPeer or CommandTag.RegisterPeerWithVote or CommandTag.RegisterPeerWithSite => Register(context, (RegisterPeer)c),
        CommandTag.RemovePeer or CommandTag.RemoveStoppedPeer => Remove(context, (RemovePeer)c),
        CommandTag.RaiseFeatureLevel or CommandTag.RaiseFeatureLevelAbove10 => RaiseLevel(context, (RaiseFeatureLevel)c),
        CommandTag.RaiseStoredLevel => RaiseStored(context),
        CommandTag.RaiseGeneration => RaiseGeneration(context, (RaiseGeneration)c),
        CommandTag.WipeCluster => Wipe(context, (WipeCluster)c),
        CommandTag.ScheduleRestart => ScheduleRestart(context, (ScheduleRestart)c),
        CommandTag.ClearRestart => ClearRestart(context, (ClearRestart)c),
        CommandTag.ReportFenced => Fenced(context, (ReportFenced)c),
        CommandTag.TellProxy => TellProxy(context, (TellProxy)c),
        CommandTag.ReleaseMemberSlot => ReleaseMemberSlot(context, (ReleaseMemberSlot)c),
        CommandTag.ReportSlot => ReportSlot(context, (ReportSlot)c),
        CommandTag.PledgeDetached => Pledge(context, (PledgeDetached)c),
        CommandTag.FollowRemote => Follow(context, (FollowRemote)c),
        CommandTag.ReportStandbyLeader => FollowsRemote(context, (ReportStandbyLeader)c),
        CommandTag.SetNodeMode => SetMode(context, (SetNodeMode)c),
        CommandTag.EndNodeMode => EndMode(context, (EndNodeMode)c),
        CommandTag.NoteRequest => NoteRequest(context, (NoteRequest)c),
        CommandTag.HoldClients => HoldClients(context, (HoldClients)c),
        CommandTag.ReportResumed => ReportResumed(context, (ReportResumed)c),
        CommandTag.ClaimReclone => ClaimReclone(context, (ClaimReclone)c),
        CommandTag.ReportDiscardedWal => Discarded(context, (ReportDiscardedWal)c),
        CommandTag.StartOperation => OperationHandlers.Start(context, (StartOperation)c),
        CommandTag.AdvanceOperation => OperationHandlers.Advance(context, (AdvanceOperation)c),
        CommandTag.EndOperation => OperationHandlers.End(context, (EndOperation)c),
        CommandTag.ReportTask => OperationHandlers.Report(context, (ReportTask)c),
        CommandTag.CommitUpgrade => Upgrade(context, (CommitUpgrade)c),
        CommandTag.RollBackUpgrade => RollBack(context),
        CommandTag.FinishUpgrade => Finish(context, (FinishUpgrade)c),
        CommandTag.IssueJoinToken => JoinTokenRules.Issue(context, (IssueJoinToken)c),
        CommandTag.UseJoinToken => JoinTokenRules.Use(context, (UseJoinToken)c),
        CommandTag.SetArchiveState => SetArchive(context, (SetArchiveState)c),
        CommandTag.RecordBackup or CommandTag.RecordBackupWithFinding or CommandTag.RecordBackupWithReplayedWal =>
            BackupHandlers.Record(context, (RecordBackup)c),
        CommandTag.ReportWitness => RecordWitness(context, (ReportWitness)c),
        CommandTag.SetProxy or CommandTag.SetProxyWithReplicaPort => ProxyHandlers.Set(context, (SetProxy)c),
        CommandTag.RemoveProxy => ProxyHandlers.Remove(context, (RemoveProxy)c),
        CommandTag.RecordConnection => RecordConnection(context, (RecordConnection)c),
        CommandTag.AnswerConnection => AnswerConnection(context, (AnswerConnection)c),
        CommandTag.ReportWalGap => RecordWalGap(context, (ReportWalGap)c),
        CommandTag.ReportSubscription => SubscriptionHandlers.Record(context, (ReportSubscription)c),
    };
#pragma warning restore CS8524
}
