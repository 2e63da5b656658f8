using System.Text.RegularExpressions;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Conditions;

/// <summary>How urgent a problem is.</summary>
public enum Severity
{
    /// <summary>A repair or a planned change is in progress, or a setting has no effect.</summary>
    Info,
    /// <summary>A member is impaired, or a later failover, restart or restore is at risk.</summary>
    Warning,
    /// <summary>Clients or data are affected now, or a protection of the data is gone.</summary>
    Critical,
}

/// <summary>What a problem says about backups and clones that were taken from its member.</summary>
public enum Copies
{
    /// <summary>Nothing.</summary>
    Trusted,
    /// <summary>The newest backup may be wrong. The present primary reports that, and may itself be sound.</summary>
    BackupsDamaged,
    /// <summary>The member's data may be wrong, and so may be every copy of it.</summary>
    Damaged,
}

/// <summary>A row of the catalog.</summary>
/// <param name="Code">The stable code.</param>
/// <param name="Severity">The severity of the problem.</param>
/// <param name="Rank">The effect on elections and on the choice of synchronous standbys.</param>
/// <param name="Copies">Whether backups and clones of the member can be trusted.</param>
/// <param name="HiddenBy">The cause that displays show in its place.</param>
/// <param name="Cause">The meaning of the code, in Markdown.</param>
/// <param name="NextStep">What the operator does, in Markdown with links into the manual.</param>
public sealed partial record ConditionKind(
    string Code, Severity Severity, Rank Rank, Copies Copies, HiddenBy HiddenBy, string Cause, string NextStep)
{
    /// <summary>The next step, with the path of a page in place of each link.</summary>
    public string PlainNextStep => Link().Replace(NextStep.Replace('`', '\''), "${text} (docs/${page})");

    [GeneratedRegex(@"\[(?<text>[^]]+)\]\((?<page>[^)]+)\)")]
    private static partial Regex Link();
}

/// <summary>Every condition that the product reports. docs/problems.md is generated from this catalog.</summary>
public static class ConditionCatalog
{
    private static readonly Dictionary<string, ConditionKind> Kinds = ClusterConditionKinds.Rows()
        .Concat(ReplicationConditionKinds.Rows())
        .Concat(DataConditionKinds.Rows())
        .ToDictionary(static kind => kind.Code);

    /// <summary>All rows, ordered by code.</summary>
    public static IEnumerable<ConditionKind> All => Kinds.Values.OrderBy(static kind => kind.Code, StringComparer.Ordinal);

    /// <summary>The row of a code. During a rolling upgrade, a newer member can report a code that has no row here.</summary>
    public static ConditionKind Of(string code) => Kinds.GetValueOrDefault(code)
        ?? new(code, Severity.Warning, Rank.None, Copies.Trusted, HiddenBy.Nothing,
            "A newer agent has reported this code.", "Follow the message.");

    /// <summary>The code among the problems of one member that hides <paramref name="code"/>, or null.</summary>
    public static string? CauseAmong(IEnumerable<MemberProblem> problems, string code) =>
        Of(code).HiddenBy.Code is { } cause && problems.Any(problem => problem.Code == cause) ? cause : null;

    /// <summary>Whether a member reports no problem that a clone or a backup would inherit.</summary>
    public static bool HasSoundData(MemberReport report) =>
        report.Problems.Items.All(static problem => Of(problem.Code).Copies != Copies.Damaged);
}
