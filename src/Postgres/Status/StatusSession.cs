using System.Collections.Immutable;
using System.Globalization;
using Npgsql;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Logins;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Status;

/// <summary>An open connection with the prepared status queries; six statements, one round trip.</summary>
internal sealed class StatusSession : IAsyncDisposable
{
    private readonly NpgsqlConnection connection;
    private readonly NpgsqlBatch batch;
    private readonly PostgresSettings settings;
    private readonly string login;
    private readonly ImmutableSortedDictionary<string, string> enforced;
    private readonly int version;
    private readonly SlowReading<ImmutableArray<string>> fileErrors = new([]), notWaiting = new([]), connections = new([], seconds: 15);
    private readonly SlowReading<OpenTransactions> transactions = new(OpenTransactions.None);
    private readonly SlowReading<ArchiverStatus?> archiver = new(null);
    private (string Digest, ImmutableArray<string> Errors) ident = ("", []);

    private static readonly string Connections = $"""
        SELECT {CatalogNames.Bytes("unnest(ARRAY[count(*)::text, current_setting('max_connections')])")}
        FROM pg_stat_get_activity(NULL) WHERE backend_type = 'client backend'
        """;

    /// <summary>
    /// One text that changes with each CREATE SUBSCRIPTION. It does not read pg_subscription, because
    /// DROP SUBSCRIPTION locks that catalog while it waits for the publisher.
    /// </summary>
    private static readonly string SubscriptionOrigins = $"""
        SELECT {CatalogNames.Bytes("string_agg(roname, ' ' ORDER BY roname)")}
        FROM pg_replication_origin WHERE roname ~ '^pg_[0-9]+$' HAVING count(*) > 0
        """;

    private StatusSession(NpgsqlConnection connection, NpgsqlBatch batch, PostgresSettings settings, string login)
    {
        this.login = login;
        this.connection = connection;
        this.batch = batch;
        this.settings = settings;
        enforced = EnforcedParameters.Configured(settings, connection.PostgreSqlVersion.Major);
        version = connection.PostgreSqlVersion.Major * 10000 + connection.PostgreSqlVersion.Minor;
    }

    /// <summary>The process ID of the session's backend.</summary>
    internal int Backend => connection.ProcessID;

    internal static async Task<StatusSession> OpenAsync(LocalServer server, PostgresSettings settings, TimeSpan limit)
    {
        using QueryTimeout timeout = new(limit, CancellationToken.None);
        string login = server.ConnectionString;
        NpgsqlConnection connection = await server.OpenAsync(timeout);
        try
        {
            NpgsqlBatch batch = new(connection);
            int major = connection.PostgreSqlVersion.Major;
            foreach (string sql in new[] { Main(major), Replication, Slots(major), Settings(settings), ActivityQuery.Of(major), CatalogLocks.Probe })
                batch.BatchCommands.Add(new(sql));
            await CatalogLocks.LimitWaitsAsync(connection, timeout.Token);
            await batch.PrepareAsync(timeout.Token);
            return new(connection, batch, settings, login);
        }
        catch
        {
            await connection.DisposeAsync();
            throw;
        }
    }

    /// <summary>The same connection for other settings; null when they log in otherwise, or ask for something else.</summary>
    internal StatusSession? For(LocalServer server, PostgresSettings next) =>
        ReferenceEquals(next, settings) ? this
        : server.ConnectionString == login && Settings(next) == Settings(settings) ? new(connection, batch, next, login) { ident = ident }
        : null;

