using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Operations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Memory;

/// <summary>Judges the progress of a member's task in a major upgrade.</summary>
internal static class UpgradeProgress
{
    private static readonly (TaskState, string, TaskResult) Pending = (TaskState.Pending, "", default);

    public static (TaskState State, string Text, TaskResult Result) Of(MemberTask task, long sinceMs, NodeView view)
    {
        (UpgradeObservation own, long id) = (view.Observed.Upgrade, view.State.Operation!.Id);
        string? FailureOf(ActionKind kind) =>
            view.Memory.Actions.Last is { Succeeded: false } last && last.Kind == kind && last.EndedMs >= sinceMs ? last.Reason : null;
        switch (task.Kind)
        {
            case TaskKind.PrepareUpgrade:
                // An older Raft leader does not check this.
                return UpgradeRequest.WhyMixed(view.State) is { } mixed ? Failed(mixed) : OfJob(own, new(UpgradeJob.Prepare, id));
            case TaskKind.StopPrimary when view is { IsBusy: false, Server: ServerStopped }:
                return FailureOf(ActionKind.Stop) is { } unclean ? Failed(unclean)
                    : view.Data is PresentData { ShutDownCleanly: true, IsStandby: false } data && !view.Verdict.Has(DataFinding.Reverted)
                    ? (TaskState.Done, "", new(data.ControlLsn, data.SystemIdentifier, data.Incarnation))
                    : Failed("PostgreSQL did not stop cleanly");
            case TaskKind.RunUpgrade when own.Id == id && own.Stage == UpgradeStage.Converted && view.Observed.Action.Running is null:
                return (TaskState.Done, "", own.Converted);
            case TaskKind.RunUpgrade when !view.IsBusy:
                return FailureOf(ActionKind.Upgrade) is { } failure ? Failed(failure)
                    : own.Id == id && own.Stage == UpgradeStage.Prepared ? Pending
                    : Failed("pg_upgrade was interrupted");
            case TaskKind.ConfirmReserve:
                return OfJob(own, new(UpgradeJob.Confirm, task.Index));
            case TaskKind.FetchManifest:
                return OfFetch(task, view, id);
            case TaskKind.ChangeVersion or TaskKind.Analyze when view.State.Upgrade is { } upgrade:
                return OfChange(task, view, upgrade);
            default:
                return Pending;
        }
    }

    private static (TaskState, string, TaskResult) OfFetch(MemberTask task, NodeView view, long id)
    {
        UpgradeObservation own = view.Observed.Upgrade;
        if (view.Traits.NoStream || view.Server is StandbyServer { AppliesLate: true }) return Failed("the member gets or replays WAL with a delay");
        if (own.Outcomes.GetValueOrDefault(new(UpgradeJob.Fetch, id)) is { Succeeded: false } failed) return Failed(failed.Text);
        return own.Id == id && own.Stage == UpgradeStage.Fetched && view is { IsBusy: false, Server: StandbyServer standby, Data: PresentData data }
            && standby.Timeline == view.State.LatestPromotion?.Timeline && (Lsn)standby.ReplayLsn > task.Position
                ? (TaskState.Done, "", new(standby.ReplayLsn, data.SystemIdentifier, data.Incarnation))
                : Pending;
    }

    private static (TaskState, string, TaskResult) OfChange(MemberTask task, NodeView view, MajorUpgrade upgrade)
    {
        UpgradeObservation own = view.Observed.Upgrade;
        UpgradeOutcome? FailureOf(UpgradeJob work) => own.Outcomes.GetValueOrDefault(new(work, upgrade.Id)) is { Succeeded: false } failed ? failed : null;
        if (task.Kind == TaskKind.Analyze && OfJob(own, new(UpgradeJob.Analyze, upgrade.Id)) is { Item1: not TaskState.Done } analysis) return analysis;
        if ((FailureOf(UpgradeJob.Hook) ?? FailureOf(UpgradeJob.RemoveOld)) is { } failure) return Failed($"{failure.Text}. The agent keeps trying");
        if (!HasArrived(view) || view.IsBusy || own.Running is not null || (upgrade.IsFinished && own.HasOldData)) return Pending;
        if (Comparison(view) is not { } order) return (TaskState.Done, "", default);
        if (own.Outcomes.GetValueOrDefault(order) is not { } compared) return Pending;
        string work = own.Outcomes.GetValueOrDefault(new(task.Kind == TaskKind.Analyze ? UpgradeJob.Analyze : UpgradeJob.Switch, upgrade.Id))?.Text ?? "";
        return (TaskState.Done, $"{work}\n{compared.Text}".Trim(), default);
    }

    /// <summary>The comparison of a member that has changed its version in this operation, or null. The finish changes only the reserve.</summary>
    public static UpgradeOrder? Comparison(NodeView view) =>
        view.State.Operation?.Step.TaskOf(view.Self) is { IsOpen: true, Kind: TaskKind.ChangeVersion or TaskKind.Analyze } task && HasArrived(view)
        && view.State.Upgrade is { } upgrade && (!upgrade.IsFinished || (upgrade.Reserve == view.Self && !upgrade.IsRolledBack))
            ? new(UpgradeJob.Compare, task.Index)
            : null;

    private static bool HasArrived(NodeView view)
    {
        bool runs = view.Server is PrimaryServer or StandbyServer { IsStreaming: true } or StandbyServer { AppliesLate: true }
            || (view.Server is StandbyServer && view.Traits.NoStream);
        return runs && !view.Observed.Upgrade.IsBehind(view.State, view.Data) && !view.Observed.Upgrade.AwaitsHook;
    }

    private static (TaskState, string, TaskResult) OfJob(UpgradeObservation own, UpgradeOrder order) =>
        own.Outcomes.GetValueOrDefault(order) is { } outcome ? (outcome.Succeeded ? TaskState.Done : TaskState.Failed, outcome.Text, default) : Pending;

    private static (TaskState, string, TaskResult) Failed(string reason) => (TaskState.Failed, reason, default);
}
