using Patroni.Raft.StateMachine.Actions;
using Patroni.Raft.StateMachine.DataSafety;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Primary;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.Replicas;
using Patroni.Raft.StateMachine.StandbyCluster;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Decisions;

/// <summary>Describes lasting failures of a member for operators.</summary>
public static class NodeFailures
{
    /// <summary>What keeps failing here, for operators, also while it is tried once more; null when nothing does.</summary>
    public static string? WhatFails(NodeView view)
    {
        if (!view.Observed.Directory.AreMarksKnown)
            return "the agent starts no operation, because patroni.raft.promoting or patroni.raft.following in the data directory cannot be read; check the owner and permissions of these files";
        // pg_upgrade disables the old data directory on purpose.
        if (view.Observed.Upgrade.Stage >= UpgradeStage.Converting) return null;
        bool runs = view.Server is PrimaryServer or StandbyServer;
        (ActionKind kind, string what)? failing =
            view.State.SystemIdentifier == 0 && RetryRules.AttemptsOf(view, ActionKind.Initialize) is not null ? (ActionKind.Initialize, "the bootstrap failed")
            : view.Data is not PresentData && RetryRules.AttemptsOf(view, ActionKind.Clone) is not null ? (ActionKind.Clone, "cloning failed")
            : runs ? null
            : RetryRules.AttemptsOf(view, ActionKind.Rewind) is not null ? (ActionKind.Rewind, "pg_rewind failed")
            : RetryRules.AttemptsOf(view, ActionKind.StartStandby) is not null ? (ActionKind.StartStandby, "PostgreSQL does not start")
            : null;
        if (view is { Data: UnusableData unusable, Server: ServerStopped, Memory.Disks.IsTroubled: false }) return unusable.Reason;
        if (failing is { } found) return $"{found.what}: {RetryRules.WhyLater(view, found.kind)}";
        if ((view.Verdict.Find(DataFinding.Restored)?.Reason ?? RevertDecisions.WhyNotElectable(view)) is { } reverted) return reverted;
        // A starting agent replays its Raft log, in which it can find a pause or a role that has long ended.
        if (!view.StateIsCurrent) return null;
        if (WhyStoppedInPause(view) is { } paused) return paused;
        if (StandbyClusterDecisions.IsCutOffFromRemote(view))
            return $"no WAL arrives from the remote primary{(view.Observed.Remote.Problem.Length > 0 ? $" ({view.Observed.Remote.Problem})" : "")}; check the remote primary and the network";
        return view.Server is StandbyServer && ReplicaSources.CircleOf(view) is { } circle ? $"the replicatefrom tags form a cycle ({circle}), so this member streams from the leader; correct the tags" : null;
    }

    /// <summary>Why a stopped PostgreSQL stays stopped in pause, and how to start it; null when the pause is not the reason.</summary>
    private static string? WhyStoppedInPause(NodeView view)
    {
        if (view is not { State.Settings.Pause: true, Server: ServerStopped, IsBusy: false, Observed.Agent.ShutdownRequested: false, Data: PresentData data })
            return null;
        if (view.State.Members.GetValueOrDefault(view.Self)?.Fence is not null || ReplicaDecisions.StoppedByAgent(view)) return null;
        // The note about the disk is more useful.
        if (view.Memory.Disks.IsTroubled) return null;
        string what = data.ShutDownCleanly ? "was shut down, by an operator or with its container" : "crashed or was killed";
        // A restart is refused while the cluster has no leader, and for data that needs a repair.
        string restart = view.State.Leadership is Led && view.Verdict.Forbids(DataUse.Stream) is null
            ? "run patroni-raft restart for this member, or "
            : "run ";
        return $"PostgreSQL {what}, and is not started while the cluster is paused; {restart}patroni-raft resume";
    }

    /// <summary>The result of <see cref="WhatFails"/> with its code; null when nothing fails.</summary>
    public static MemberProblem? Failure(NodeView view) => WhatFails(view) is { } message ? new(FailureCode(view), message) : null;

    /// <summary>
    /// The cases are in the order of <see cref="WhatFails"/>. A failed action has the code of the rule that waits between its attempts, so that the code
    /// stays the same during an attempt.
    /// </summary>
    private static string FailureCode(NodeView view)
    {
        if (!view.Observed.Directory.AreMarksKnown) return ProblemCodes.Marks;
        if (view is { Data: UnusableData, Server: ServerStopped, Memory.Disks.IsTroubled: false }) return NodeRule.DataUnusable.Id;
        if (view.State.SystemIdentifier == 0 && RetryRules.AttemptsOf(view, ActionKind.Initialize) is not null) return NodeRule.InitFailed.Id;
        if (view.Data is not PresentData && RetryRules.AttemptsOf(view, ActionKind.Clone) is not null) return NodeRule.FollowCloneFailed.Id;
        bool runs = view.Server is PrimaryServer or StandbyServer;
        if (!runs && RetryRules.AttemptsOf(view, ActionKind.Rewind) is not null) return NodeRule.RejoinRewindFailed.Id;
        if (!runs && RetryRules.AttemptsOf(view, ActionKind.StartStandby) is not null) return NodeRule.FollowStartFailed.Id;
        if (view.Verdict.Has(DataFinding.Restored)) return ProblemCodes.Restored;
        if (view.Verdict.Has(DataFinding.Reverted)) return ProblemCodes.Reverted;
        if (WhyStoppedInPause(view) is not null) return NodeRule.PauseNoStart.Id;
        if (StandbyClusterDecisions.IsCutOffFromRemote(view)) return ProblemCodes.RemoteSilent;
        return view.Server is StandbyServer && ReplicaSources.CircleOf(view) is not null ? ProblemCodes.ReplicationCycle : ProblemCodes.Unclassified;
    }
}
