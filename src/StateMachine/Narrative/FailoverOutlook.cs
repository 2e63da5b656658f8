using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Conditions;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Narrative;

/// <summary>While the leader serves: which members are in trouble, which can take over, and what a failover would lose.</summary>
internal static class FailoverOutlook
{
    /// <summary>The situation with its health and its outlook.</summary>
    public static Situation AddTo(Situation situation, ClusterState state, ImmutableArray<Condition> conditions, Lsn earlierLeaderLsn)
    {
        Condition[] problems = [.. conditions.Where(static one => one is { Status: ConditionStatus.Problem, HiddenBy: null })];
        Member[] replicas = [.. state.Members.Values.Where(member => member.Name != state.Leader)];
        Sentence?[] sentences =
        [
            Warning(replicas.Where(static one => one.Presence != MemberPresence.Alive).Select(static one => one.Name),
                "is not reporting", "are not reporting"),
            Warning(problems.Where(static one => one.IsMemberProblem).SelectMany(static one => one.Members),
                "has a problem", "have problems"),
            Successors(state, replicas),
            Loss(state, problems, earlierLeaderLsn),
        ];
        bool isDegraded = sentences.Any(static sentence => sentence is { IsWarning: true })
            || replicas.Any(static one =>
                one.Report.State != PostgresState.Running || one.Report.ReplicationState == ReplicationState.Archive)
            || problems.Any(static one => one.Code == FaultTolerance.Code || ConditionCatalog.Of(one.Code).Severity == Severity.Critical);
        return situation with
        {
            Health = isDegraded ? ClusterHealth.Degraded : ClusterHealth.Healthy,
            Outlook = string.Join(' ', sentences.OfType<Sentence>().Select(static sentence => sentence.Text)),
        };
    }

    private static Sentence Successors(ClusterState state, Member[] replicas)
    {
        if (state.Settings.Pause) return new("There is no automatic failover while the cluster is paused.", IsWarning: true);
        NodeName[] fit =
            [.. replicas.Where(member => Succession.ObstacleOf(state, member, isLeaderLost: false) is null).Select(static one => one.Name)];
        if (fit.Length == 0) return new("No replica can take over.", IsWarning: true);
        bool needsRequest = Takeover.Problem(state) is not null;
        return new($"{Listed(fit)} can take over{(needsRequest ? " only on request" : "")}.", needsRequest);
    }

    /// <summary>Null if there is no replica to promote, and in a standby cluster, whose commits are made elsewhere.</summary>
    private static Sentence? Loss(ClusterState state, Condition[] problems, Lsn earlierLeaderLsn)
    {
        if (state.IsStandbyCluster) return null;
        if (state.Sync.Leader is not null && state.Sync.Standbys.IsEmpty)
            return new("There is no synchronous standby, so a manual failover can lose commits.", IsWarning: true);
        TakeoverPurpose purpose = state.Settings.Pause ? TakeoverPurpose.ManualFailover : TakeoverPurpose.AutomaticFailover;
        if (Takeover.Assess(state, purpose).Best(ObstacleKind.Lag) is not { } successor) return null;
        if (state.Sync.Leader is null) return AsynchronousLoss(state, state.Members[successor], earlierLeaderLsn);
        return problems.Any(static one => one.Code is ProblemCodes.NotWaiting or ProblemCodes.Subscription)
            ? new("A failover can lose the commits that do not wait for a standby.", IsWarning: true)
            : new("A failover would lose no acknowledged commit.", IsWarning: false);
    }

    /// <summary>Under load, reports of different ages always differ. Only the lack of earlier WAL proves that a replica is behind.</summary>
    private static Sentence AsynchronousLoss(ClusterState state, Member successor, Lsn earlierLeaderLsn)
    {
        const string Mode = "Replication is asynchronous";
        Lsn reached = successor.Report.ReachedLsn;
        long missing = Lsn.Lag(reached, Lsn.Max(state.Lease!.KnownLsn, LeaderOutage.Holder(state)!.Report.WriteLsn));
        if (missing == 0)
            return new($"{Mode}: {successor.Name} has all reported WAL, but a failover can lose the latest commits.", IsWarning: false);
        return reached < earlierLeaderLsn
            ? new($"{Mode}, and a failover now would lose commits: {successor.Name} lacks {missing} bytes of WAL.", IsWarning: true)
            : new($"{Mode}, so a failover can lose the latest commits.", IsWarning: false);
    }

    private static Sentence? Warning(IEnumerable<NodeName> members, string ofOne, string ofSeveral) =>
        members.Distinct().Order().ToArray() is { Length: > 0 } names
            ? new($"{Listed(names)} {(names.Length == 1 ? ofOne : ofSeveral)}.", IsWarning: true)
            : null;

    private static string Listed(NodeName[] names) =>
        names.Length == 1 ? $"{names[0]}" : $"{EventSentences.Names(names[..^1])} and {names[^1]}";

    private sealed record Sentence(string Text, bool IsWarning);
}
