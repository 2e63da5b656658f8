using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Observations;

/// <summary>What came of an attempt to connect to the primary's host: to its agent, and when that does not take the connection, to its PostgreSQL.</summary>
public enum ContactKind
{
    /// <summary>One of them took the connection: its process lives, though it may stand still.</summary>
    Accepted,
    /// <summary>The host answered that neither listens: both processes are gone.</summary>
    Refused,
    /// <summary>Nobody answered at all: the host is down, cut off, or stands still as a whole.</summary>
    Unreachable,
}

/// <summary>One attempt.</summary>
/// <param name="Node">To whom.</param>
/// <param name="Kind">What came of it.</param>
/// <param name="BeganMs">When it began, CLOCK_BOOTTIME milliseconds.</param>
/// <param name="EndedMs">When it ended.</param>
public sealed record Contact(NodeName Node, ContactKind Kind, long BeganMs, long EndedMs);
