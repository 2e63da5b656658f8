using System.Collections.Immutable;
using System.Text.Json.Serialization;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Narrative;

/// <summary>The commands with which an operator ends a wait of the cluster.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<NextStepKind>))]
public enum NextStepKind
{
    /// <summary><c>failover --candidate</c>.</summary>
    Failover,
    /// <summary><c>failover --candidate</c> with <c>--accept-data-loss</c>.</summary>
    FailoverWithDataLoss,
    /// <summary><c>resume</c>.</summary>
    Resume,
    /// <summary><c>unfence</c>.</summary>
    Unfence,
    /// <summary><c>raft expire</c>.</summary>
    ExpireLease,
}

/// <summary>One command that leads to a primary.</summary>
/// <param name="Kind">The kind of command.</param>
/// <param name="Member">The member that the command names, or null.</param>
/// <param name="Purpose">What the command achieves.</param>
/// <param name="Loss">The data that the command gives up; empty if it gives up none.</param>
public sealed record NextStep(NextStepKind Kind, NodeName? Member, string Purpose, string Loss)
{
    /// <summary>The leader whose non-expiring lease the command revokes, or null. Its PostgreSQL must be stopped.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public NodeName? Revokes { get; init; }

    /// <summary>The command line.</summary>
    public string Command => (Revokes is null || Kind == NextStepKind.ExpireLease ? "" : $"patroni-raft raft expire {Revokes} && ")
        + "patroni-raft " + Kind switch
        {
            NextStepKind.Failover => $"failover --candidate {Member}",
            NextStepKind.FailoverWithDataLoss => $"failover --candidate {Member} --accept-data-loss",
            NextStepKind.Resume => "resume",
            NextStepKind.ExpireLease => $"raft expire {Member}",
            _ => $"unfence {Member}",
        };

    /// <summary>The step as a sentence that ends with the command.</summary>
    public string Describe() => $"to {Purpose}{(Loss.Length > 0 ? $" ({Loss})" : "")}, "
        + $"{(Revokes is null ? "" : $"make sure that PostgreSQL is stopped on {Revokes}, and ")}run: {Command}";
}

/// <summary>Finds the operator's next steps by putting each possible request to the rules of the election.</summary>
public static class NextSteps
{
    /// <summary>The steps, with the smallest loss first. Empty unless the cluster waits for an operator.</summary>
    public static ImmutableArray<NextStep> Of(ClusterState state)
    {
        if (state.Restored is null)
        {
            if (state.Vacancy is not { } vacancy) return WhileLed(state);
            if (state.Settings.Pause) return [new(NextStepKind.Resume, null, "allow an automatic failover", ""), .. Replacements(state)];
            if (!HasNoWinner(state, vacancy)) return [];
        }
        return
        [
            .. state.Members.Values.Where(static member => member is { Presence: MemberPresence.Alive, Fence: not null })
                .Select(static member => new NextStep(NextStepKind.Unfence, member.Name, $"let {member.Name} become a candidate", "")),
            .. WinningFailovers(state),
        ];
    }

    /// <summary>The ways to replace the leader now, with the smallest loss first, also if the cluster would elect one by itself.</summary>
    internal static ImmutableArray<NextStep> Replacements(ClusterState state)
    {
        if (state.Restored is not null) return [.. WinningFailovers(state)];
        NodeName? lost = LeaderOutage.LostHolder(state);
        // Without a pause, the election follows at once.
        if (lost is not null && !state.Settings.Pause)
        {
            string loss = state.Sync.Leader is null ? "commits that no replica has received are lost" : "";
            return [new(NextStepKind.ExpireLease, lost, "start a leader election", loss) { Revokes = lost }];
        }
        // A request makes the running replicas answer, so their reports stand in for the answers that are missing.
        Vacancy vacancy = Takeover.ExpectedVacancy(state);
        IEnumerable<KeyValuePair<NodeName, Stand>> expected =
            from member in state.Members.Values
            where member is { Presence: MemberPresence.Alive, Report: { State: PostgresState.Running, Role: PostgresRole.Replica } }
                && member.Name != state.Leader && !vacancy.Declines.ContainsKey(member.Name)
            select KeyValuePair.Create(member.Name, CandidacyOf(state, member));
        ClusterState answered = state with { Leadership = new Vacant(vacancy with { Stands = vacancy.Stands.SetItems(expected) }) };
        return
        [
            .. from step in WinningFailovers(answered)
               where step.Member != state.Leader && (lost is not null
                   || IsAccepted(state, state.Members[step.Member!.Value], step.Kind == NextStepKind.FailoverWithDataLoss))
               select step with { Revokes = lost },
        ];
    }

