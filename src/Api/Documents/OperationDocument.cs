using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Api.Json;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Operations;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Api.Documents;

/// <summary>An operation as the API shows it. Every node runs the planner to say what the operation waits for.</summary>
internal static class OperationDocument
{
    public static OperationInfo Build(Operation operation, ClusterState state, DateTimeOffset now, bool isProven)
    {
        Operation shown = isProven ? operation : PublicRecords.Of(operation);
        bool runs = operation.Status == OperationStatus.Running;
        return new(operation.Id, operation.Kind, operation.Status.ToString().ToLowerInvariant(),
            SettingJson.ParseObject(shown.Parameters, new List<ConfigurationProblem>()) ?? SettingMap.Empty, Time(operation.StartedUnixMs),
            operation.Step.Name,
            Member: operation.Step.Node?.Value,
            WaitingFor: Given(OperationRules.WaitsFor(operation, new(state, now.ToUnixTimeMilliseconds()))),
            Deadline: runs ? Time(operation.DeadlineUnixMs) : null,
            Recloned: Omitted.IfEmpty(operation.Step.Tasks.Where(static task => task is { Reclones: true, State: not TaskState.Failed })
                .Select(static task => task.Node.Value)),
            Ended: runs ? null : Time(operation.ChangedUnixMs),
            Result: Given(operation.Reason),
            By: Given(shown.By?.Name),
            Reason: Given(shown.By?.Reason),
            Findings: Omitted.IfEmpty(operation.Step.Tasks.Where(static task => task.State == TaskState.Done).SelectMany(
                static task => task.Reason.Split('\n', StringSplitOptions.RemoveEmptyEntries), static (task, line) => $"{task.Node}: {line}")));
    }

    private static string Time(long unixMs) =>
        PythonTime.IsoFormat(DateTimeOffset.FromUnixTimeMilliseconds(Math.Clamp(unixMs, 0, DateTimeOffset.MaxValue.ToUnixTimeMilliseconds())));

    private static string? Given(string? text) => string.IsNullOrEmpty(text) ? null : text;
}
