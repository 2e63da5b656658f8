using System.Collections.Frozen;
using System.Text.RegularExpressions;

namespace Patroni.Raft.StateMachine.Configuration;

/// <summary>
/// The values of the dynamic configuration that every client may read. This is an allowlist: a setting that is missing
/// here is masked, so an omission reveals nothing. Never add a command, a URL or a connection string.
/// </summary>
internal static partial class HarmlessSettings
{
    /// <summary>The values of PostgreSQL's enumerated parameters, the options of its tools, and commands that do nothing.</summary>
    private const string PostgresKeywords = """
        always never auto none all any try default local remote_apply remote_write minimal archive replica logical origin
        debug debug1 debug2 debug3 debug4 debug5 info notice warning error log fatal panic terse verbose ddl mod pl top
        md5 scram-sha-256 pglz lz4 zstd fsync fdatasync open_sync open_datasync syncfs posix sysv mmap worker io_uring sync
        partition safe_encoding hex escape base64 content document postgres postgres_verbose sql_standard iso_8601
        serializable force_generic_plan force_custom_plan regress cache snapshot buffered immediate posix_fallocate
        write_zeros copy clone pause promote shutdown latest current text json xml yaml fast spread progress stream fetch
        local0 local1 local2 local3 local4 local5 local6 local7 tlsv1 tlsv1.1 tlsv1.2 tlsv1.3 /bin/true /bin/false
        """;

    /// <summary>Parameters whose text is a list of names, a path or a format.</summary>
    private const string TextParameters = """
        application_name archive_library bonjour_name client_encoding cluster_name config_file cron.database_name
        cron.timezone data_directory datestyle default_table_access_method default_tablespace default_text_search_config
        default_transaction_isolation dynamic_library_path event_source extension_control_path external_pid_file hba_file
        ident_file jit_provider krb_server_keyfile lc_messages lc_monetary lc_numeric lc_time listen_addresses
        local_preload_libraries log_connections log_destination log_directory log_filename log_line_prefix log_timezone
        oauth_validator_libraries pgaudit.log primary_slot_name recovery_target recovery_target_lsn recovery_target_name
        recovery_target_time search_path session_preload_libraries shared_preload_libraries ssl_ca_file ssl_cert_file
        ssl_ciphers ssl_crl_dir ssl_crl_file ssl_dh_params_file ssl_ecdh_curve ssl_groups ssl_key_file ssl_tls13_ciphers
        stats_temp_directory synchronized_standby_slots synchronous_standby_names syslog_ident temp_tablespaces timezone
        timezone_abbreviations unix_socket_directories unix_socket_group wal_consistency_checking output_plugin_libraries
        """;

    private static readonly FrozenSet<string> Keywords = Words(PostgresKeywords)
        .Concat(DynamicConfigurationSchema.Root.Walk().SelectMany(static known => known.Setting.Values))
        .ToFrozenSet(StringComparer.OrdinalIgnoreCase);

    private static readonly FrozenSet<string> Parameters = Words(TextParameters).ToFrozenSet(StringComparer.OrdinalIgnoreCase);

    private static readonly FrozenSet<string> Secrets = DynamicConfigurationSchema.Root.Walk()
        .Where(static known => known.Setting.Type == SettingType.Secret).Select(static known => known.Path)
        .ToFrozenSet(StringComparer.Ordinal);

    /// <summary>Whether the value at a dotted path is harmless. An item of a list has the path of the list.</summary>
    public static bool Contains(string path, SettingScalar value) => !Secrets.Contains(path)
        && (IsNumberOrKeyword(value) || NamePath().IsMatch(path)
            || (ParameterPath().Match(path) is { Success: true } parameter && Parameters.Contains(parameter.Groups["name"].Value))
            || (IdentPath().IsMatch(path) && IdentRule().IsMatch(value.Text)));

    private static bool IsNumberOrKeyword(SettingScalar value) =>
        value.Kind != SettingScalarKind.Text || value.Text.Length == 0 || Keywords.Contains(value.Text)
        || SettingReader.Boolean(value) is not null || Quantity().IsMatch(value.Text);

    private static string[] Words(string text) => text.Split([' ', '\n'], StringSplitOptions.RemoveEmptyEntries);

    /// <summary>A longer row of digits is no number that PostgreSQL or the agent can read.</summary>
    [GeneratedRegex(@"^\s*[-+]?([0-9]{1,19}(\.[0-9]{0,19})?|\.[0-9]{1,19})\s*([kMGT]?B?|us|ms|s|min|h|d)\s*\z", RegexOptions.IgnoreCase)]
    private static partial Regex Quantity();

    /// <summary>The agent's own settings that hold names, addresses, paths or schedules.</summary>
    [GeneratedRegex("""
        ^( preferred_site
         | standby_cluster\.(host|port|primary_slot_name|create_replica_methods)
         | (slots|permanent_slots|permanent_replication_slots)\.[^.]+\.(database|plugin)
         | ignore_slots\.(name|database|plugin)
         | backup\.(repository|schedule|full_schedule|verify_schedule|verify_directory)
         | postgresql\.create_replica_methods?
        )\z
        """, RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex NamePath();

    [GeneratedRegex(@"^postgresql\.(parameters(_primary|_replica|_standby_leader)?|recovery_conf)\.(?<name>.+)\z")]
    private static partial Regex ParameterPath();

    [GeneratedRegex(@"^postgresql\.pg_ident(_primary|_replica|_standby_leader)?\z")]
    private static partial Regex IdentPath();

    /// <summary>A map name, a system user and a database user, without a comment.</summary>
    [GeneratedRegex(@"^\s*[^\s#]+\s+[^\s#]+\s+[^\s#]+\s*\z")]
    private static partial Regex IdentRule();
}
