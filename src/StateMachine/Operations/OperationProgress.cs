using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Operations;

/// <summary>
/// When the running step last made progress, as the Raft leader has seen it. A default limit counts from that time. A new Raft
/// leader has seen nothing, and starts the limit again.
/// </summary>
/// <param name="StepIndex">The step.</param>
/// <param name="UnixMs">The time of the last progress, in Unix milliseconds.</param>
public sealed record OperationProgress(long StepIndex, long UnixMs)
{
    /// <summary>An action that fails and is retried is no progress, so work counts only when it has lasted this long.</summary>
    private const long LastingMs = 20_000;

    private long? WorksSinceUnixMs { get; init; }
    private (NodeName Node, Lsn Position)? Reached { get; init; }
    private ImmutableHashSet<string> Achieved { get; init; } = [];

    /// <summary>Takes note of the cluster state; null while no operation runs.</summary>
    public static OperationProgress? Observe(OperationProgress? known, PlanInput input)
    {
        if (input.State.Operation is not { } operation) return null;
        long now = input.UnixNowMs;
        if (known?.StepIndex != operation.StepIndex) known = new(operation.StepIndex, now);
        OperationMove move = OperationRules.MoveOf(operation, input);
        if (move is OperationMove.Wait { Achieved: [_, ..] achieved })
            return known.Achieved.IsSupersetOf(achieved) ? known : known with { UnixMs = now, Achieved = known.Achieved.Union(achieved) };
        if (move is not OperationMove.Wait { On: { } node } wait
            || input.State.Members.GetValueOrDefault(node) is not { Presence: MemberPresence.Alive, Report: var report })
            return known with { WorksSinceUnixMs = null };
        long? since = Works(report, operation.Step.TaskOf(node)) ? known.WorksSinceUnixMs ?? now : null;
        bool advances = known.Reached is { } before && before.Node == node && wait.Position > before.Position;
        return known with
        {
            UnixMs = advances || now - since >= LastingMs ? now : known.UnixMs,
            WorksSinceUnixMs = since,
            Reached = wait.Position.IsValid ? (node, wait.Position) : null,
        };
    }

    /// <summary>The member watches its own work, and reports a problem when the work stands still.</summary>
    private static bool Works(MemberReport report, MemberTask? task)
    {
        bool Has(string code) => report.Findings.Has(code);
        if (Has(ProblemCodes.CommandStalled) || Has(ProblemCodes.Disk)) return false;
        if (report.State == PostgresState.Starting)
            return !Has(ProblemCodes.ReplicationRefused) && !Has(ProblemCodes.ReplicationSlot) && !Has(NodeRule.FollowWalRemoved.Id);
        return report.ActionProgress.Length > 0 || report.State is PostgresState.Restarting or PostgresState.Stopping
            || task is { IsOpen: true, Kind: TaskKind.PrepareUpgrade or TaskKind.RunUpgrade or TaskKind.Analyze }
            || ((Has(NodeRule.DemotionArchive.Id) || Has(NodeRule.UpgradeArchive.Id)) && !Has(ProblemCodes.Archiving));
    }
}