    /// <summary>A lease that does not expire waits for an operator. So does a stopped primary during a pause.</summary>
    private static ImmutableArray<NextStep> WhileLed(ClusterState state)
    {
        if (!state.AwaitsParkedLeader && LeaderOutage.LostHolder(state) is not null) return Replacements(state);
        return LeaderOutage.StaysStopped(state)
            ? [new(NextStepKind.Resume, null, $"let the agent start PostgreSQL on {state.Leader}", ""), .. Replacements(state)]
            : [];
    }

    private static IEnumerable<NextStep> WinningFailovers(ClusterState state) => state.Members.Values
        .Where(member => member.Presence == MemberPresence.Alive && MayBeOffered(state, member))
        .Select(member => CandidacyOf(state, member))
        .OrderBy(stand => stand.Node == state.Restored?.Name)
        .ThenByDescending(stand => (Lsn)Lineages.SharedEnd(state, stand)).ThenByDescending(static stand => stand.FailoverPriority)
        .Select(stand => FailoverTo(state, stand)).OfType<NextStep>();

    private static bool IsAccepted(ClusterState state, Member member, bool acceptsDataLoss) =>
        Takeover.Judge(Takeover.WithFailoverTo(state, member.Name, acceptsDataLoss), member, TakeoverPurpose.ManualFailover)
            .Obstacle(ObstacleKind.Reconnection) is null;

    /// <summary>Whether the election has ended without a winner, or has no member left to wait for.</summary>
    internal static bool HasNoWinner(ClusterState state, Vacancy vacancy) =>
        (vacancy.LastFruitlessIndex > 0 && vacancy.LastFruitlessIndex >= vacancy.LastAnswerIndex)
        || (vacancy.Stands.IsEmpty && state.Peers.Values.All(peer => !NonVoterRules.TakesPartInElections(state, peer) || peer.Name == vacancy.FormerHolder
            || vacancy.Declines.ContainsKey(peer.Name) || state.Members.GetValueOrDefault(peer.Name) is not { Presence: MemberPresence.Alive, Fence: null }));

    /// <summary>A replica that was restored too cannot undo a restore. The position of a reverted member is known only while it runs.</summary>
    private static bool MayBeOffered(ClusterState state, Member member) => state.Restored is { } restored
        ? member.Name == restored.Name || !(member.Report.IsReverted || member.Report.Timeline > state.LatestPromotion!.Timeline)
        : !member.Report.IsReverted || member.Report.State == PostgresState.Running || state.Vacancy!.Stands.ContainsKey(member.Name);

    /// <summary>A stopped member reports no position, so its high-water mark stands in.</summary>
    internal static Stand CandidacyOf(ClusterState state, Member member) => state.Vacancy?.Stands.GetValueOrDefault(member.Name)
        ?? Takeover.CandidacyOf(state, member is { Report.State: not PostgresState.Running, HighWater.Position: var mark }
            ? member with { Report = member.Report with { Timeline = mark.Timeline, ReceiveLsn = mark.Lsn.As<FlushEnd>() } }
            : member);

