using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Lifecycle;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Apply;

/// <content>Major upgrades. Timelines and WAL positions of two versions cannot be compared, so each change of version forgets them.</content>
public static partial class ClusterStateMachine
{
    private static Outcome Upgrade(ApplyContext context, CommitUpgrade c)
    {
        if (context.Ask(ClusterTrigger.Upgrade) is { } refusal) return refusal;
        if (Translate(context, c.PatchJson) is { IsAccepted: false } invalid) return invalid;
        ClusterState old = context.State;
        MajorUpgrade upgrade = c.Upgrade with { UnixMs = context.UnixMs, OldLineage = old.Lineage, OldHistory = old.History };
        ChangeSystem(context, upgrade, upgrade.NewSystem, [], []);
        LeaderLease lease = NewLease(context, old.Lease!.Holder, context.Id, default) with { Former = old.Lease.Former };
        string rule = context.Move(ClusterTrigger.Upgrade, new Elected(lease));
        context.Record(rule, new UpgradeCommitted(upgrade.From, upgrade.To, upgrade.NewSystem, upgrade.Reserve));
        context.Record(rule, new LeaderElected(default, lease.Holder, lease.Epoch, []));
        // These standbys have every commit, and keep their incarnations. The new primary starts with their names.
        ImmutableArray<SyncMember> standbys = upgrade.Proven.RemoveAll(member => member.Node == upgrade.Reserve
            || old.Members.GetValueOrDefault(member.Node) is not { } known || !known.Report.CanBeSynchronous
            || (old.FeatureLevel >= FeatureLevels.UpgradedStandbyLevel && !SiteChoice.Of(old, lease.Holder).Allows(known.Report.Site)));
        ChangeSet(context, rule, old.Sync with { Standbys = standbys, Quorum = 0 });
        return context.Accept();
    }

    private static Outcome RollBack(ApplyContext context)
    {
        if (context.Ask(ClusterTrigger.RollBack) is { } refusal) return refusal;
        MajorUpgrade upgrade = context.State.Upgrade!;
        SyncMember reserve = upgrade.Proven.First(member => member.Node == upgrade.Reserve);
        // A parameter that cannot be restored must not prevent a rollback.
        Translate(context, upgrade.UndoJson);
        MajorUpgrade ended = upgrade with { IsRolledBack = true, OldLineage = [], OldHistory = [] };
        ChangeSystem(context, ended, upgrade.OldSystem, upgrade.OldLineage, upgrade.OldHistory);
        // The reason and the former lease stay, because they say whether the last primary may still be running.
        Vacancy open = context.State.Vacancy!;
        Vacancy next = NewVacancy(context, open.Reason, open.Why, null, upgrade.Shutdown.Lsn.As<CheckpointStart>(), reserve.Node, upgrade.Shutdown.Lsn) with
        { FormerHolder = open.FormerHolder, FormerEpoch = open.FormerEpoch, Former = open.Former };
        string rule = context.Move(ClusterTrigger.RollBack, new Vacant(next));
        context.Record(rule, new UpgradeRolledBack(upgrade.From, reserve.Node, upgrade.UnixMs));
        ChangeSet(context, rule, new(reserve.Node, [], 0, 0) { LeaderIncarnation = reserve.Incarnation });
        return context.Accept();
    }

    private static Outcome Finish(ApplyContext context, FinishUpgrade c)
    {
        if (context.State.Upgrade is not { IsFinished: false } upgrade || upgrade.Id != c.Id)
            return context.Reject(OutcomeCode.RequestConflict, Why.NoOpenUpgrade.Of(c.Id));
        context.State = context.State with { Upgrade = upgrade with { IsFinished = true, OldLineage = [], OldHistory = [] } };
        context.Record("upgrade.finish", new UpgradeFinished(upgrade.Major));
        return context.Accept();
    }

    private static Outcome Translate(ApplyContext context, string patchJson) =>
        patchJson == "{}" ? context.Accept() : Patch(context, new(patchJson, 0));

    private static void ChangeSystem(
        ApplyContext context, MajorUpgrade upgrade, ulong system, ImmutableArray<Promotion> lineage, ImmutableArray<HistoryEntry> history)
    {
        ForgetData(context);
        context.State = context.State with
        {
            Upgrade = upgrade,
            SystemIdentifier = system,
            Lineage = lineage,
            History = history,
            Members = context.State.Members.ToImmutableSortedDictionary(static pair => pair.Key, static pair => pair.Value with
            {
                Report = pair.Value.Report with
                {
                    Timeline = default,
                    WriteLsn = default,
                    ReceiveLsn = default,
                    ReplayLsn = default,
                    Flushed = null,
                    ReplicationState = default,
                },
            }),
        };
    }

    private static void ChangeSet(ApplyContext context, string rule, SyncState next)
    {
        if (context.State.Sync.Leader is null) return;
        context.MoveSyncSet(SyncSetTrigger.Upgrade, () => next with { Version = context.Index });
        context.Record(rule, new SyncStateChanged(context.State.Sync));
    }
}
