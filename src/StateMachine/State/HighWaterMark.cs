using System.Text.Json.Serialization;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.State;

/// <summary>The highest WAL position that a member has reported as flushed. A member that has less WAL now was restored, reverted or truncated.</summary>
/// <param name="Position">The position.</param>
/// <param name="Incarnation">The incarnation of the data directory that reached the position.</param>
public sealed record HighWaterMark(WalPosition Position, Incarnation Incarnation)
{
    /// <summary>
    /// Whether the member ran as a primary below the position. It has then written other WAL at the same LSNs, so passing the position proves nothing.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsOverwritten { get; init; }

    /// <summary>Whether a data directory whose WAL ends at <paramref name="end"/> lacks WAL that the member had.</summary>
    public bool IsMissedBy(WalPosition end) => end.IsBefore(Position) || (IsOverwritten && end.Timeline == Position.Timeline);
}

/// <summary>What an agent knows about the past of the data with which it runs for election. The numbers are part of the wire format.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<DataContinuity>))]
public enum DataContinuity
{
    /// <summary>PostgreSQL has run without interruption since the agent last saw it stream.</summary>
    Continuous,
    /// <summary>PostgreSQL or the agent was restarted. The data could be a snapshot that is newer than the member's last report.</summary>
    Restarted,
    /// <summary>The data has less WAL than the member is known to have had.</summary>
    Reverted,
    /// <summary>
    /// The member was the last primary, but its data lacks the mark of that promotion. It is an older copy that has fetched WAL from elsewhere.
    /// </summary>
    Refilled,
    /// <summary>The data's WAL differs from the cluster's on the same timeline. From feature level 10 on.</summary>
    Diverged,
}

/// <summary>An election winner that has not reported its first checkpoint. It may have started a timeline that the log does not know.</summary>
/// <param name="Node">The winner.</param>
/// <param name="From">The end of its WAL at the election. Null for the leader of a standby cluster, whose timeline the log learns late.</param>
public sealed record PendingPromotion(NodeName Node, WalPosition? From);
