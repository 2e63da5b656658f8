using System.Collections.Frozen;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Postgres.Configuration;

/// <summary>
/// Parameters that came or went from PostgreSQL 13 on (release notes, "Migration" and "Server Configuration"), to tell another version's name from a misspelt
/// one.
/// </summary>
internal static class ParameterHistory
{
    private static readonly FrozenDictionary<string, int> Came = Table(
        (13, "autovacuum_vacuum_insert_scale_factor autovacuum_vacuum_insert_threshold backtrace_functions enable_incremental_sort "
            + "hash_mem_multiplier ignore_invalid_pages log_min_duration_sample log_parameter_max_length log_parameter_max_length_on_error "
            + "log_statement_sample_rate logical_decoding_work_mem maintenance_io_concurrency max_slot_wal_keep_size wal_keep_size "
            + "wal_receiver_create_temp_slot wal_skip_threshold"),
        (14, "client_connection_check_interval compute_query_id default_toast_compression enable_async_append enable_memoize huge_page_size "
            + "idle_session_timeout log_recovery_conflict_waits min_dynamic_shared_memory recovery_init_sync_method remove_temp_files_after_crash "
            + "ssl_crl_dir track_wal_io_timing vacuum_failsafe_age vacuum_multixact_failsafe_age"),
        (15, "archive_library log_startup_progress_interval recovery_prefetch recursive_worktable_factor stats_fetch_consistency "
            + "wal_decode_buffer_size"),
        (16, "createrole_self_grant enable_presorted_aggregate gss_accept_delegation icu_validation_level "
            + "max_parallel_apply_workers_per_subscription reserved_connections scram_iterations send_abort_for_crash send_abort_for_kill "
            + "vacuum_buffer_usage_limit"),
        (17, "allow_alter_system commit_timestamp_buffers enable_group_by_reordering event_triggers io_combine_limit max_notify_queue_pages "
            + "multixact_member_buffers multixact_offset_buffers notify_buffers serializable_buffers subtransaction_buffers summarize_wal "
            + "sync_replication_slots synchronized_standby_slots transaction_buffers transaction_timeout wal_summary_keep_time"),
        (18, "autovacuum_vacuum_max_threshold autovacuum_worker_slots enable_distinct_reordering enable_self_join_elimination "
            + "extension_control_path file_copy_method idle_replication_slot_timeout io_max_combine_limit io_max_concurrency io_method io_workers "
            + "log_lock_failures max_active_replication_origins md5_password_warnings oauth_validator_libraries ssl_groups ssl_tls13_ciphers "
            + "track_cost_delay_timing vacuum_max_eager_freeze_failure_rate vacuum_truncate"),
        (19, "autovacuum_analyze_score_weight autovacuum_freeze_score_weight autovacuum_max_parallel_workers "
            + "autovacuum_multixact_freeze_score_weight autovacuum_vacuum_insert_score_weight autovacuum_vacuum_score_weight "
            + "debug_print_raw_parse enable_eager_aggregate hosts_file io_max_workers io_min_workers io_worker_idle_timeout "
            + "io_worker_launch_interval log_autoanalyze_min_duration max_repack_replication_slots min_eager_agg_group_size "
            + "password_expiration_warning_threshold ssl_sni timing_clock_source wal_sender_shutdown_timeout"));

    private static readonly FrozenDictionary<string, int> Went = RemovedParameters.Since;

    // With the oldest version of which a minor release has them.
    private static readonly FrozenDictionary<string, int> CameLater = Table(
        (12, "restrict_nonsystem_relation_kind"),
        (14, "output_plugin_libraries"),
        (16, "file_extend_method"));

    /// <summary>All names that came or went.</summary>
    internal static IEnumerable<string> Names => Came.Keys.Concat(Went.Keys).Concat(CameLater.Keys).Distinct();

    /// <summary>Why a version does not know a name that others know; null for a name that none of them knows.</summary>
    internal static string? Explain(string name, int majorVersion) =>
        name.Equals("checkpoint_segments", StringComparison.OrdinalIgnoreCase) ? "max_wal_size replaced it in version 9.5"
        : Came.TryGetValue(name, out int from) && majorVersion < from ? $"it was added in PostgreSQL {from}"
        : Went.TryGetValue(name, out int until) && majorVersion >= until ? $"it was removed in PostgreSQL {until}"
        : CameLater.TryGetValue(name, out int oldest)
            ? majorVersion < oldest ? $"it was added in PostgreSQL {oldest}" : $"it requires a newer minor release of PostgreSQL {majorVersion}"
        : null;

    private static FrozenDictionary<string, int> Table(params (int Version, string Names)[] rows) =>
        rows.SelectMany(static row => row.Names.Split(' ').Select(name => KeyValuePair.Create(name, row.Version)))
            .ToFrozenDictionary(StringComparer.OrdinalIgnoreCase);
}
