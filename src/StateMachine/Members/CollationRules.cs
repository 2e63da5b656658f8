using System.Collections.Immutable;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Members;

/// <summary>A collation in use, with the version in the catalog and the version of the member's library.</summary>
public sealed record CollationVersion(string Database, string Name, string Recorded, string Actual)
{
    /// <summary>The key in <see cref="CollationFacts.Libraries"/>; empty for a collation that PostgreSQL implements itself.</summary>
    public string Library { get; init; } = "";
}

/// <summary>The result of a member's collation check.</summary>
/// <param name="Mismatches">The collations whose two versions differ.</param>
/// <param name="LibcVersion">See <see cref="MemberReport.LibcVersion"/>.</param>
public sealed record CollationFacts(ImmutableArray<CollationVersion> Mismatches, string? LibcVersion)
{
    /// <summary>The key of the C library in <see cref="Libraries"/>.</summary>
    public const string Libc = "glibc";

    /// <summary>No database depends on a library, or the member has not checked it.</summary>
    public static ImmutableSortedDictionary<string, string> NoLibraries { get; } =
        ImmutableSortedDictionary.Create<string, string>(StringComparer.Ordinal);

    /// <summary>No round has had a result, so the member's earlier report stays valid.</summary>
    public static CollationFacts Unread { get; } = new([], null) { IsRead = false };

    /// <summary>False if only <see cref="Gap"/> is known.</summary>
    public bool IsRead { get; private init; } = true;

    /// <summary>
    /// The member's versions of the libraries on which a database depends: one for glibc, and one for each ICU locale.
    /// Unlike <see cref="Mismatches"/>, they do not change when an operator refreshes the recorded versions.
    /// </summary>
    public ImmutableSortedDictionary<string, string> Libraries { get; init; } = NoLibraries;

    /// <summary>Which databases were not checked and why, with the next step. Null if the check is complete.</summary>
    public string? Gap { get; init; }
}

/// <summary>
/// Judges members whose libraries may sort text differently than the indexes expect. The primary's libraries
/// decide the order of every index entry that it writes, whichever versions the catalog has recorded.
/// </summary>
public static class CollationRules
{
    private const string Guide = "see 'Upgrade the operating system' in docs/maintenance.md";

    /// <summary>Whether the member has reported <see cref="ProblemCodes.Collation"/>.</summary>
    public static bool HasMismatch(ClusterState state, NodeName? node) => Reported(state, node) is not null;

    /// <summary>
    /// Whether a database depends on a library that has another version on the member than on the primary. Such a member
    /// gets no readers, and leads only as a last resort or at an operator's request. An unchecked library does not count.
    /// </summary>
    public static bool DiffersFromPrimary(ClusterState state, NodeName node)
    {
        if (state.FeatureLevel < FeatureLevels.ProfileLevel) return false;
        if (!state.IsStandbyCluster) return Difference(state, node, LibrariesOf(state, node)) is not null;
        // The primary of a standby cluster is no member, so only the catalog tells its versions, from PostgreSQL 15 on.
        // If no member has those versions, they may merely be outdated.
        return HasMismatch(state, node) && HasMatchingMember(state);
    }

    private static bool HasMatchingMember(ClusterState state) => state.Members.Values.Any(member =>
        member.Report.ServerVersion >= 150_000 && !LibrariesOf(state, member.Name).IsEmpty && !HasMismatch(state, member.Name));

    /// <summary>The value of <see cref="MemberReport.Libraries"/>. It stays until a restarted agent has its first result.</summary>
    internal static ValueList<NamedValue> Libraries(ClusterState state, NodeName self, CollationFacts? facts) =>
        facts is not { IsRead: true } ? LibrariesOf(state, self) : [.. facts.Libraries.Select(static one => new NamedValue(one.Key, one.Value))];

    /// <summary>The warning to which an operator consents before a planned promotion.</summary>
    public static string Warning(string member) =>
        $"{member} has other collation versions. If {member} is promoted, indexes on text can miss rows and accept "
        + $"duplicate keys until you rebuild them; {Guide}";

    /// <summary>The member's problem, or null. The reported problem stays until a restarted agent has its first result.</summary>
    internal static MemberProblem? Problem(ClusterState state, NodeName self, CollationFacts? facts)
    {
        if (facts is not { IsRead: true }) return Reported(state, self);
        string? difference = facts.Mismatches is [var first, ..]
            ? $"collation \"{first.Name}\" in database {first.Database} has {(first.Actual.Length > 0 ? $"version {first.Actual}" : "no library")} "
                + $"here, but {first.Recorded} is recorded"
                + (facts.Mismatches.Length > 1 ? $" ({facts.Mismatches.Length} mismatches in all)" : "")
            : Difference(state, self, Libraries(state, self, facts)) ?? DifferenceToLeader(state, self, facts.LibcVersion);
        string effect = DiffersFromPrimary(state, self) ? ", and it gets no readers" : "";
        return difference is null ? null
            : new(ProblemCodes.Collation, $"{difference}, so indexes on text can give wrong results on this member{effect}; {Guide}");
    }

    /// <summary>Why the check is incomplete. Empty if it is complete.</summary>
    internal static MemberProblem[] NotChecked(CollationFacts? facts) =>
        facts?.Gap is { } gap ? [new(ProblemCodes.Collation, gap)] : [];

    /// <summary>The value of <see cref="MemberReport.LibcVersion"/>.</summary>
    internal static string? LibcVersion(ClusterState state, NodeName self, CollationFacts? facts) =>
        facts is not { IsRead: true } ? state.Members.GetValueOrDefault(self)?.Report.LibcVersion : facts.LibcVersion;

    private static ValueList<NamedValue> LibrariesOf(ClusterState state, NodeName node) =>
        state.Members.GetValueOrDefault(node)?.Report.Libraries ?? [];

    private static string? Difference(ClusterState state, NodeName self, ValueList<NamedValue> own)
    {
        // A winner has written nothing before its promotion, so the member that was promoted last stays the reference.
        if (state.IsStandbyCluster || state.LatestPromotion?.Node is not { } primary || primary == self) return null;
        foreach ((string library, string expected) in LibrariesOf(state, primary))
        {
            if (own.FirstOrDefault(one => one.Name == library) is { Value: var version } && version != expected)
                return $"{library} has version {version} here, but {expected} on {primary}";
        }
        return null;
    }

    private static string? DifferenceToLeader(ClusterState state, NodeName self, string? own)
    {
        // The election needs the result, so the former leader stays the reference during a vacancy.
        if (own is null || (state.Leader ?? state.Vacancy?.FormerHolder) is not { } leader || leader == self) return null;
        return state.Members.GetValueOrDefault(leader)?.Report.LibcVersion is { } expected && expected != own
            ? $"glibc has version {own} here, but {expected} on {leader}"
            : null;
    }

    private static MemberProblem? Reported(ClusterState state, NodeName? node) => node is { } name
        ? state.Members.GetValueOrDefault(name)?.Report.Findings.Find(ProblemCodes.Collation)
        : null;
}