    internal async Task<InstanceStatus> ReadAsync(CancellationToken cancellation)
    {
        await using NpgsqlDataReader reader = await batch.ExecuteReaderAsync(cancellation);
        await reader.ReadAsync(cancellation);
        InstanceStatus main = ReadMain(reader);
        await reader.NextResultAsync(cancellation);
        var replication = ImmutableArray.CreateBuilder<ReplicationClient>();
        while (await reader.ReadAsync(cancellation))
            replication.Add(new(CatalogNames.Read(reader, 0), Text(reader, 1) ?? "", Text(reader, 2), Text(reader, 3) ?? "", Text(reader, 4) ?? "",
                reader.IsDBNull(5) ? 0 : reader.GetInt32(5), Position(reader, 6), Position(reader, 7)?.As<FlushEnd>(),
                Position(reader, 8)?.As<ReplayEnd>())
            {
                WriteLsn = Position(reader, 9)?.As<WriteEnd>(),
                Consumer = reader.IsDBNull(10) ? null : (reader.GetInt32(10), Text(reader, 11)),
                Id = reader.IsDBNull(12) ? 0 : (ulong)reader.GetInt64(12),
                ClientPort = reader.IsDBNull(13) ? 0 : reader.GetInt32(13),
            });
        await reader.NextResultAsync(cancellation);
        var slots = ImmutableArray.CreateBuilder<ReplicationSlot>();
        while (await reader.ReadAsync(cancellation)) slots.Add(ReadSlot(reader));
        await reader.NextResultAsync(cancellation);
        var pending = ImmutableArray.CreateBuilder<PendingSetting>();
        while (await reader.ReadAsync(cancellation))
            if (Pending(reader) is { } setting) pending.Add(setting);
        await reader.NextResultAsync(cancellation);
        PrimaryActivity? activity = await reader.ReadAsync(cancellation) ? ActivityQuery.Read(reader, main.FlushLsn) : null;
        await reader.CloseAsync();
        if (pending.Any(setting => !enforced.ContainsKey(setting.Name))) await CompleteAsync(pending, cancellation);
        return main with
        {
            Activity = activity,
            Connections = await connections.GetAsync(() => ReadTextsAsync(Connections, cancellation)) is [var used, var most]
                ? (int.Parse(used), int.Parse(most))
                : null,
            Archiver = main.InRecovery ? null : await archiver.GetAsync(() => ReadArchiverAsync(cancellation)),
            Replication = replication.ToImmutable(),
            Slots = slots.ToImmutable(),
            PendingRestart = pending.ToImmutable(),
            FileErrors = await fileErrors.GetAsync(() => ReadFileErrorsAsync(cancellation)),
            Transactions = main.InRecovery ? OpenTransactions.None : await transactions.GetAsync(() => ReadTransactionsAsync(cancellation)),
            NotWaiting = main is { InRecovery: false, SynchronousStandbyNames.Length: > 0 }
                ? await notWaiting.GetAsync(() => ReadTextsAsync(NotWaiting, cancellation))
                : [],
            SubscriptionOrigins =
                main.InRecovery ? "" : string.Concat(await ReadTextsAsync(SubscriptionOrigins, cancellation)),
        };
    }

    /// <inheritdoc cref="CatalogLocks.HolderAsync"/>
    internal Task<int?> LockHolderAsync(CancellationToken cancellation) => CatalogLocks.HolderAsync(connection, cancellation);

    /// <summary>Takes the new values from the server's files, which also have those of the tuning and of ALTER SYSTEM.</summary>
    private async Task CompleteAsync(ImmutableArray<PendingSetting>.Builder pending, CancellationToken cancellation)
    {
        foreach (string row in await ReadTextsAsync(NextValues, cancellation))
        {
            string[] parts = row.Split(' ', 3);
            if (enforced.ContainsKey(parts[0]) || pending.FirstOrDefault(one => one.Name == parts[0]) is not { } setting) continue;
            if (parts[1] == "file" || (parts[1] == "default" && setting.NewValue is null))
                pending.Replace(setting, setting with { NewValue = parts[2] });
            else if (setting.NewValue is null) pending.Remove(setting);
        }
    }

