using System.Collections.Immutable;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Members;

/// <summary>A collation in use, with the version in the catalog and the version of the member's library.</summary>
public sealed record CollationVersion(string Database, string Name, string Recorded, string Actual);

/// <summary>The result of a member's collation check.</summary>
/// <param name="Mismatches">The collations whose two versions differ.</param>
/// <param name="LibcVersion">See <see cref="MemberReport.LibcVersion"/>.</param>
public sealed record CollationFacts(ImmutableArray<CollationVersion> Mismatches, string? LibcVersion)
{
    /// <summary>The databases that the agent could not query at two visits in a row.</summary>
    public ImmutableArray<string> UnreadDatabases { get; init; } = [];
}

/// <summary>
/// Judges members whose libraries may sort text differently than the indexes expect. Another version does not prove
/// another order, so a mismatch lowers a member's rank and never makes the member ineligible.
/// </summary>
public static class CollationRules
{
    private const string Guide = "see 'Upgrade the operating system' in docs/maintenance.md";

    /// <summary>Whether the member has reported <see cref="ProblemCodes.Collation"/>.</summary>
    public static bool HasMismatch(ClusterState state, NodeName? node) => Reported(state, node) is not null;

    /// <summary>The warning to which an operator consents before a planned promotion.</summary>
    public static string Warning(string member) =>
        $"{member} has other collation versions. If {member} is promoted, indexes on text can miss rows and accept "
        + $"duplicate keys until you rebuild them; {Guide}";

    /// <summary>The member's problem, or null. The reported problem stays until a restarted agent has its first result.</summary>
    internal static MemberProblem? Problem(ClusterState state, NodeName self, CollationFacts? facts)
    {
        if (facts is null) return Reported(state, self);
        string? difference = facts.Mismatches is [var first, ..]
            ? $"collation \"{first.Name}\" in database {first.Database} has {(first.Actual.Length > 0 ? $"version {first.Actual}" : "no library")} "
                + $"here, but {first.Recorded} is recorded"
                + (facts.Mismatches.Length > 1 ? $" ({facts.Mismatches.Length} mismatches in all)" : "")
            : DifferenceToLeader(state, self, facts.LibcVersion);
        return difference is null ? null
            : new(ProblemCodes.Collation, $"{difference}, so indexes on text can give wrong results on this member; {Guide}");
    }

    /// <summary>Why the check is incomplete. Empty if it is complete.</summary>
    internal static MemberProblem[] NotChecked(CollationFacts? facts)
    {
        if (facts is not { UnreadDatabases: [var first, ..] unread }) return [];
        string others = unread.Length > 1 ? $" and {unread.Length - 1} more" : "";
        return [new(ProblemCodes.Collation, $"the agent cannot read the collations of the database {first}{others}; "
            + "unless this member reports a broken database, make sure that pg_hba admits the superuser from this host "
            + "to every database")];
    }

    /// <summary>The value of <see cref="MemberReport.LibcVersion"/>.</summary>
    internal static string? LibcVersion(ClusterState state, NodeName self, CollationFacts? facts) =>
        state.FeatureLevel < FeatureLevels.CollationLevel ? null
        : facts is null ? state.Members.GetValueOrDefault(self)?.Report.LibcVersion
        : facts.LibcVersion;

    private static string? DifferenceToLeader(ClusterState state, NodeName self, string? own)
    {
        // The election needs the result, so the former leader stays the reference during a vacancy.
        if (own is null || (state.Leader ?? state.Vacancy?.FormerHolder) is not { } leader || leader == self) return null;
        return state.Members.GetValueOrDefault(leader)?.Report.LibcVersion is { } expected && expected != own
            ? $"glibc has version {own} here, but {expected} on {leader}"
            : null;
    }

    private static MemberProblem? Reported(ClusterState state, NodeName? node) => node is { } name
        ? state.Members.GetValueOrDefault(name)?.Report.Problems.Items.FirstOrDefault(static one => one.Code == ProblemCodes.Collation)
        : null;
}
