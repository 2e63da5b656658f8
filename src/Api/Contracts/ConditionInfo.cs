using Patroni.Raft.StateMachine.Conditions;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Api.Contracts;

/// <summary>A condition that is not ok.</summary>
public sealed record ConditionInfo(
    [Doc("Stable between versions.")] string Code,
    [Doc("problem or not_checked.")] string Status,
    [Doc("critical, warning or info: the severity of the problem that the code names.")] string Severity,
    [Doc("member, setup or cluster.")] string Source,
    [Doc("The nodes that the condition is about. Empty for the whole cluster.")] IReadOnlyList<string> Members,
    string Message,
    [Doc("The general advice for the problem. The message has the advice for this case.")] string NextStep,
    [Doc("The code of the condition that causes this one. Displays show only the cause.")] string? HiddenBy = null)
{
    private const string Problem = "problem", NotChecked = "not_checked";

    /// <summary>A condition with its row of the catalog.</summary>
    public static ConditionInfo Of(Condition condition)
    {
        ConditionKind kind = ConditionCatalog.Of(condition.Code);
        return new(
            condition.Code,
            condition.Status == ConditionStatus.NotChecked ? NotChecked : Problem,
            kind.Severity.ToString().ToLowerInvariant(),
            condition.Source.ToString().ToLowerInvariant(),
            [.. condition.Members.Select(static member => member.Value)],
            condition.Message,
            kind.PlainNextStep,
            condition.HiddenBy);
    }

    /// <summary>The condition in the core's type.</summary>
    public Condition ToCondition() => new(
        Enum.TryParse(Source, ignoreCase: true, out ConditionSource source) ? source : ConditionSource.Cluster,
        Code,
        Message,
        [.. Members.Select(static name => new NodeName(name))],
        Status == NotChecked ? ConditionStatus.NotChecked : ConditionStatus.Problem)
    { HiddenBy = HiddenBy };
}