    /// <summary>
    /// PostgreSQL 15 leaks the regular expressions of pg_ident.conf whenever its view is read, so that happens only after a
    /// change of the file. Later versions have no leak, and the file can include others there.
    /// </summary>
    internal async Task<ImmutableArray<string>> ReadFileErrorsAsync(CancellationToken cancellation)
    {
        int major = connection.PostgreSqlVersion.Major;
        string digest = major == 15 ? string.Concat(await ReadTextsAsync(IdentDigest, cancellation)) : "";
        if (major > 15 || digest != ident.Digest) ident = (digest, await ReadTextsAsync(IdentErrors(major), cancellation));
        return [.. await ReadTextsAsync(FileErrors(major), cancellation), .. ident.Errors];
    }

    /// <summary>The one column, of bytes, of a question about the server's files, which it parses for that.</summary>
    private async Task<ImmutableArray<string>> ReadTextsAsync(string sql, CancellationToken cancellation)
    {
        try
        {
            await using NpgsqlCommand command = new(sql, connection);
            await using NpgsqlDataReader reader = await command.ExecuteReaderAsync(cancellation);
            var texts = ImmutableArray.CreateBuilder<string>();
            while (await reader.ReadAsync(cancellation)) texts.Add(CatalogNames.Read(reader, 0)!);
            return texts.ToImmutable();
        }
        catch (PostgresException)
        {
            // The views may be forbidden to a user that is no superuser; the status does not depend on them.
            return [];
        }
    }

    private async Task<ArchiverStatus?> ReadArchiverAsync(CancellationToken cancellation)
    {
        await using NpgsqlCommand command = new(ArchiverStatus.Query, connection);
        await using NpgsqlDataReader reader = await command.ExecuteReaderAsync(cancellation);
        return await reader.ReadAsync(cancellation)
            ? new(reader.GetInt64(0), reader.GetBoolean(1)) { ArchivesAlone = reader.GetBoolean(2), Discards = reader.GetBoolean(3) }
            : null;
    }

    private async Task<OpenTransactions> ReadTransactionsAsync(CancellationToken cancellation)
    {
        await using NpgsqlCommand command = new(OpenTransactions.Query, connection);
        await using NpgsqlDataReader reader = await command.ExecuteReaderAsync(cancellation);
        await reader.ReadAsync(cancellation);
        return new(reader.GetInt64(0), CatalogNames.Read(reader, 1) ?? "", reader.GetInt32(2), reader.GetInt64(3));
    }

    public async ValueTask DisposeAsync()
    {
        await batch.DisposeAsync();
        await connection.DisposeAsync();
    }

    /// <summary>
    /// Only the name of the parameter is read. Its value may be text that the server's encoding cannot convert.
    /// </summary>
    private static readonly string RecoveryTarget = "CASE " + string.Concat(PostgresqlConf.Targets.Select(static name =>
        $"WHEN pg_catalog.current_setting('{name}') <> '' THEN '{name}' ")) + "END";

    /// <summary>
    /// A fallback to the file that pg_receivewal is writing, or the option of Barman's tools for the same.
    /// </summary>
    private const string PartialRestore = "[.]partial|wal(-restore)?[ ](.*[ ])?(--partial|-P)([ ]|$)";

