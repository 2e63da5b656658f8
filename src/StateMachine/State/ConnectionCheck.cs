using System.Text.Json.Serialization;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.State;

/// <summary>
/// Who is behind the replication connections with a member's name. The numbers are part of the wire format.
/// </summary>
[JsonConverter(typeof(JsonStringEnumConverter<ConnectionVerdict>))]
public enum ConnectionVerdict
{
    /// <summary>There is no evidence yet.</summary>
    Unchecked,
    /// <summary>The member has streamed new WAL that only one connection with its name confirmed.</summary>
    Own,
    /// <summary>A connection has confirmed WAL that the member lacks, or two connections have confirmed new WAL.</summary>
    Foreign,
    /// <summary>
    /// A connection confirms WAL, and the member's agent has not shown in time that the member receives it.
    /// </summary>
    Uncheckable,
}

/// <summary>
/// What a member finds when it looks for the WAL that was confirmed in its name. Part of the wire format.
/// </summary>
public enum ConnectionAnswer
{
    /// <summary>The member's WAL ends earlier.</summary>
    Lacks,
    /// <summary>The member has the WAL, but may have got it from the archive or from another standby.</summary>
    Has,
    /// <summary>The member streams from the primary, and has received the WAL.</summary>
    Streamed,
}

/// <summary>
/// The check of the connections that confirm commits under a member's name. PostgreSQL trusts <c>application_name</c>,
/// which every copy of a standby inherits. The primary records a confirmed position, and the member answers from a look
/// at its own WAL that began later. A standby flushes WAL before it confirms it, so its own connection always passes.
/// </summary>
/// <param name="Connections">Identifies the set of WAL senders that have the name.</param>
/// <param name="Incarnation">The member's data directory.</param>
/// <param name="Verdict">The result so far.</param>
/// <param name="Confirmed">The position that was confirmed under the name.</param>
public sealed record ConnectionCheck(
    ulong Connections, Incarnation Incarnation, ConnectionVerdict Verdict, WalPosition Confirmed)
{
    /// <summary>Whether the member has yet to answer for <see cref="Confirmed"/>.</summary>
    public bool IsOpen { get; init; }

    /// <summary>
    /// Whether the primary wrote that position after all these connections had appeared, and only one has confirmed
    /// such WAL. Older WAL may have reached the member through an earlier connection.
    /// </summary>
    public bool IsNewWal { get; init; }

    /// <summary>The Raft log index of the last change.</summary>
    public long Index { get; init; }
}
