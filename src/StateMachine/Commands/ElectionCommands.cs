using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Codecs;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Commands;

/// <summary>Stand for election.</summary>
/// <param name="Vacancy">The vacancy.</param>
/// <param name="Node">Who stands.</param>
/// <param name="Incarnation">The life of its data directory.</param>
/// <param name="Timeline">Its timeline.</param>
/// <param name="EndOfWal">Proven end of its local WAL.</param>
/// <param name="ReplayLsn">How far it has replayed; 0/0 if PostgreSQL cannot be queried.</param>
/// <param name="FailoverPriority">Its failover priority.</param>
/// <param name="History">Its timeline history, oldest first.</param>
public sealed record StandForElection(
    VacancyId Vacancy, NodeName Node, Incarnation Incarnation, TimelineId Timeline, Lsn<ProvenEnd> EndOfWal, Lsn<ReplayEnd> ReplayLsn,
    int FailoverPriority, ImmutableArray<TimelineFork> History) : Command
{
    /// <summary>What the agent knows about the past of the data. From feature level <see cref="FeatureLevels.DataSafetyLevel"/> on.</summary>
    public DataContinuity Continuity { get; init; }

    /// <inheritdoc cref="Stand.HasNoLaterWal"/>
    public bool HasNoLaterWal { get; init; }

    internal override CommandTag Tag => HasNoLaterWal ? CommandTag.StandWithoutLaterWal
        : Continuity == DataContinuity.Continuous ? CommandTag.StandForElection : CommandTag.StandWithContinuity;

    internal override void Write(WireWriter w)
    {
        w.Vacancy(Vacancy).Node(Node).UInt64(Incarnation.Value).UInt32(Timeline.Value).UInt64(EndOfWal.Value);
        w.UInt64(ReplayLsn.Value).Int32(FailoverPriority).Forks(History);
        if (Tag != CommandTag.StandForElection) w.Byte((byte)Continuity);
    }

    internal static StandForElection Read(ref WireReader r) =>
        new(r.Vacancy(), r.Node(), new(r.UInt64()), new(r.UInt32()), new(r.UInt64()), new(r.UInt64()), r.Int32(), r.Forks());

    internal static StandForElection ReadWithoutLaterWal(ref WireReader r) =>
        Read(ref r) with { Continuity = r.Enum<DataContinuity>(), HasNoLaterWal = true };

    internal static StandForElection ReadWithContinuity(ref WireReader r) => Read(ref r) with
    {
        Continuity = r.Enum<DataContinuity>() is not DataContinuity.Continuous and var continuity
            ? continuity
            : throw new UndecodableException("A candidacy lacks the continuity that its kind announces."),
    };
}

/// <summary>Decline to stand.</summary>
/// <param name="Vacancy">The vacancy.</param>
/// <param name="Node">Who declines.</param>
/// <param name="Incarnation">The life of its data directory.</param>
/// <param name="Reason">Why.</param>
public sealed record DeclineElection(VacancyId Vacancy, NodeName Node, Incarnation Incarnation, string Reason) : Command
{
    internal override CommandTag Tag => CommandTag.DeclineElection;

    internal override void Write(WireWriter w) => w.Vacancy(Vacancy).Node(Node).UInt64(Incarnation.Value).Text(Reason);

    internal static DeclineElection Read(ref WireReader r) => new(r.Vacancy(), r.Node(), new(r.UInt64()), r.Text());
}

/// <summary>Withdraw a stand or a refusal, before doing anything that would make it untrue.</summary>
/// <param name="Vacancy">The vacancy.</param>
/// <param name="Node">Who withdraws.</param>
/// <param name="Reason">Why.</param>
public sealed record WithdrawFromElection(VacancyId Vacancy, NodeName Node, string Reason) : Command
{
    internal override CommandTag Tag => CommandTag.WithdrawFromElection;

    internal override void Write(WireWriter w) => w.Vacancy(Vacancy).Node(Node).Text(Reason);

    internal static WithdrawFromElection Read(ref WireReader r) => new(r.Vacancy(), r.Node(), r.Text());
}

/// <summary>Close the election for the members that answered so far.</summary>
/// <param name="Vacancy">The vacancy.</param>
public sealed record CloseElection(VacancyId Vacancy) : Command
{
    internal override CommandTag Tag => CommandTag.CloseElection;

    internal override void Write(WireWriter w) => w.Vacancy(Vacancy);

    internal static CloseElection Read(ref WireReader r) => new(r.Vacancy());
}