    // The wait event comes before the positions: seen waiting first, then the position is that of the wait or later, never earlier.
    // CASE keeps functions from being called in the role in which they raise an error.
    private static string Main(int major) => $"""
        SELECT pg_catalog.pg_postmaster_start_time(), x.r, s.system_identifier::text, c.timeline_id, m.min_recovery_end_timeline,
          CASE WHEN x.r THEN NULL ELSE pg_catalog.substr(pg_catalog.pg_walfile_name(pg_catalog.pg_current_wal_lsn()), 1, 8) END,
          CASE WHEN x.r THEN NULL ELSE pg_catalog.pg_current_wal_lsn()::text END,
          CASE WHEN x.r THEN NULL ELSE pg_catalog.pg_current_wal_flush_lsn()::text END,
          CASE WHEN x.r THEN (SELECT a.wait_event FROM pg_catalog.pg_stat_activity a WHERE a.backend_type = 'startup' LIMIT 1) END,
          CASE WHEN x.r THEN pg_catalog.pg_last_wal_receive_lsn()::text END,
          CASE WHEN x.r THEN pg_catalog.pg_last_wal_replay_lsn()::text END,
          CASE WHEN x.r THEN pg_catalog.pg_last_xact_replay_timestamp() END,
          CASE WHEN x.r THEN pg_catalog.pg_is_wal_replay_paused() ELSE false END,
          w.status, w.slot_name, w.sender_host, w.sender_port, w.received_tli, w.{(major >= 13 ? "flushed_lsn" : "received_lsn")}::text,
          pg_catalog.current_setting('synchronous_standby_names'), pg_catalog.current_setting('server_version_num'),
          CASE WHEN x.r THEN pg_catalog.current_setting('primary_conninfo') END,
          pg_catalog.current_setting('max_connections')::int, pg_catalog.current_setting('max_worker_processes')::int, pg_catalog.current_setting('max_wal_senders')::int,
          pg_catalog.current_setting('max_prepared_transactions')::int, pg_catalog.current_setting('max_locks_per_transaction')::int,
          c.checkpoint_lsn::text, pg_catalog.current_setting('wal_level'),
          pg_catalog.current_setting('port')::int, pg_catalog.current_setting('listen_addresses'),
          w.latest_end_lsn::text, x.r AND pg_catalog.current_setting('recovery_min_apply_delay') <> '0', w.pid,
          CASE WHEN x.r THEN {RecoveryTarget} END,
          x.r AND pg_catalog.current_setting('restore_command') ~ '{PartialRestore}', c.redo_lsn::text
        FROM (SELECT pg_catalog.pg_is_in_recovery() AS r) x
          CROSS JOIN pg_catalog.pg_control_system() s CROSS JOIN pg_catalog.pg_control_checkpoint() c CROSS JOIN pg_catalog.pg_control_recovery() m
          LEFT JOIN pg_catalog.pg_stat_wal_receiver w ON true
        """;

    // What is wrong in the files as they are now: somebody may change the parts that are not the agent's, and a server that refuses them says so in its
    // log only.
    // A value that waits for a restart is told apart by pending_restart: the view calls it an error, too, and sets that mark only when it is read, hence no
    // join. One that was removed from
    // the files has no name there, and only its text (guc.c, never translated).
    // A line of pg_hba.conf that cannot be read leaves a running server with the rules that it has, and keeps the next one from starting; one of pg_ident.conf
    // leaves the next one without any map.
    private static string FileErrors(int major) => $"""
        SELECT {CatalogNames.Bytes("e.text")} FROM (
        SELECT pg_catalog.concat({FileOf("h", "hba_file", "pg_hba.conf", major)}, ' line ', h.line_number, ': ',
          CASE WHEN h.error NOT LIKE '%record cannot match because%' THEN h.error ELSE 'an option has an invalid value' END,
          ', and would not start with it') AS text, -2 AS number
        FROM pg_catalog.pg_hba_file_rules h WHERE {Exists("hba_file")} AND {IsUnreadable}
        UNION ALL
        SELECT pg_catalog.concat_ws(' ', coalesce(f.name || ' = ' || pg_catalog.quote_literal(f.setting), 'the text'),
          'in ' || f.sourcefile, 'line ' || f.sourceline::text) || ': ' || f.error, f.seqno
        FROM pg_catalog.pg_file_settings f
        WHERE f.error IS NOT NULL AND f.error NOT LIKE '%cannot be changed without restarting the server'
          AND (SELECT s.pending_restart FROM pg_catalog.pg_settings s WHERE pg_catalog.lower(s.name) = pg_catalog.lower(f.name)) IS NOT TRUE
        ) e ORDER BY e.number
        """;

    private static string IdentErrors(int major) => $"""
        SELECT {CatalogNames.Bytes("e.text")} FROM (
          SELECT pg_catalog.concat({FileOf("i", "ident_file", "pg_ident.conf", major)}, ' line ', i.line_number, ': ', i.error,
            ', and would know no map at all after a restart') AS text
          FROM pg_catalog.pg_ident_file_mappings i WHERE {Exists("ident_file")} AND i.error IS NOT NULL
        ) e
        """;

