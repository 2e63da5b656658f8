using System.Collections.Immutable;
using System.Text.Json;
using Patroni.Raft.Agent.Node;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Narrative;
using Patroni.Raft.StateMachine.Operations;
using Patroni.Raft.StateMachine.Sites;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Api.Documents;

/// <summary>
/// What <c>patroni-raft explain</c> prints as JSON, and who could take over now. The command asks every voter; this node tells what it sees itself.
/// </summary>
internal sealed class ExplainDocument(INode node)
{
    private const long LeastSilenceMs = 3_000;
    private Told told = new([], []);

    public ExplainResponse Build(StatusView view, Trend trend, DateTimeOffset time, long limit, bool withRequests)
    {
        ClusterState state = view.State;
        long? leaseAgeMs = LeaseAgeMs(view.Origin);
        Situation now = SituationOf(view, trend, time.ToUnixTimeMilliseconds(), leaseAgeMs);
        HandoverOffer offer = HandoverOffer.Of(state, now);
        ImmutableArray<SiteVerdict> sites = SiteSurvival.Assess(state);
        return new(
            Now: new(now.Kind.ToString(), now.Headline, now.Reasons,
                now.Failover is { } failover ? new(failover.Candidate?.Value, failover.InMs) : null,
                now.NextSteps?.Select(InfoOf).ToList(),
                Omitted.IfEmpty(UndoneRestore.Of(state).Select(static undone => new UndoneRestoreInfo(undone.Candidate.Value, undone.Message))),
                now.Health.ToString(), Omitted.IfEmpty(now.Outlook), PresentLeader(view, now)?.Value),
            Takeover: [.. state.Members.Values.Where(member => member.Name != state.Leader).Select(member => InfoOf(state, member, now))],
            Changes: [.. Stories(state.Events).Take((int)Math.Min(limit, int.MaxValue))
                .Select(story => withRequests ? story : story with { Requests = null })
                .Select(static story => JsonSerializer.SerializeToElement(story, StoryJson.Default.LeadershipStory))],
            LeaseAgeMs: leaseAgeMs,
            LastId: state.EventCount,
            Successor: Takeover.Assess(state, TakeoverPurpose.AutomaticFailover).Best(ObstacleKind.Lag)?.Value,
            Problem: Takeover.Problem(state) is { } problem ? new(problem.Code, problem.Message, [$"{state.Leader}"]) : null,
            Sites: Omitted.IfEmpty(sites.Select(verdict => InfoOf(state, verdict))),
            WithoutSite: sites.IsEmpty ? null : Omitted.IfEmpty(SiteSurvival.Unplaced(state).Select(static node => node.Value)),
            SiteReturn: SiteChoice.IsAway(state)
                ? $"{state.Leader} is not in preferred_site {state.Settings.Sites.Preferred}: "
                    + (AutomaticSwitchover.WhyNoReturn(state, time.ToUnixTimeMilliseconds()) ?? "the return follows after preferred_site_delay")
                : null,
            FailoverLimit: LimitOf(state),
            Handover: new(offer.Kind?.ToString(), Omitted.IfEmpty(offer.Choices.Select(InfoOf))),
            OutdatedMs: IsolatedView.Applies(view.Snapshot) ? view.Snapshot.GroupSilentMs : null);
    }

    private Situation SituationOf(StatusView view, Trend trend, long unixMs, long? leaseAgeMs)
    {
        (NodeSnapshot snapshot, ClusterState state) = (view.Snapshot, view.State);
        Situation now = Situations.Of(state, state.Events, Voters(view), unixMs, leaseAgeMs, new()
        {
            Conditions = ProblemsDocument.Conditions(snapshot),
            // A node outside the topology is not asked for an acknowledgement, so it cannot tell.
            MayBeFailsafe = snapshot.FailsafeIsActive
                || (!state.FailsafeTopology.IsEmpty && !state.FailsafeTopology.ContainsKey(snapshot.Self)),
            // A replica whose position has moved reports within loop_wait.
            EarlierLeaderLsn = trend.LeaderLsnAt(unixMs - 2 * state.Settings.LoopWaitMs),
        });
        // The advice for a lost quorum would create a second primary here.
        return snapshot.Report.Findings.Find(ProblemCodes.Superseded) is { } left
            ? new(now.Kind, $"{snapshot.Self} has left its Raft group", [$"{left.Message}."])
            : now;
    }

