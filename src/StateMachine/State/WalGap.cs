using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.State;

/// <summary>The WAL that an election has counted for its winner, which the promotion must keep.</summary>
/// <param name="End">The position with which the winner was elected.</param>
/// <param name="IsPromised">
/// Whether a gap forbids the promotion. That is so in synchronous mode, in a switchover and for a substitute, unless
/// the operator has accepted data loss.
/// </param>
public sealed record ElectedWal(WalPosition End, bool IsPromised);

/// <summary>A winner's WAL files lack complete records that its election has counted.</summary>
/// <param name="Epoch">The epoch of that election.</param>
/// <param name="Incarnation">The winner's data directory.</param>
/// <param name="Elected">What the election has counted.</param>
/// <param name="Found">The end of the last complete record.</param>
public sealed record WalGap(Epoch Epoch, Incarnation Incarnation, ElectedWal Elected, Lsn Found)
{
    /// <summary>
    /// Whether the winner may have acknowledged commits. Otherwise, every member that has the elected WAL has all
    /// acknowledged commits.
    /// </summary>
    public bool MayHaveCommitted { get; init; }

    /// <summary>Whether a member has all WAL that the election has counted.</summary>
    public bool IsClosedBy(TimelineId timeline, Lsn end) => timeline == Elected.End.Timeline && end >= Elected.End.Lsn;
}