    private static readonly string IdentDigest = $"""
        SELECT {CatalogNames.Bytes("encode(sha256(pg_read_binary_file(current_setting('ident_file'))), 'hex')")}
        WHERE {Exists("ident_file")}
        """;

    /// <summary>
    /// The view of a missing file raises a system error, after which Npgsql closes the connection. PostgreSQL evaluates this
    /// subquery before it reads the view.
    /// </summary>
    private static string Exists(string setting) =>
        $"(SELECT (pg_catalog.pg_stat_file(pg_catalog.current_setting('{setting}'), true)).size IS NOT NULL)";

    /// <summary>The file in which a row's line stands: from version 16 on either may include others.</summary>
    private static string FileOf(string row, string setting, string name, int major) =>
        major < 16 ? $"'{name}'" : $"CASE WHEN {row}.file_name <> pg_catalog.current_setting('{setting}') THEN {row}.file_name ELSE '{name}' END";

    /// <summary>
    /// Which rows of pg_hba_file_rules, called h, make the file void. Not each that has an error: a rule for connections that the server does not offer only
    /// matches nobody. Nor has each an error: some wrong values are told in the log alone.
    /// </summary>
    internal const string IsUnreadable = "h.type IS NULL";

    // The agent's own session has a synchronous_commit of its own, so that the server's is read from its files.
    private static readonly string NotWaiting = $"""
        SELECT {CatalogNames.Bytes("s.who")} FROM (
          SELECT 'all sessions, by ' || f.sourcefile AS who, f.setting FROM pg_catalog.pg_file_settings f WHERE f.applied AND pg_catalog.lower(f.name) = 'synchronous_commit'
          UNION ALL
          SELECT coalesce(nullif(pg_catalog.concat_ws(' in ', 'role ' || r.rolname, 'database ' || d.datname), ''), 'all roles'), pg_catalog.split_part(c, '=', 2)
          FROM pg_catalog.pg_db_role_setting o CROSS JOIN pg_catalog.unnest(o.setconfig) c
            LEFT JOIN pg_catalog.pg_roles r ON r.oid = o.setrole LEFT JOIN pg_catalog.pg_database d ON d.oid = o.setdatabase
          WHERE pg_catalog.split_part(c, '=', 1) = 'synchronous_commit'
        ) s WHERE pg_catalog.lower(s.setting) IN ('off', 'false', 'no', '0', 'local') ORDER BY s.who COLLATE "C" LIMIT 20
        """;

    // The login rehearsal of another agent is no replication client.
    private static readonly string Replication = $"""
        SELECT {CatalogNames.Bytes("usename::text")}, application_name, host(client_addr), state, sync_state, sync_priority, sent_lsn::text, flush_lsn::text, replay_lsn::text,
          write_lsn::text, (SELECT a.pid FROM pg_catalog.pg_stat_get_activity(r.pid) a WHERE a.datid IS NOT NULL),
          (SELECT s.slot_name::text FROM pg_catalog.pg_get_replication_slots() s WHERE s.active_pid = r.pid LIMIT 1),
          (extract(epoch FROM backend_start) * 1000000)::bigint # (r.pid::bigint << 32), client_port
        FROM pg_catalog.pg_stat_replication r WHERE (application_name, state) IS DISTINCT FROM ('Patroni.Raft', 'startup') ORDER BY application_name, pid
        """;

    private static string Slots(int major) => $"""
        SELECT slot_name::text, slot_type, plugin::text, {CatalogNames.Bytes("database::text")}, active, restart_lsn::text, confirmed_flush_lsn::text,
          {(major >= 13 ? "wal_status, safe_wal_size" : "NULL::text, NULL::bigint")}, xmin::text, catalog_xmin::text,
          {(major >= 17 ? "failover, synced, invalidation_reason, (extract(epoch FROM inactive_since) * 1000)::bigint"
            : $"false, false, {(major == 16 ? "CASE WHEN conflicting THEN 'rows_removed' END" : "NULL")}::text, NULL::bigint")}
        FROM pg_catalog.pg_replication_slots WHERE NOT temporary ORDER BY slot_name
        """;

