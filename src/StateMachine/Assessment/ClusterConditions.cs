using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Backups;
using Patroni.Raft.StateMachine.Conditions;
using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Sites;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Tls;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Assessment;

/// <summary>What the node that is asked knows in addition to the replicated state.</summary>
/// <param name="UnixMs">Its wall clock.</param>
public sealed record ConditionInputs(long UnixMs)
{
    /// <summary>The size of the Raft group, including voters that have not registered. 0 if unknown.</summary>
    public int Voters { get; init; }

    /// <summary>The milliseconds since the last renewal of the lease. Null if unknown.</summary>
    public long? LeaseAgeMs { get; init; }

    /// <summary>The node's own report, which replaces the recorded one.</summary>
    public (NodeName Name, MemberReport Report)? Own { get; init; }

    /// <summary>Whether the node has been cut off for so long that the recorded reports prove nothing.</summary>
    public bool IsOutdated { get; init; }
}

/// <summary>Finds the conditions of a cluster that are not ok. Every display shows the result of this one function.</summary>
public static class ClusterConditions
{
    /// <summary>
    /// The absent members, the conditions of the other members, most important first for each member, and then those of
    /// the cluster.
    /// </summary>
    public static ImmutableArray<Condition> Of(ClusterState state, ConditionInputs inputs)
    {
        ImmutableArray<Condition> found = Find(state, inputs);
        // Without a quorum, no member is recorded as absent.
        bool lacksMember = inputs.IsOutdated || state.Members.Values.Any(static member => member.Presence == MemberPresence.Silent);
        return [.. found.Select(condition => condition with { HiddenBy = CauseOf(condition, found, lacksMember) })];
    }

    /// <summary>The problems of one member among the conditions.</summary>
    public static ProblemList ProblemsOf(IEnumerable<Condition> conditions, NodeName member) => new(
    [
        .. from condition in conditions
           where condition.IsMemberProblem && condition.Members.Contains(member)
           select new MemberProblem(condition.Code, condition.Message),
    ]);

    private static string? CauseOf(Condition condition, ImmutableArray<Condition> all, bool lacksMember)
    {
        HiddenBy rule = ConditionCatalog.Of(condition.Code).HiddenBy;
        if (rule == HiddenBy.AbsentMember)
            return lacksMember && condition.Status == ConditionStatus.NotChecked ? rule.Code : null;
        return all.Any(cause => cause.Code == rule.Code && cause.Status == ConditionStatus.Problem
            && cause.Members.SequenceEqual(condition.Members)) ? rule.Code : null;
    }

    private static ImmutableArray<Condition> Find(ClusterState state, ConditionInputs inputs)
    {
        List<Condition> found = [.. OfMembers(state, inputs), .. OfSetup(state, inputs.Voters)];
        if (inputs.IsOutdated) return [.. found];
        found.AddRange(OwnCertificateRules.Deviating(state).Select(static name => new Condition(
            ConditionSource.Cluster, ProblemCodes.MixedCertificates, "PostgreSQL has its own certificate here, but the managed one on "
            + "other members, so verifying clients can fail; remove its ssl_cert_file and ssl_key_file, or set them on all members", [name])));
        found.AddRange(AddressConditions.Of(state));
        found.AddRange(PathConditions.OfVirtualIps(state));
        // A leader that has stopped renewing may be lost, whatever its last report says.
        if (!found.Exists(static known => known.Code == ProblemCodes.LeaseOverdue)) found.AddRange(PathConditions.Of(state, inputs.UnixMs));

        // The primary reports most problems of the backups itself.
        return [.. found, .. OfCluster(state, inputs.UnixMs).Where(condition =>
            !found.Exists(known => known.IsMemberProblem && known.Code == condition.Code))];
    }

    private static IEnumerable<Condition> OfMembers(ClusterState state, ConditionInputs inputs)
    {
        foreach (Member member in state.Members.Values)
        {
            if (member is not { Presence: MemberPresence.Silent, Maintenance: null }) continue;
            if (inputs.IsOutdated || member.Name == inputs.Own?.Name) continue;
            yield return new(ConditionSource.Cluster, ProblemCodes.Absent,
                "the member has stopped reporting; check its host and its agent", [member.Name]);
        }

        if (inputs.LeaseAgeMs is { } age && Succession.Problem(state, age) is { } overdue)
            yield return new(ConditionSource.Member, overdue.Code, overdue.Message, [state.Leader!.Value]);

        foreach ((NodeName name, ProblemList findings) in FindingsOfNodes(state, inputs))
        {
            foreach (MemberProblem finding in findings.Items)
            {
                Condition condition = new(ConditionSource.Member, finding.Code, finding.Message, [name]);
                if (finding.Kind == FindingKind.Problem) yield return condition;
                if (finding.Kind == FindingKind.NotChecked) yield return condition with { Status = ConditionStatus.NotChecked };
                if (finding.Kind == FindingKind.Advisory) yield return condition with { Source = ConditionSource.Cluster };
            }
        }
    }

    /// <summary>The findings of the node that is asked, of the other members that report, and of the witnesses.</summary>
    private static IEnumerable<KeyValuePair<NodeName, ProblemList>> FindingsOfNodes(ClusterState state, ConditionInputs inputs)
    {
        IEnumerable<KeyValuePair<NodeName, ProblemList>> recorded = state.Members.Values
            .Where(static member => member.Presence == MemberPresence.Alive)
            .Select(static member => KeyValuePair.Create(member.Name, member.Report.Findings))
            .Concat(state.WitnessProblems ?? ImmutableSortedDictionary<NodeName, ProblemList>.Empty)
            .Where(node => !inputs.IsOutdated && node.Key != inputs.Own?.Name);
        return inputs.Own is { } own ? recorded.Prepend(new(own.Name, own.Report.Findings)) : recorded;
    }

    private static IEnumerable<Condition> OfSetup(ClusterState state, int voters)
    {
        IEnumerable<Condition> insecure =
            from member in state.Members.Values
            from finding in member.Report.Findings.OfKind(FindingKind.Insecure).Items
            group member.Name by finding.Code into members
            select new Condition(ConditionSource.Setup, members.Key, SecurityCodes.Message(members.Key), [.. members]);
        if (FaultTolerance.WhyNone(state, voters) is not { } tooFew) return insecure;
        ImmutableArray<NodeName> names = [.. state.Peers.Keys.Where(name => !state.IsNonVoter(name))];
        return insecure.Prepend(new(ConditionSource.Setup, FaultTolerance.Code, tooFew, names));
    }

    private static IEnumerable<Condition> OfCluster(ClusterState state, long unixMs)
    {
        MemberProblem?[] problems =
        [
            CandidateRank.OfImpairedPrimary(state),
            Takeover.Problem(state),
            FeatureLevelRules.Problem(state),
            FaultTolerance.SharedHost(state),
            MemberProblem.Of(ProblemCodes.SiteLoss, [.. SiteSurvival.Assess(state).Select(static site => site.Outage ?? "")]),
            .. BackupHealth.OfRecord(state, unixMs),
            BackupHealth.AwaitsSetup(state, discardsWal: false) ? BackupHealth.NotSetUp : null,
        ];
        return ProblemList.Of(problems).Items
            .Select(static problem => new Condition(ConditionSource.Cluster, problem.Code, problem.Message, []));
    }
}
