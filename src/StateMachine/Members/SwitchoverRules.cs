using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Members;

/// <summary>Who a switchover goes to.</summary>
/// <param name="Candidate">The candidate, or null when nobody is fit.</param>
/// <param name="Refusal">Why nobody is, with every member's reason; empty otherwise.</param>
public sealed record SwitchoverChoice(NodeName? Candidate, string Refusal);

/// <summary>Fitness of members for a planned change of the primary.</summary>
public static class SwitchoverRules
{
    /// <summary>How long a candidate gets to catch up before the primary stops, and again to answer in the election, in milliseconds.</summary>
    internal const long CandidateWaitMs = 10_000;

    /// <summary>The state as if no member had replication lag.</summary>
    /// <param name="state">The applied state.</param>
    public static ClusterState WithoutLag(ClusterState state) =>
        state.Leadership is Led led ? state with { Leadership = led with { Lease = led.Lease with { KnownLsn = default } } } : state;

    /// <summary>Chooses the named candidate if it is fit, or the best member.</summary>
    /// <param name="state">The applied state.</param>
    /// <param name="leader">The present primary.</param>
    /// <param name="request">The request.</param>
    /// <param name="timeline">The primary's timeline.</param>
    /// <param name="primaryRuns">Whether the primary still runs; once it is stopped nobody streams from it any more.</param>
    public static SwitchoverChoice Choose(ClusterState state, NodeName leader, HandoverRequest request, TimelineId timeline, bool primaryRuns) =>
        Choose(state, leader, request.Candidate, timeline, primaryRuns, null);

    /// <summary>The same, within one site.</summary>
    /// <param name="state">The applied state.</param>
    /// <param name="leader">The present primary.</param>
    /// <param name="candidate">The only member wanted; null for the best.</param>
    /// <param name="timeline">The primary's timeline.</param>
    /// <param name="primaryRuns">Whether the primary still runs.</param>
    /// <param name="site">The site to go to; null prefers the primary's among equals.</param>
    public static SwitchoverChoice Choose(ClusterState state, NodeName leader, NodeName? candidate, TimelineId timeline, bool primaryRuns, string? site)
    {
        string? preferred = site ?? (state.Members.TryGetValue(leader, out Member? primary) ? MemberTags.Of(primary.Report).Site : null);
        bool IsLocal(Member member) => preferred is not null && MemberTags.Of(member.Report).Site == preferred;
        List<Member> fit = [];
        List<string> refusals = [];
        foreach (Member member in state.Members.Values)
        {
            if (member.Name == leader || (candidate is { } named && member.Name != named) || (site is not null && !IsLocal(member))) continue;
            if (WhyUnfit(state, member, timeline, primaryRuns) is { } reason) refusals.Add($"{member.Name}: {reason}");
            else fit.Add(member);
        }
        if (candidate is { } wanted && !state.Members.ContainsKey(wanted)) return new(null, $"candidate {wanted} is not a member of the cluster");
        if (fit.Count == 0)
            return new(
                null, refusals.Count == 0
                    ? "no good candidates have been found: the cluster has no other member"
                    : $"no good candidates have been found: {string.Join("; ", refusals)}");
        fit.Sort((left, right) =>
        {
            // Both will have everything when the primary has stopped.
            int order = MemberTags.Of(left.Report).HasUnreadyFeeds.CompareTo(MemberTags.Of(right.Report).HasUnreadyFeeds);
            if (order == 0) order = right.Report.ReachedLsn.CompareTo(left.Report.ReachedLsn);
            if (order == 0) order = IsLocal(right).CompareTo(IsLocal(left));
            if (order == 0) order = MemberTags.Of(right.Report).FailoverPriority.CompareTo(MemberTags.Of(left.Report).FailoverPriority);
            return order != 0 ? order : left.Name.CompareTo(right.Name);
        });
        return new(fit[0].Name, "");
    }

    /// <summary>Whether any other member could take over from a leader that does not run.</summary>
    /// <param name="state">The applied state.</param>
    /// <param name="leader">The leader.</param>
    /// <param name="timeline">Its timeline.</param>
    public static bool IsFailoverPossible(ClusterState state, NodeName leader, TimelineId timeline)
    {
        foreach (Member member in state.Members.Values)
            // A member in maintenance leads when nobody else can.
            if (member.Name != leader && WhyUnfit(state, member with { Maintenance = null }, timeline, false) is null) return true;
        return false;
    }

    /// <summary>Why a member cannot take over, or null when it can.</summary>
    /// <param name="state">The applied state.</param>
    /// <param name="member">The member.</param>
    /// <param name="timeline">The primary's timeline.</param>
    /// <param name="primaryRuns">Whether the primary still runs, so that a fit member streams from it.</param>
    public static string? WhyUnfit(ClusterState state, Member member, TimelineId timeline, bool primaryRuns = true)
    {
        MemberReport report = member.Report;
        if (member.Presence != MemberPresence.Alive) return "the agent is not reporting";
        if (member.Maintenance is { } order && !Fitness.IsWanted(state, member.Name)) return order.After("the member was put into node maintenance");
        if (report.State != PostgresState.Running) return "PostgreSQL is not running";
        if (report.Role != PostgresRole.Replica) return "the member is not a replica yet";
        if ((NonVoterRules.WhyNotPromoted(state, member.Name) ?? Fitness.WhyDeclines(report)) is { } declines) return declines;
        if (primaryRuns && report.ReplicationState != "streaming") return "the member is not streaming from the leader";
        if (report.Timeline < timeline) return $"the member is on timeline {report.Timeline}, behind the leader's timeline {timeline}";
        if (timeline.IsKnown && report.Timeline > timeline) return $"the member is on timeline {report.Timeline}, ahead of the leader's timeline {timeline}";
        if ((Fitness.Refusal(state, member.Name, report.Incarnation) ?? Fitness.OffLineage(state, report.Timeline, null)) is { } barred)
            return barred.Why.Sentence;
        // As in an election, a standby that confirms every commit has them all. Its last report may be older than the primary's position.
        if (state.Sync.Quorum == 0 && state.Sync.Contains(member.Name, report.Incarnation)) return null;
        long lag = Lsn.Lag(report.ReachedLsn, state.Lease?.KnownLsn ?? default);
        long limit = state.Settings.MaximumLagOnFailover;
        return lag > limit ? $"replication lag is {lag} bytes; maximum_lag_on_failover is {limit}" : null;
    }
}