    private static ReplicationSlot ReadSlot(NpgsqlDataReader reader) => new(
        Text(reader, 0)!, Text(reader, 1) == "physical", Text(reader, 2), CatalogNames.Read(reader, 3), reader.GetBoolean(4), Position(reader, 5),
        Position(reader, 6), Text(reader, 7))
    {
        SafeWalBytes = reader.IsDBNull(8) ? null : reader.GetInt64(8),
        Xmin = Transaction(reader, 9),
        CatalogXmin = Transaction(reader, 10),
        IsFailover = reader.GetBoolean(11),
        IsSynced = reader.GetBoolean(12),
        InvalidationReason = Text(reader, 13),
        InactiveSinceUnixMs = reader.IsDBNull(14) ? null : reader.GetInt64(14),
    };

    private static uint? Transaction(NpgsqlDataReader reader, int column) =>
        reader.IsDBNull(column) ? null : uint.Parse(reader.GetString(column), CultureInfo.InvariantCulture);

    // The agent may fix recovery_target_timeline on the command line, and restarts PostgreSQL itself when that value must change.
    private static string Settings(PostgresSettings settings) => $"""
        SELECT name, setting, unit, vartype, pg_catalog.current_setting(name, true), pending_restart,
          CASE WHEN source IN ('default', 'override') THEN boot_val END
        FROM pg_catalog.pg_settings
        WHERE (pending_restart AND name <> 'recovery_target_timeline') OR name IN ({string.Join(", ", EnforcedParameters.Configured(settings).Keys.Select(name => $"'{name}'"))})
        """;

    // PostgreSQL never clears pending_restart for a parameter that no file sets any more. A restart would change such a
    // parameter only if its present value came from a file and is not the default.
    // A row is "NAME file VALUE", "NAME default VALUE" or "NAME unchanged".
    private static readonly string NextValues = $"""
        SELECT {CatalogNames.Bytes("n.text")} FROM (
          SELECT s.name || ' ' || coalesce(
            (SELECT 'file ' || f.setting FROM pg_catalog.pg_file_settings f
             WHERE pg_catalog.lower(f.name) = pg_catalog.lower(s.name) ORDER BY f.seqno DESC LIMIT 1),
            CASE WHEN s.source <> 'configuration file' OR s.setting = s.boot_val THEN 'unchanged'
              WHEN s.unit = '8kB' AND s.boot_val ~ '^[1-9]'
                THEN 'default ' || pg_catalog.replace(pg_catalog.pg_size_pretty(s.boot_val::bigint * 8192), ' ', '')
              ELSE pg_catalog.concat('default ', s.boot_val) END) AS text
          FROM pg_catalog.pg_settings s WHERE s.pending_restart
        ) n
        """;

