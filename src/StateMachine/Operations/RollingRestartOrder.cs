using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Operations;

/// <summary>
/// Which members a rolling restart still has to restart, and in which order. The order follows from the goal and the members'
/// reports, so it stays right after a failover or a further change of the configuration.
/// </summary>
/// <param name="state">The cluster state, which has a leader.</param>
/// <param name="goal">The request.</param>
/// <param name="done">The members that were restarted.</param>
internal sealed class RollingRestartOrder(ClusterState state, RollingRestartParameters goal, ImmutableArray<NodeName> done)
{
    public Member Leader { get; } = state.Members[state.Leader!.Value];

    /// <summary>The leader, and the replicas that no operator has taken out of service.</summary>
    public IEnumerable<Member> Members => state.Members.Values.Where(member => member.Name == Leader.Name || !member.IsSetAside);

    /// <summary>The limits that the leader must lower before any standby can.</summary>
    public ImmutableArray<string> Lowered => Pending(Leader).Lowered;

    /// <summary>Whether the leader's role can move. A promotion keeps the standby's limits, so lowered limits rule it out.</summary>
    public bool SwitchesOver => Lowered.IsEmpty && Replicas.Any(CouldLead);

    private IEnumerable<Member> Replicas => Members.Where(member => member.Name != Leader.Name);

    /// <summary>The restarts that remain. A replica appears twice if limits change in both directions.</summary>
    public ImmutableArray<Member> Remaining()
    {
        if (goal is { PgVersion: not null, Pending: false } && done.IsEmpty && !Members.Any(IsOld)) return [];
        // Synchronous standbys go last, so that a restarted replica is there to replace them.
        Member[] replicas = [.. Replicas.Where(Needs).OrderBy(member => state.Sync.Contains(member.Name, member.Report.Incarnation))];
        if (!Needs(Leader)) return [.. replicas];
        if (Lowered.IsEmpty) return [.. replicas, Leader];
        bool GoesFirst(Member member) => IsOld(member) || !Pending(member).Raised.IsEmpty;
        return [.. replicas.Where(GoesFirst), Leader, .. replicas.Where(member => !GoesFirst(member) || !Pending(member).Lowered.IsEmpty)];
    }

    /// <summary>Why a restarted member has not reached the goal, or null.</summary>
    public string? WhyUnmet(Member member)
    {
        if (IsOld(member))
        {
            int version = member.Report.ServerVersion;
            return $"{member.Name} runs PostgreSQL {version / 10_000}.{version % 10_000} after its restart, which is below {goal.PgVersion}. "
                + "Install the new packages on every node, then repeat the command";
        }
        string[] left = [.. Pending(member).All.Except(member.Name == Leader.Name ? [] : Lowered)];
        return left.Length == 0 ? null : $"{member.Name} still needs a restart for {string.Join(", ", left)}{MemberProgress.Detail(state, member.Name)}";
    }

    /// <summary>How many other replicas could be synchronous while this one restarts.</summary>
    public int Substitutes(NodeName replica) =>
        Replicas.Count(member => member.Name != replica && Fitness.WhyUnable(member) is null && CanBeSynchronous(member));

    /// <summary>Whether commits would lack a synchronous standby that the configuration asks for while this replica restarts.</summary>
    public bool IsIrreplaceable(Member replica) =>
        state.Settings.SynchronousMode != SynchronousMode.Off && replica.Name != Leader.Name && CanBeSynchronous(replica)
        && Substitutes(replica.Name) < state.Settings.SynchronousNodeCount;

    private bool CanBeSynchronous(Member member) => OnlyStandby.CanBeSynchronous(state, member);

    private bool CouldLead(Member member) =>
        Takeover.Judge(state, member, TakeoverPurpose.InPrinciple).IsEligible && !member.Report.Tags.NoStream
        && (state.Sync.Leader is null || CanBeSynchronous(member));

    private bool Needs(Member member) =>
        !member.Report.PendingRestart.IsEmpty || IsOld(member) || (goal is { Pending: false, PgVersion: null } && !done.Contains(member.Name));

    private bool IsOld(Member member) => goal.PgVersion is { } text && ServerVersionText.TryParse(text, out int least) && member.Report.ServerVersion < least;

    private static PendingLimits Pending(Member member) => PendingLimits.Of(member.Report.PendingRestart);
}
