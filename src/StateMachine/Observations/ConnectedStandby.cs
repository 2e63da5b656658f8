using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Observations;

/// <summary>
/// A standby that is connected to the primary: a row of pg_stat_replication, except during a login or a base backup.
/// </summary>
/// <param name="ApplicationName">What it calls itself; PostgreSQL compares it without regard to case.</param>
/// <param name="IsStreaming">Whether it has caught up and gets WAL as it is written.</param>
/// <param name="WriteLsn">Written there, not flushed.</param>
/// <param name="FlushLsn">Flushed there.</param>
/// <param name="ReplayLsn">Replayed there.</param>
public sealed record ConnectedStandby(string ApplicationName, bool IsStreaming, Lsn<WriteEnd> WriteLsn, Lsn<FlushEnd> FlushLsn, Lsn<ReplayEnd> ReplayLsn)
{
    /// <summary>How far WAL was sent to it; 0/0 when that is not known.</summary>
    public Lsn SentLsn { get; init; }

    /// <summary>Identifies the WAL sender, by its process ID and its start time.</summary>
    public ulong Id { get; init; }

    /// <summary>The client's address and port, for messages.</summary>
    public string Client { get; init; } = "";
}

/// <summary>The names for which PostgreSQL lets commits wait.</summary>
/// <param name="InForce"><c>synchronous_standby_names</c> as a session sees it.</param>
/// <param name="IsManaged">Whether the cluster set them; else they are what the user configured.</param>
public sealed record NamesInForce(string InForce, bool IsManaged);