    private InstanceStatus ReadMain(NpgsqlDataReader reader)
    {
        bool recovery = reader.GetBoolean(1);
        TimelineId checkpoint = new((uint)reader.GetInt32(3));
        Lsn<FlushEnd>? receive = Position(reader, 9)?.As<FlushEnd>();
        Lsn<ReplayEnd>? replay = Position(reader, 10)?.As<ReplayEnd>();
        Lsn flush = Position(reader, 7) ?? Lsn.Zero;
        WalReceiver? receiver = reader.IsDBNull(13) ? null : new(reader.GetString(13), Text(reader, 14), Text(reader, 15),
            reader.IsDBNull(16) ? null : reader.GetInt32(16), reader.IsDBNull(17) ? TimelineId.Unknown : new((uint)reader.GetInt32(17)),
            Position(reader, 18)?.As<FlushEnd>())
        { LatestEndLsn = Position(reader, 31), Pid = reader.GetInt32(33) };
        return new()
        {
            PostmasterStartTime = new DateTimeOffset(reader.GetDateTime(0)),
            InRecovery = recovery,
            ServerVersion = int.Parse(reader.GetString(20), CultureInfo.InvariantCulture),
            SystemIdentifier = SystemIdentifier(reader.GetString(2)),
            CheckpointTimeline = checkpoint,
            CheckpointLsn = Position(reader, 27)?.As<CheckpointStart>() ?? default,
            RedoLsn = Position(reader, 36) ?? default,
            Timeline = recovery
                ? Highest(receiver is { FlushedLsn.IsValid: true } ? receiver.Timeline : TimelineId.Unknown, checkpoint,
                    reader.IsDBNull(4) ? TimelineId.Unknown : new((uint)reader.GetInt32(4)))
                : new(uint.Parse(reader.GetString(5), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture)),
            WriteLsn = Position(reader, 6)?.As<WriteEnd>() ?? default,
            FlushLsn = flush.As<FlushEnd>(),
            ReceiveLsn = receive,
            ReplayLsn = replay,
            ReplayTimestamp = reader.IsDBNull(11) ? null : new DateTimeOffset(reader.GetDateTime(11)),
            ReplayPaused = reader.GetBoolean(12),
            EndOfWal = recovery ? KnownEndOfWal.OfStandby(receive, replay, Text(reader, 8)) : new(EndOfWalBasis.Primary, flush.As<ProvenEnd>()),
            Receiver = receiver,
            Replication = [],
            Slots = [],
            PendingRestart = [],
            SynchronousStandbyNames = reader.GetString(19),
            HasLogicalWal = reader.GetString(28) == "logical",
            Port = reader.GetInt32(29),
            ListenAddresses = reader.GetString(30),
            PrimaryConninfo = Text(reader, 21) ?? "",
            RecoveryRetries = Text(reader, 8) == "RecoveryRetrieveRetryInterval",
            AppliesLate = reader.GetBoolean(32),
            RecoveryTarget = Text(reader, 34) ?? "",
            RestoresPartialFiles = reader.GetBoolean(35),
            Limits = new(reader.GetInt32(22), reader.GetInt32(23), reader.GetInt32(24), reader.GetInt32(25), reader.GetInt32(26)),
        };
    }

    private PendingSetting? Pending(NpgsqlDataReader reader)
    {
        string name = reader.GetString(0), shown = Text(reader, 4) ?? "";
        if (enforced.TryGetValue(name, out string? wanted))
            return ParameterValue.Same(reader.GetString(3), Text(reader, 2), reader.GetString(1), wanted) ? null : new(name, shown, wanted);
        if (!reader.GetBoolean(5)) return null;
        string? configured = settings.Parameters.GetValueOrDefault(name);
        // Told to choose by itself (transaction_buffers = 0, io_max_concurrency = -1) PostgreSQL takes its own choice for another value, after every restart.
        bool isChosen = configured is not null && Text(reader, 6) is { } own && ParameterValue.Same(reader.GetString(3), Text(reader, 2), own, configured);
        return isChosen ? null : new(name, shown, configured);
    }

    private static TimelineId Highest(TimelineId a, TimelineId b, TimelineId c) => new(Math.Max(a.Value, Math.Max(b.Value, c.Value)));

    // PostgreSQL shows the unsigned number as signed bigint in SQL, but unsigned in pg_controldata and IDENTIFY_SYSTEM.
    private static ulong SystemIdentifier(string text) => unchecked((ulong)long.Parse(text, CultureInfo.InvariantCulture));

    private static string? Text(NpgsqlDataReader reader, int column) => reader.IsDBNull(column) ? null : reader.GetString(column);

    private static Lsn? Position(NpgsqlDataReader reader, int column) => reader.IsDBNull(column) ? null : Lsn.Parse(reader.GetString(column));
}
