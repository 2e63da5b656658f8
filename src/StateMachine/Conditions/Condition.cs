using System.Collections.Immutable;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Conditions;

/// <summary>The state of a condition that is not ok.</summary>
public enum ConditionStatus
{
    /// <summary>The check has found the problem.</summary>
    Problem,
    /// <summary>The check has no result, for example because it times out.</summary>
    NotChecked,
}

/// <summary>Where a condition comes from. The released JSON keys and metrics each show one source.</summary>
public enum ConditionSource
{
    /// <summary>The health of one member, as in <c>raft.problems</c>.</summary>
    Member,
    /// <summary>A setup that works but is insecure or too small, as in <c>raft.warnings</c>.</summary>
    Setup,
    /// <summary>A conclusion from the state of the whole cluster.</summary>
    Cluster,
}

/// <summary>A condition of the <see cref="ConditionCatalog"/> that is not ok.</summary>
/// <param name="Source">Where the condition comes from.</param>
/// <param name="Code">The code in the catalog.</param>
/// <param name="Message">What was found, and the next step.</param>
/// <param name="Members">The nodes that the condition is about. Empty for the whole cluster.</param>
/// <param name="Status">Whether the check has a result.</param>
public sealed record Condition(
    ConditionSource Source,
    string Code,
    string Message,
    ImmutableArray<NodeName> Members,
    ConditionStatus Status = ConditionStatus.Problem)
{
    /// <summary>The code of a condition that is the cause of this one, or null.</summary>
    public string? HiddenBy { get; init; }

    /// <summary>Whether displays show the condition beside its member.</summary>
    public bool IsMemberProblem => Source == ConditionSource.Member && Status == ConditionStatus.Problem;

    /// <summary>The status, the message and the code.</summary>
    public string Text =>
        (Status == ConditionStatus.NotChecked ? "not checked: " : "") + new MemberProblem(Code, Message).Describe();

    /// <summary>The condition as one line, with the nodes that it is about.</summary>
    public string Describe() => Members.IsEmpty ? Text
        : IsMemberProblem ? $"{Members[0]} reports: {Text}"
        : $"{string.Join(", ", Members)}: {Text}";
}
