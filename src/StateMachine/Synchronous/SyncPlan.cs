using System.Collections.Immutable;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Synchronous;

/// <summary>One step towards the synchronous set that is wanted.</summary>
public abstract record SyncStep;

/// <summary>Change the set in the log.</summary>
/// <param name="Standbys">Its standbys, sorted by name.</param>
/// <param name="Quorum">How many further members of the set an election needs.</param>
public sealed record ChangeMembers(ImmutableArray<SyncMember> Standbys, int Quorum) : SyncStep;

/// <summary>
/// Set the names in PostgreSQL, prove that every process of it has them, and take a position of its WAL after that. Ordered for the names in force too, when
/// their proof is missing or too old.
/// </summary>
/// <param name="Names">The names.</param>
public sealed record ChangeNames(SyncNames Names) : SyncStep;

/// <summary>Nothing can be done before these standbys have what was written when commits began to wait for them.</summary>
/// <param name="For">The standbys; none when strict mode waits for any standby at all.</param>
public sealed record AwaitStandbys(ImmutableArray<NodeName> For) : SyncStep;

/// <summary>What a step is chosen from.</summary>
public sealed record SyncSituation
{
    /// <summary>The standbys of the set in the log, sorted by name.</summary>
    public required ImmutableArray<SyncMember> Members { get; init; }
    /// <summary>How many further members an election needs.</summary>
    public required int Quorum { get; init; }
    /// <summary>The names in force in PostgreSQL; none when it has some that are not the cluster's.</summary>
    public required SyncNames Names { get; init; }
    /// <summary>Whether every process of PostgreSQL was proven to have these names.</summary>
    public required bool IsProven { get; init; }
    /// <summary>Who had its present data when that was proven; what a standby confirms says nothing of data that it got later.</summary>
    public ImmutableArray<SyncMember> Witnessed { get; init; } = [];
    /// <summary>Who has flushed the position that was taken with the proof.</summary>
    public ImmutableArray<SyncMember> Passed { get; init; } = [];
    /// <summary>The standbys that are to be synchronous, sorted by name: they stream, and nothing speaks against them.</summary>
    public required ImmutableArray<SyncMember> Wanted { get; init; }
    /// <summary>
    /// The members whose confirmations must not count: another server or tool uses their name, or
    /// <c>synchronous_cross_site</c> excludes their site. They are never wanted.
    /// </summary>
    public ImmutableArray<NodeName> Barred { get; init; } = [];
    /// <summary>How many of the wanted standbys must have a commit.</summary>
    public required int Count { get; init; }
    /// <summary>Whether commits wait rather than go on without any standby.</summary>
    public bool IsStrict { get; init; }
}

/// <summary>
/// Finds the next step, at most one, between the set in the log, by which elections judge, and the names in PostgreSQL, by which commits are acknowledged.
/// <para>
/// What must hold at every moment: of the members of the set at most <c>quorum</c> lack an acknowledged commit. Then whoever wins with the answers of
/// <c>quorum</c> others has all of them. Commits that are acknowledged from now on keep it when <c>|members + names| &lt;= quorum + count</c>; those of the
/// past when all members but <c>quorum</c> have passed a position that was taken after the last one. A change of the set that is not weaker than the set
/// before needs neither.
/// </para>
/// <para>
/// PostgreSQL takes new names process by process, and each WAL sender releases commits by its own count but by everybody's priority (syncrep.c): while a
/// change is under way a commit may be acknowledged by the lower count out of both lists. Hence the names change only between values whose mixture is safe,
/// and the log makes room for it first. <c>tests/property</c> tries all of it.
/// </para>
/// </summary>
public static class SyncPlan
{
    /// <summary>The next step, or null when everything is as it is wanted.</summary>
    public static SyncStep? Next(SyncSituation now)
    {
        // Somebody changed the names behind the cluster's back: until commits wait again only the primary has them all.
        if (!Covers(now.Members.Length, now.Quorum, Union(now.Members, now.Names), now.Names)) return new ChangeMembers([], 0);
        if (now is { IsStrict: true, Wanted.IsEmpty: true }) return Block(now);
        int count = Math.Min(now.Count, now.Wanted.Length), quorum = now.Wanted.Length - count;
        var names = new SyncNames([.. now.Wanted.Select(static member => member.Node)], count);
        bool hasMembers = now.Quorum == quorum && now.Members.AsSpan().SequenceEqual(now.Wanted.AsSpan()), hasNames = now.Names == names;
        if (hasMembers && hasNames) return null;
        // While nothing is acknowledged the set comes first: no commit is ever acknowledged that only the primary may lead with.
        bool membersFirst = now.Names.IsBlocked && !hasMembers, mayOthersLead = now.Members.Length > now.Quorum;
        // A winner in quorum mode takes over a set that lets others lead and mostly covers the names that it wants: they are set at once then. For what was
        // acknowledged before, the election has shown that set to hold, and nothing was since; for what comes MayName sees to it. That the blocked names were
        // proven in recovery suffices: whoever releases commits of the new timeline began to stream it after the promotion, with the names in force by then.
        if (!hasNames && (!membersFirst || mayOthersLead) && MayName(now, names)) return new ChangeNames(names);
        if (!hasMembers && MayLog(now, now.Wanted, quorum)) return new ChangeMembers(now.Wanted, quorum);
        if (!hasNames && !membersFirst && MakeRoom(now, names) is { } room) return room;
        bool isWitnessed = now.IsProven && now.Wanted.All(member => now.Witnessed.Contains(member));
        return isWitnessed
            ? new AwaitStandbys([.. now.Wanted.Where(member => !now.Passed.Contains(member)).Select(static member => member.Node)])
            : new ChangeNames(now.Names);
    }

