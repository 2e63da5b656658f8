using System.Globalization;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Output;

/// <summary>Operations as text.</summary>
internal static class OperationText
{
    public static string Title(OperationInfo operation) => $"Operation {operation.Id} ({operation.Kind})";

    public static string Step(OperationInfo operation) => (operation.Step, operation.Member) switch
    {
        (var step, null) => step,
        ("switchover", var member) => $"switchover from {member}",
        ("inspect" or "catch-up" or "members", _) => operation.Step,
        var (step, member) => $"{step} {member}",
    };

    public static string Progress(OperationInfo operation) =>
        operation.WaitingFor is { } reason ? $"{Step(operation)}: waiting for {reason}" : Step(operation);

    public static string Outcome(OperationInfo operation) =>
        $"{Title(operation)} {(operation.Status == "cancelled" ? "was " : "")}{operation.Status}: {operation.Result}";

    public static string Findings(OperationInfo operation) => string.Concat((operation.Findings ?? []).Select(static finding => $"  {finding}\n"));

    public static string Plan(OperationPlanResponse plan) => "Plan:\n" + string.Concat(plan.Plan.Select(static (step, i) => $"  {i + 1}. {step}\n"));

    public static string Table(IReadOnlyList<OperationInfo> operations) => operations.Count == 0
        ? "The cluster has no operations.\n"
        : PrettyTable.Draw("",
            [("ID", Align.Right), ("Kind", Align.Left), ("Status", Align.Left), ("Step", Align.Left), ("Started", Align.Left), ("Requested by", Align.Left)],
            [.. operations.Select(static one => new[]
                { one.Id.ToString(CultureInfo.InvariantCulture), one.Kind, one.Status, Step(one), ApiTime.Text(one.Started), one.By ?? "" })]) + "\n";

    public static string Details(OperationInfo operation)
    {
        (string Label, string? Value)[] lines =
        [
            ("Status", operation.Status), ("Parameters", SettingJson.Write(operation.Parameters)), ("Requested by", operation.By), ("Reason", operation.Reason),
            ("Started", ApiTime.Text(operation.Started)), ("Step", Step(operation)), ("Waiting for", operation.WaitingFor),
            ("Step deadline", operation.Deadline is { } deadline ? ApiTime.Text(deadline) : null),
            ("Ended", operation.Ended is { } ended ? ApiTime.Text(ended) : null), ("Result", operation.Result),
        ];
        return $"{Title(operation)}\n"
            + string.Concat(lines.Where(static line => line.Value is not null).Select(static line => $"  {line.Label + ":",-15}{line.Value}\n"))
            + Findings(operation);
    }
}
