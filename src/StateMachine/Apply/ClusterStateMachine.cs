using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Codecs;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Events;
using Patroni.Raft.StateMachine.Lifecycle;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;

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
    /// <summary>Highest feature level this program understands; members report it, Apply never compares with it, or versions would disagree.</summary>
    public const int SupportedFeatureLevel = 7;

    /// <summary>The feature level from which the log knows <see cref="ReportFenced"/>.</summary>
    public const int FencesReportedLevel = 2;

    /// <summary>The feature level from which timings that do not fit together are accepted and fitted, see <see cref="LeaseTimings.Fit"/>.</summary>
    public const int TimingsFittedLevel = 3;

    /// <summary>
    /// The feature level from which timings shorter than can be kept are accepted and raised, and <c>standby_cluster</c>, which earlier versions accepted
    /// without following anybody, relaxes no check.
    /// </summary>
    public const int ShortTimingsRaisedLevel = 4;

    /// <summary>The feature level from which the log knows <see cref="TellProxy"/>.</summary>
    public const int ProxyToldLevel = 4;

    /// <summary>The feature level from which an election prefers the site of the former primary among equals.</summary>
    public const int SitesLevel = 4;

    /// <summary>The feature level from which the log keeps the synchronous set over elections, and the primary fills it.</summary>
    public const int SynchronousLevel = 5;

    /// <summary>The feature level from which the state keeps reasons as codes and values (<see cref="Grounds"/>), no longer as sentences.</summary>
    public const int GroundsLevel = 5;

    /// <summary>
    /// The feature level from which the log knows <see cref="ReleaseMemberSlot"/>, which slots the cluster has made, and Patroni's short form of a permanent
    /// slot.
    /// </summary>
    public const int SlotsLevel = 5;

    /// <summary>The feature level from which the log knows <see cref="PledgeDetached"/> and <c>synchronous_fast_failover</c>.</summary>
    public const int PledgesLevel = 5;

    /// <summary>The feature level from which the log knows <see cref="FollowRemote"/>, and <c>standby_cluster</c> has an effect.</summary>
    public const int StandbyClusterLevel = 5;

    /// <summary>The feature level from which the log knows <see cref="SetNodeMode"/>.</summary>
    public const int ModesLevel = 5;

    /// <summary>The feature level from which the log knows who asked for a change, and keeps former configurations.</summary>
    public const int AuditLevel = 5;

    /// <summary>
    /// The feature level from which the log remembers the promotions of a removed cluster and which nodes people removed, lets an operator's newer word count
    /// while nobody leads, and tells what keeps happening to a member once an hour.
    /// </summary>
    public const int LongMemoryLevel = 5;

    /// <summary>The feature level from which the log knows <see cref="HoldClients"/>.</summary>
    public const int ClientsHeldLevel = 5;

    /// <summary>The feature level from which the log knows <see cref="ReportBlocked"/>, and who entered and left the synchronous set, and why.</summary>
    public const int SyncReasonsLevel = 6;

    /// <summary>
    /// The feature level from which the log keeps high-water marks and pending promotions, and knows <see cref="Commands.ClaimReclone"/>.
    /// </summary>
    public const int DataSafetyLevel = 7;

    /// <summary>Events kept.</summary>
    public const int EventCapacity = 1000;

    /// <summary>Promotions kept.</summary>
    public const int LineageCapacity = 1000;

    /// <summary>Dynamic configurations kept, the present one among them.</summary>
    public const int ConfigVersionCapacity = 50;

    /// <summary>Characters that all of them have together at most; the present one is kept however long it is.</summary>
    public const int ConfigVersionsLength = 500_000;

    /// <summary>
    /// Characters kept of one free text (a reason, a configuration change) in the history, so that a snapshot stays bounded whatever is proposed.
    /// </summary>
    public const int TextCapacity = 2000;

    /// <summary>Applies a committed command.</summary>
    /// <param name="state">The state after the entries before it.</param>
    /// <param name="envelope">The command.</param>
    /// <param name="index">Its log index; greater than every index applied before.</param>
    /// <param name="earlier">The words that states below <see cref="GroundsLevel"/> keep, <see cref="Wording.Earlier"/>; above it they make no
    /// difference.</param>
    /// <exception cref="ArgumentOutOfRangeException">The index does not advance: the log delivered an entry twice or out of order.</exception>
    public static ApplyResult Apply(ClusterState state, CommandEnvelope envelope, long index, Wording? earlier = null)
    {
        earlier ??= Wording.Earlier;
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(index, state.AppliedIndex);
        if (Deduplication.Find(state, envelope.Id, earlier) is { } known)
            return new(state with { AppliedIndex = index }, [], known);

        var context = new ApplyContext(state with { AppliedIndex = index }, envelope, index, earlier);
        Outcome outcome = Dispatch(context, envelope.Command);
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
        CommandTag.StandForElection or CommandTag.StandWithContinuity => Stand(context, (StandForElection)c),
        CommandTag.DeclineElection => Decline(context, (DeclineElection)c),
        CommandTag.WithdrawFromElection => Withdraw(context, (WithdrawFromElection)c),
        CommandTag.CloseElection => Close(context),
        CommandTag.RenewLeader => Renew(context, (RenewLeader)c),
        CommandTag.ReleaseLeader => Release(context, (ReleaseLeader)c),
        CommandTag.ExpireLeader => Expire(context, (ExpireLeader)c),
        CommandTag.ReportPromoted => Promoted(context, (ReportPromoted)c),
        CommandTag.ReportCheckpointed => Checkpointed(context, (ReportCheckpointed)c),
        CommandTag.TouchMember or CommandTag.TouchMemberWithWal => Touch(context, (TouchMember)c),
        CommandTag.ExpireMember => ExpireMember(context, (ExpireMember)c),
        CommandTag.PatchConfig => Patch(context, (PatchConfig)c),
        CommandTag.ReplaceConfig => Replace(context, (ReplaceConfig)c),
        CommandTag.RequestFailover or CommandTag.RequestLossyFailover => RequestHandover(context, (RequestHandover)c),
        CommandTag.ClearFailover => ClearHandover(context, (ClearHandover)c),
        CommandTag.SetSyncState or CommandTag.SetSyncStateWithReasons => SetSync(context, (SetSyncState)c),
        CommandTag.ReportBlocked => Blocked(context, (ReportBlocked)c),
        CommandTag.AppendHistory => AppendHistory(context, (AppendHistory)c),
        CommandTag.SetFailsafeTopology => SetFailsafe(context, (SetFailsafeTopology)c),
        CommandTag.RegisterPeer or CommandTag.RegisterPeerWithVote => Register(context, (RegisterPeer)c),
        CommandTag.RemovePeer or CommandTag.RemoveStoppedPeer => Remove(context, (RemovePeer)c),
        CommandTag.RaiseFeatureLevel => RaiseLevel(context, (RaiseFeatureLevel)c),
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
    };
#pragma warning restore CS8524
}