    private static NodeName? PresentLeader(StatusView view, Situation now)
    {
        bool isHeld = now.Kind == SituationKind.NoQuorum
            ? view.Snapshot.FailsafeIsActive
            : now.Failover is null && StateReadings.LeaderReports(view.State);
        return isHeld ? view.State.Leader : null;
    }

    private static FailoverLimitInfo? LimitOf(ClusterState state)
    {
        int quorumFailures = (state.Peers.Values.Count(static peer => !peer.IsNonVoter) - 1) / 2;
        FailoverLimit limit = FailoverLimit.Of(state);
        return limit.HowToReach(quorumFailures) is { } remedy ? new(limit.Failures, quorumFailures, remedy) : null;
    }

    private static SiteLossInfo InfoOf(ClusterState state, SiteVerdict verdict) => new(
        verdict.Site, verdict.Obstacle is null, verdict.HasMajority,
        verdict.Outage is { } outage ? outage
        : verdict.Leader == state.Leader ? $"after the loss of site {verdict.Site}, {verdict.Leader} would stay the leader"
        : $"after the loss of site {verdict.Site}, {verdict.Leader} would take over"
            + (state.Sync.Leader is null ? ", and the latest commits could be lost" : ""),
        verdict.Leader?.Value);

    private long? LeaseAgeMs(NodeSnapshot snapshot) =>
        snapshot is { State.Lease: not null, LeaseAtMs: > 0 } ? Math.Max(0, node.NowMs - snapshot.LeaseAtMs) : null;

    private static NextStepInfo InfoOf(NextStep step) =>
        new(step.Kind.ToString(), step.Purpose, step.Loss, step.Command, step.Member?.Value, step.Revokes?.Value);

    private static TakeoverInfo InfoOf(ClusterState state, Member member, Situation now)
    {
        bool hasQuorum = now.Kind != SituationKind.NoQuorum;
        TakeoverObstacle? unfit = hasQuorum
            ? Succession.ObstacleOf(state, member, isLeaderLost: now.Failover is not null)
            : LostQuorum.Obstacle;
        bool isKnown = hasQuorum && member.Presence == MemberPresence.Alive;
        Lsn position = member.Report.ReachedLsn;
        NodeName leader = state.Leader ?? default;
        NodeName upstream = WalSources.Of(state, member.Name, member.Report.Tags.ReplicateFrom, leader);
        return new(member.Name.Value, Fit: unfit is null, Reason: unfit?.Reason, Code: unfit?.Code,
            ReplayLag: isKnown ? Takeover.ReplayLag(member.Report) : null,
            Synchronous: state.Settings.SynchronousMode != SynchronousMode.Off && state.Sync.Contains(member.Name, member.Report.Incarnation),
            Lag: isKnown && position.IsValid ? Lsn.Lag(position, StateReadings.LeaderLsn(state)) : null,
            Upstream: upstream == leader ? null : upstream.Value);
    }

    /// <summary>Nobody, while this node knows a leader of the Raft group: then there is a quorum, whoever is missing.</summary>
    private ImmutableArray<VoterHealth> Voters(StatusView view)
    {
        if (view.Snapshot.Raft.LeaderAddress.Length > 0) return [];
        // Without a Raft leader, the voters ask each other for votes far more often.
        long limitMs = Math.Max(LeastSilenceMs, view.State.Settings.TtlMs / 3);
        return [.. node.RaftMembers.Select(member =>
            new VoterHealth(member.Name.Length > 0 ? member.Name : member.Address, member.LastSeenMs <= limitMs, false))];
    }

    /// <summary>Told anew only when something happened: a console asks every other second. Every client gets the masks.</summary>
    private ImmutableArray<LeadershipStory> Stories(ImmutableArray<EventRecord> events)
    {
        Told known = Volatile.Read(ref told);
        if (known.Events != events)
            Volatile.Write(ref told, known = new(events, LeadershipStories.Tell([.. events.Select(PublicRecords.WithMasks)])));
        return known.Stories;
    }

    private sealed record Told(ImmutableArray<EventRecord> Events, ImmutableArray<LeadershipStory> Stories);
}
