using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Lifecycle;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Apply;

public static partial class ClusterStateMachine
{
    private static Outcome Claim(ApplyContext context, ClaimInitialization c)
    {
        if (c.ClaimIndex != 0) return KeepClaim(context, c);
        if (context.Ask(InitializationTrigger.Claim) is { } refusal) return refusal;
        string rule = context.Move(InitializationTrigger.Claim, new Initializing(new(c.Node, context.Index, context.Index, c.TtlMs)));
        context.Record(rule, new InitializationClaimed(c.Node, c.HasData));
        return context.Accept();
    }

    private static InitializationClaim ClaimOf(ApplyContext context) => ((Initializing)context.State.Leadership).Claim;

    private static Outcome KeepClaim(ApplyContext context, ClaimInitialization c)
    {
        if (context.Ask(InitializationTrigger.KeepClaim) is { } refusal) return refusal;
        context.Move(InitializationTrigger.KeepClaim, new Initializing(ClaimOf(context) with { LastRenewalIndex = context.Index, TtlMs = c.TtlMs }));
        return context.Accept();
    }

    private static Outcome Abandon(ApplyContext context, AbandonInitialization c)
    {
        if (context.Ask(InitializationTrigger.AbandonClaim) is { } refusal) return refusal;
        InitializationClaim claim = ClaimOf(context);
        string rule = context.Move(InitializationTrigger.AbandonClaim, new Uninitialized());
        context.Record(rule, new InitializationAbandoned(claim.Node, false, Grounds.Said(Limits.Brief(c.Reason))));
        return context.Accept();
    }

    private static Outcome ExpireClaim(ApplyContext context)
    {
        if (context.Ask(InitializationTrigger.ExpireClaim) is { } refusal) return refusal;
        InitializationClaim claim = ClaimOf(context);
        string rule = context.Move(InitializationTrigger.ExpireClaim, new Uninitialized());
        context.Record(rule, new InitializationAbandoned(claim.Node, true, Why.ClaimNotRenewed.Of(claim.TtlMs)));
        return context.Accept();
    }

    private static Outcome Complete(ApplyContext context, CompleteInitialization c)
    {
        InitializationTrigger trigger = c.GrantLeadership ? InitializationTrigger.CompleteAsLeader : InitializationTrigger.CompleteWithElection;
        if (context.Ask(trigger) is { } refusal) return refusal;
        context.State = context.State with { SystemIdentifier = c.SystemIdentifier, Config = new(c.ConfigJson, context.Index) };
        // Since an earlier cluster was removed people could write a wish into its empty configuration, which ends here.
        if (context.State.Following is not null) context.MoveFollowing(FollowingTrigger.Leave, null);
        // A standby's data follow from the start; a primary that was adopted has to stop first.
        if (context.State.Settings.IsStandbyCluster && ClusterChecks.FirstConfigurationLevel(context.State) >= FeatureLevels.StandbyClusterLevel)
            context.MoveFollowing(c.GrantLeadership ? FollowingTrigger.Ask : FollowingTrigger.Begin, new(context.Index) { HasBegun = !c.GrantLeadership });
        context.Record("init.complete", new InitializationCompleted(c.Node, c.SystemIdentifier));
        if (c.GrantLeadership)
        {
            LeaderLease lease = NewLease(context, c.Node, context.Id, default);
            string rule = context.Move(trigger, new Elected(lease));
            context.Record(rule, new LeaderElected(default, c.Node, lease.Epoch, []));
        }
        else
        {
            Vacancy vacancy = NewVacancy(context, VacancyReason.Adopted, Why.Adopted.Of(), null, default, null, default);
            string rule = context.Move(trigger, new Vacant(vacancy));
            context.Record(rule, new VacancyOpened(vacancy.Id, vacancy.Reason, vacancy.Why, null, default, default, default, null));
        }
        return context.Accept();
    }

    /// <summary>Without them every former primary would be taken for one whose promotion nobody recorded, and lose its data or its vote.</summary>
    private static ImmutableArray<Promotion>? LineageAfterWipe(ClusterState state)
    {
        if (state.FeatureLevel < FeatureLevels.LongMemoryLevel) return null;
        ImmutableArray<Promotion> all = Bounded([.. state.FormerLineage ?? [], .. state.Lineage], Limits.LineageCapacity);
        return all.IsEmpty ? null : all;
    }

    private static Outcome Wipe(ApplyContext context, WipeCluster c)
    {
        bool isBeingMade = context.State.Leadership is Initializing;
        if ((isBeingMade ? context.Ask(InitializationTrigger.Wipe) : context.Ask(ClusterTrigger.Wipe)) is { } refusal) return refusal;
        string rule = isBeingMade ? context.Move(InitializationTrigger.Wipe, new Uninitialized()) : context.Move(ClusterTrigger.Wipe, new Uninitialized());
        RetirePermanentSlots(context, DynamicConfiguration.Default);
        if (context.State.Operation is not null) OperationHandlers.Close(context, OperationStatus.Cancelled, "the cluster was removed");
        if (context.State.Handover is not null) context.MoveHandover(HandoverTrigger.Wipe, null, null);
        if (context.State.Sync.Leader is not null) context.MoveSyncSet(SyncSetTrigger.Wipe, static () => SyncState.None);
        if (context.State.HeldClients is not null) context.MoveClients(ClientTrigger.Wipe, null, null);
        if (context.State.Following is not null) context.MoveFollowing(FollowingTrigger.Wipe, null);
        if (!context.State.FailsafeTopology.IsEmpty) context.MoveFailsafe(FailsafeTrigger.Wipe, NoTopology);
        context.State = context.State with
        {
            SystemIdentifier = 0,
            Upgrade = null,
            Archive = null,
            Config = new("{}", context.Index),
            ConfigVersions = null,
            Sync = SyncState.None,
            FailsafeVersion = context.Index,
            History = [],
            FormerLineage = LineageAfterWipe(context.State),
            Lineage = [],
        };
        ForgetData(context);
        context.Record(rule, new ClusterWiped(Limits.Brief(c.Reason)));
        return context.Accept();
    }
}