    /// <summary>Whether the names keep what the set promises, whatever is acknowledged under them.</summary>
    /// <param name="members">The standbys of the set.</param>
    /// <param name="quorum">Its quorum.</param>
    /// <param name="names">The names.</param>
    public static bool Covers(ImmutableArray<SyncMember> members, int quorum, SyncNames names) => Covers(members.Length, quorum, Union(members, names), names);

    private static bool Covers(int members, int quorum, int all, SyncNames names) => members <= quorum || names.IsBlocked || all <= quorum + names.Count;

    /// <summary>
    /// Strict mode without a wanted standby: commits keep waiting for the present names, except for a barred one.
    /// </summary>
    private static SyncStep Block(SyncSituation now)
    {
        ImmutableArray<NodeName> rest = now.Names.Standbys.RemoveAll(now.Barred.Contains);
        bool hasBarred = rest.Length < now.Names.Standbys.Length;
        if (now.Names.Count > 0 && !hasBarred) return new AwaitStandbys([]);
        SyncNames next = hasBarred && rest.Length >= now.Names.Count ? new(rest, now.Names.Count) : SyncNames.Blocked;
        return MayName(now, next) ? new ChangeNames(next) : hasBarred ? new ChangeNames(now.Names) : new AwaitStandbys([]);
    }

    /// <summary>Whether the names may change now: neither value, nor any mixture of both, may acknowledge what the set does not cover.</summary>
    private static bool MayName(SyncSituation now, SyncNames next)
    {
        // Nobody but the primary can lead: whatever is acknowledged, it has it.
        if (now.Members.Length <= now.Quorum) return true;
        if (!now.IsProven) return false;
        // Who waits for the placeholder releases nothing, so the other value alone counts; that the present one does is known here.
        if (next.IsBlocked) return true;
        if (now.Names.IsBlocked) return Covers(now.Members, now.Quorum, next);
        // From several to one that was among them: it is first by priority where its own WAL sender counts, and no other one has the new count.
        if (next is { Standbys: [var last], Count: 1 } && now.Names.Standbys.Contains(last) && now.Members is [var only] && only.Node == last) return true;
        return Union(now.Members, now.Names, next) <= now.Quorum + Math.Min(now.Names.Count, next.Count);
    }

    /// <summary>Whether the log may have this set now.</summary>
    private static bool MayLog(SyncSituation now, ImmutableArray<SyncMember> members, int quorum)
    {
        int added = members.Count(member => !now.Members.Contains(member));
        if (members.Length <= quorum || quorum >= now.Quorum + added) return true;
        return now.IsProven && Covers(members, quorum, now.Names)
            && members.Count(member => now.Witnessed.Contains(member) && now.Passed.Contains(member)) >= members.Length - quorum;
    }

    /// <summary>A set that is not weaker than the present one, and under which the names may change; null when it is in force already.</summary>
    private static ChangeMembers? MakeRoom(SyncSituation now, SyncNames names)
    {
        ImmutableArray<SyncMember> members =
            [.. now.Wanted.Concat(now.Members.Where(member => now.Wanted.All(other => other.Node != member.Node))).OrderBy(static member => member.Node)];
        int added = members.Count(member => !now.Members.Contains(member));
        int quorum = Math.Min(members.Length, Math.Max(now.Quorum + added, Union(members, now.Names, names) - Math.Min(now.Names.Count, names.Count)));
        return quorum == now.Quorum && members.AsSpan().SequenceEqual(now.Members.AsSpan()) ? null : new(members, quorum);
    }

    private static int Union(ImmutableArray<SyncMember> members, SyncNames names, SyncNames? others = null) =>
        members.Select(static member => member.Node).Concat(names.Standbys).Concat(others?.Standbys ?? []).Distinct().Count();
}
