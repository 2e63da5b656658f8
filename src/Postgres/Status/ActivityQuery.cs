using Npgsql;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Status;

/// <summary>Reads <see cref="PrimaryActivity"/>. The query writes nothing, and returns no row on a standby.</summary>
internal static class ActivityQuery
{
    // The wait events were renamed in versions 13 and 17.
    internal static string Of(int major) => $"""
        SELECT coalesce(bool_or(a.is_client AND lower(a.wait_event) IN ('walwrite', 'walwritelock', 'walsync', 'walinsert', 'wal_insert',
            'walbufmapping', 'walbufmappinglock', 'walinitwrite', 'walinitsync')), false),
          txid_snapshot_xmax(txid_current_snapshot()),
          {(major >= 14 ? "CASE WHEN current_setting('track_counts')::bool THEN (SELECT sum(sessions) FROM pg_stat_database)::bigint END" : "NULL::bigint")},
          coalesce((extract(epoch FROM max(a.state_change) FILTER (WHERE a.is_client)) * 1000000)::bigint, 0),
          coalesce((extract(epoch FROM max(a.state_change) FILTER (WHERE a.is_client AND a.is_remote)) * 1000000)::bigint, 0),
          coalesce(max(a.pid) FILTER (WHERE a.backend_type = 'checkpointer'), 0),
          coalesce(min(a.backend_xid::text::bigint) FILTER (WHERE a.wait_event = 'SyncRep'), 0)
        FROM (SELECT pid, backend_xid, backend_type, wait_event, state_change, backend_type = 'client backend' AND application_name <> 'Patroni.Raft' AS is_client,
            NOT (client_addr << '127.0.0.0/8' OR client_addr = '::1') AS is_remote
          FROM pg_stat_get_activity(NULL) WHERE NOT pg_is_in_recovery()) a
        HAVING NOT pg_is_in_recovery()
        """;

    internal static PrimaryActivity Read(NpgsqlDataReader reader, Lsn flushed) => new()
    {
        FlushLsn = flushed,
        WaitsForWal = reader.GetBoolean(0),
        CompletedXid = reader.GetInt64(1),
        Sessions = reader.IsDBNull(2) ? null : reader.GetInt64(2),
        StatementUs = reader.GetInt64(3),
        RemoteStatementUs = reader.GetInt64(4),
        Run = reader.GetInt32(5),
        WaitingXid = reader.GetInt64(6),
    };
}