    private static NextStep? FailoverTo(ClusterState state, Stand stand)
    {
        NextStepKind? kind = Wins(state, stand, acceptsDataLoss: false) ? NextStepKind.Failover
            : Wins(state, stand, acceptsDataLoss: true) ? NextStepKind.FailoverWithDataLoss
            : null;
        if (kind is null) return null;
        if (state.Restored?.Name == stand.Node)
            return new(kind.Value, stand.Node, "keep the restored data", "all commits after the restore point are lost, and the replicas are rewound");
        if (state.Restored is null && UndoneRestore.By(state, stand) is not null)
        {
            return new(kind.Value, stand.Node, $"undo the restore and promote {stand.Node}",
                "the commits that the restore removed return, and all commits since the restore are lost");
        }
        string purpose = state.Restored is { } restored ? $"undo the restore and set the data of {restored.Name} aside" : $"promote {stand.Node}";
        // In synchronous mode, only a member with every acknowledged commit wins without consent.
        if (kind == NextStepKind.Failover && state is { Sync.Leader: not null, Restored: null, IsStandbyCluster: false })
            return new(kind.Value, stand.Node, purpose, "");
        string patience = state.Restored is null && Starting(state) is { } starting
            ? $"; {starting.Name} is starting and may make this step unnecessary, so wait for it if you can"
            : "";
        return new(kind.Value, stand.Node, purpose, LossOf(state, stand) + patience);
    }

    /// <summary>A member that may still answer in the open election, or null.</summary>
    internal static Member? Starting(ClusterState state) => state.Members.Values.FirstOrDefault(member =>
        state.Vacancy?.Declines.ContainsKey(member.Name) == false && !state.IsNonVoter(member.Name)
        && member is { Presence: MemberPresence.Alive, Report.State: PostgresState.Starting });

    private static bool Wins(ClusterState state, Stand stand, bool acceptsDataLoss)
    {
        Member member = state.Members[stand.Node];
        ClusterState asked = Takeover.WithFailoverTo(state, stand.Node, acceptsDataLoss);
        if (!IsAccepted(state, member, acceptsDataLoss)) return false;
        bool hasStood = state.Vacancy?.Stands.ContainsKey(stand.Node) == true;
        if (!hasStood && state.Restored is null && !(acceptsDataLoss && DeclinesOnlyWithoutConsent(state, member))) return false;
        Vacancy vacancy = Takeover.ExpectedVacancy(state);
        // The request overrides the tag. A candidacy with priority 0 can also lack its guard, which the checks above have ruled out.
        Stand candidacy = Fitness.IsLastResort(asked, stand.Node) ? stand with { FailoverPriority = 1 } : stand;
        return ElectionRules.Judge(asked, vacancy with { Candidate = stand.Node, Stands = vacancy.Stands.SetItem(stand.Node, candidacy) }).Winner is not null;
    }

    private static bool DeclinesOnlyWithoutConsent(ClusterState state, Member member) =>
        member.Report.Tags.FailoverPriority <= 0 || member.Report.Timeline < state.LatestPromotion?.Timeline
        || member.Report.Findings.Has(ProblemCodes.RestoreHangs)
        || DataVerdict.Of(state, member.Name).StandsAsLastResort;

    private static string LossOf(ClusterState state, Stand stand)
    {
        long missing = Lsn.Lag(Lineages.SharedEnd(state, stand), state.Vacancy?.LastLeaderLsn ?? state.Lease?.KnownLsn ?? default);
        var end = new WalPosition(stand.Timeline, stand.EndOfWal);
        NodeName[] ahead = [.. state.Members.Values
            .Where(member => member.Name != stand.Node && !member.IsRestored
                && (state.Vacancy?.Stands.GetValueOrDefault(member.Name) is { } other ? new(other.Timeline, other.EndOfWal) : member.HighWater?.Position)
                is { } reached && end.IsBefore(reached))
            .Select(static member => member.Name)];
        return (missing > 0 ? $"at least {missing} bytes of WAL are lost" : $"commits that {stand.Node} has not received are lost")
            + (ahead.Length > 0 ? $", including the newer WAL on {EventSentences.Names(ahead)}" : "")
            + (missing > 0 && state.Vacancy is { RequiredLsn.IsValid: false } vacancy && AbsentLeader(vacancy) is { } old
                ? $", and any commits that {old} made after its last report"
                : "");
    }

    /// <summary>The former leader, if it has not answered in the election.</summary>
    internal static NodeName? AbsentLeader(Vacancy vacancy) =>
        vacancy.FormerHolder is { } former && !vacancy.HasAnswered(former)
            ? former
            : null;
}
