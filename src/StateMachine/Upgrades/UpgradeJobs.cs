using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Upgrades;

/// <summary>Chooses the part of a major upgrade that runs beside PostgreSQL, and beside any action.</summary>
internal static class UpgradeJobs
{
    private const long RetryMs = 10_000;

    /// <summary>Whether the working directory of that operation can still be needed.</summary>
    public static bool IsWanted(ClusterState state, long id) =>
        state.Upgrade is { } upgrade && upgrade.Id == id ? !upgrade.IsRolledBack : state.Operation?.Id == id;

    /// <summary>Whether the working directory must go before PostgreSQL runs again: after pg_upgrade has begun, and after a rollback.</summary>
    public static bool DiscardsStopped(ClusterState state, UpgradeObservation own) => own.Stage != UpgradeStage.None && !IsWanted(state, own.Id)
        && (own.Stage >= UpgradeStage.Converting || state.Upgrade?.Id == own.Id);

    /// <summary>The job that should be running, or null.</summary>
    public static UpgradeOrder? Due(NodeView view)
    {
        (ClusterState state, UpgradeObservation own) = (view.State, view.Observed.Upgrade);
        if (!view.StateIsCurrent || view.Observed.Agent.ShutdownRequested || own.Stage > UpgradeStage.Fetched || DiscardsStopped(state, own)
            || view.Observed.Action.Running is ActionKind.Upgrade or ActionKind.ChangeVersion) return null;
        UpgradeOrder? Once(UpgradeJob job, long id) => own.Outcomes.ContainsKey(new(job, id)) ? null : new(job, id);
        UpgradeOrder? UntilDone(UpgradeJob job, long id) =>
            own.Outcomes.GetValueOrDefault(new(job, id)) is { Succeeded: false } failed && view.NowMs - failed.EndedMs < RetryMs ? null : new(job, id);

        TaskKind? task = state.Operation?.Step.TaskOf(view.Self) is { IsOpen: true } open ? open.Kind : null;
        if (task == TaskKind.PrepareUpgrade) return Once(UpgradeJob.Prepare, state.Operation!.Id);
        if (task == TaskKind.FetchManifest) return Once(UpgradeJob.Fetch, state.Operation!.Id);
        if (task == TaskKind.ConfirmReserve) return Once(UpgradeJob.Confirm, state.Operation!.Step.TaskOf(view.Self)!.Index);
        if (state.Operation?.Step.Tasks is [{ Kind: TaskKind.RunUpgrade } conversion]
            && view.Server is StandbyServer standby && (Lsn)standby.ReplayLsn > conversion.Position)
            return Once(UpgradeJob.Restartpoint, state.Operation.Id);
        if (own.IsBehind(state, view.Data)) return null;
        if (own.Stage != UpgradeStage.None && !IsWanted(state, own.Id)) return UntilDone(UpgradeJob.Discard, own.Id);
        if (state.Leadership is not Led) return null;
        long upgrade = state.Upgrade?.Id ?? own.Id;
        // Commits wait for the first standby, which would have to receive the WAL of these jobs first.
        if (own is { Running: null, HasOldData: true } && state.Operation?.Id == upgrade
            && view.NowMs - view.Memory.Sync.Absence?.SinceMs < OnlyStandby.ReturnMs) return null;
        // Neither job is interrupted for the other.
        if (own.Running?.Job == UpgradeJob.Analyze && task == TaskKind.Analyze) return own.Running;
        return (own.AwaitsHook && MayRunHook(view) ? UntilDone(UpgradeJob.Hook, upgrade) : null)
            ?? (task == TaskKind.Analyze && view.Server is PrimaryServer ? Once(UpgradeJob.Analyze, upgrade) : null)
            ?? (own.HasOldData && state.Upgrade is { IsFinished: true } ? UntilDone(UpgradeJob.RemoveOld, upgrade) : null)
            ?? (UpgradeProgress.Comparison(view) is { } comparison ? Once(comparison.Job, comparison.Id) : null);
    }

    /// <summary>That the member keeps away from the WAL archive, or cannot delete files of an upgrade; otherwise null.</summary>
    public static MemberProblem? Problem(NodeObservation world)
    {
        UpgradeObservation own = world.Upgrade;
        string? FailureOf(UpgradeJob job, long? id) =>
            own.Outcomes.GetValueOrDefault(new(job, id ?? own.Id)) is { Succeeded: false } failed ? failed.Text : null;
        if (own.AwaitsHook)
        {
            return new(ProblemCodes.UpgradeHook, "the member does not use the WAL archive until postgresql.post_upgrade has succeeded"
                + (FailureOf(UpgradeJob.Hook, world.State.Upgrade?.Id) is { } failure ? $": {failure}" : ""));
        }
        return (own.HasOldData ? FailureOf(UpgradeJob.RemoveOld, world.State.Upgrade?.Id) : null) is { } kept ? new(ProblemCodes.UpgradeCleanup, kept) : null;
    }

    /// <summary>The primary's hook prepares the archive, so it comes first. A standby that is promoted before then runs it as the primary.</summary>
    private static bool MayRunHook(NodeView view) => view.Server is PrimaryServer
        || (view.Server is StandbyServer && view.State.Members.GetValueOrDefault(view.State.Leader!.Value)?.Report is { State: PostgresState.Running } leader
            && leader.SystemIdentifier == view.State.SystemIdentifier
            && !leader.Findings.Has(ProblemCodes.UpgradeHook));
}
