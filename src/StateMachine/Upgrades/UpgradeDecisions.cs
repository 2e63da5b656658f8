using Patroni.Raft.StateMachine.Actions;
using Patroni.Raft.StateMachine.Archiving;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Elections;
using Patroni.Raft.StateMachine.Lease;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Operations;
using Patroni.Raft.StateMachine.Poolers;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Upgrades;

/// <summary>
/// Keeps the primary stopped during a major upgrade, and moves a member to the version in effect. No server runs on the
/// result of pg_upgrade before the commit. The old data directory is enabled again only when no commit can follow.
/// </summary>
internal static class UpgradeDecisions
{
    /// <summary>The decision, or null if the member runs as usual.</summary>
    internal static Decision? Decide(NodeView view)
    {
        (ClusterState state, UpgradeObservation own) = (view.State, view.Observed.Upgrade);
        if (own.Stage == UpgradeStage.Switching)
            return Change(view, new(UpgradeJob.Switch, own.Id), "completing the interrupted change of the PostgreSQL version");
        if (state.Operation is { } operation && operation.Step.TaskOf(view.Self) is { HoldsPrimary: true } task && Hold(view, operation, task) is { } held)
            return held;
        if (UpgradeJobs.DiscardsStopped(state, own))
            return Change(view, new(UpgradeJob.Discard, own.Id), "the major upgrade was rolled back; enabling the old data directory again");
        if (state is { Vacancy: not null, Operation: { Kind: UpgradeRollbackParameters.Kind, Step.Name: UpgradeRollbackParameters.StopStep } })
            return Decision.Wait(NodeRule.UpgradeHold, "no leader is elected until the rollback of the major upgrade is committed");
        if (!own.IsBehind(state, view.Data)) return null;
        MajorUpgrade upgrade = state.Upgrade!;
        if (upgrade.KeptReserve != view.Self) return Change(view, new(UpgradeJob.Switch, upgrade.Id), $"changing to PostgreSQL {upgrade.Major}");
        string reserve = $"this member is the reserve of the upgrade to PostgreSQL {upgrade.To}, and stays stopped on PostgreSQL {upgrade.From} "
            + "until you run 'patroni-raft upgrade finish' or 'patroni-raft upgrade rollback'";
        return KeepStopped(view, reserve) ?? Decline(view, reserve) ?? Decision.Wait(NodeRule.UpgradeReserve, reserve);
    }

    /// <summary>Cancels a pg_upgrade whose result nobody will use.</summary>
    internal static Decision? CancelConversion(NodeView view) =>
        view.Observed.Action.Running == ActionKind.Upgrade && (view.Observed.Agent.ShutdownRequested || !view.State.HoldsPrimary)
            ? Decision.Do(NodeRule.UpgradeCancel, "cancelling pg_upgrade", new CancelAction())
            : null;

    private static Decision? Hold(NodeView view, Operation operation, MemberTask task)
    {
        string purpose = $"stopping PostgreSQL for operation {operation.Id} ({operation.Kind})";
        if (task.Kind != TaskKind.RunUpgrade && task.IsOpen)
        {
            if (view.State.Lease is not { } lease || lease.Holder != view.Self) return null;
            if (view.Memory.Task?.IsConfirmed(view.Observed) != true) return view.Server is ServerStopped ? Stopped(operation) : null;
            if (view.Server is ServerStopped)
                return task.Kind == TaskKind.StepDown
                    ? LeaseDecisions.Release(view, lease, VacancyReason.Shutdown, "an operator rolls the major upgrade back") : Stopped(operation);
            // The new version cannot archive this WAL, and clients would wait for it during the shutdown.
            if (task.Kind == TaskKind.StopPrimary && view.State.HeldClients is null && !view.Observed.Postgres.ArchivingFails
                && (view.Observed.Postgres.ArchiveWaiting > 1 || BacklogRules.Waiting(view) > view.Observed.Postgres.ArchiveWaiting))
                return Decision.Wait(NodeRule.UpgradeArchive, $"the upgrade waits until {BacklogRules.Waiting(view)} WAL files are archived; clients are still served");
            bool holdsClients = view.Server is PrimaryServer && view.State.Leadership is Led && !view.Traits.Poolers.IsEmpty;
            return (holdsClients ? PoolerDecisions.HoldClients(view, operation.Id, purpose, static problem => new FailTask(problem)) : null)
                ?? Decision.Do(NodeRule.UpgradeStop, purpose, new RunAction(new StopAction(true) { IsPrepared = holdsClients, IsForUpgrade = true }));
        }
        // A stop that failed has changed nothing that the operation relies on.
        if (task is { Kind: not TaskKind.RunUpgrade, State: TaskState.Failed }) return null;
        if (KeepStopped(view, $"operation {operation.Id} ({operation.Kind}) keeps PostgreSQL stopped") is { } stop) return stop;
        UpgradeObservation own = view.Observed.Upgrade;
        bool begins = task is { Kind: TaskKind.RunUpgrade, IsOpen: true } && own.Id == operation.Id && own.Stage == UpgradeStage.Prepared
            && view.Memory.Task is { } tracker && UpgradeProgress.Of(task, tracker.SinceMs, view).State == TaskState.Pending
            && view.Lease is { } proof && proof.Epoch == operation.Epoch && proof.Permits(view.NowMs);
        return begins
            ? Decision.Do(NodeRule.UpgradeConvert, "running pg_upgrade", new RunAction(new UpgradeAction(new(UpgradeJob.Convert, operation.Id))))
            : Stopped(operation);
    }

    private static Decision Stopped(Operation operation) =>
        Decision.Wait(NodeRule.UpgradeHold, $"PostgreSQL stays stopped for operation {operation.Id} ({operation.Kind})");

    private static Decision Change(NodeView view, UpgradeOrder order, string reason)
    {
        if (KeepStopped(view, reason) is { } stop) return stop;
        // The job in the background uses the same files, and is being cancelled.
        if (view.Observed.Upgrade.Running is not null) return Decision.Wait(NodeRule.UpgradeSwitch, reason);
        if (!RetryRules.TooSoon(view, ActionKind.ChangeVersion)) return Decision.Do(NodeRule.UpgradeSwitch, reason, new RunAction(new UpgradeAction(order)));
        string failure = $"{reason} failed: {RetryRules.WhyLater(view, ActionKind.ChangeVersion)}";
        return view.State.Lease is { } lease && lease.Holder == view.Self
            ? LeaseDecisions.Release(view, lease, VacancyReason.StartFailed, failure)
            : Decline(view, failure) ?? Decision.Wait(NodeRule.UpgradeSwitchFailed, failure);
    }

    private static Decision? KeepStopped(NodeView view, string reason) =>
        view.Request.Kind != NodeRequest.None ? Decision.Do(NodeRule.UpgradeHold, reason, new RefuseRequest(reason))
        : view.Server is ServerStopped ? null
        : Decision.Do(NodeRule.UpgradeStop, $"{reason}; stopping PostgreSQL", new RunAction(new StopAction(false)));

    private static Decision? Decline(NodeView view, string reason) =>
        view.State.Vacancy is { } vacancy && ElectionDecisions.DeclineOnce(view, vacancy, reason) is { Effects.IsEmpty: false } decline ? decline : null;
}
