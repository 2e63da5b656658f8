using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Directories;

namespace Patroni.Raft.Postgres.Archiving;

/// <summary>
/// Archives one file with an <c>archive_library</c>, which only a server can run. The server is an empty standby with the
/// member's settings, so it writes no WAL of its own. Its shutdown waits for the archiver.
/// </summary>
public static class LibraryServer
{
    internal const string Script = """
        set -e; mkdir -p "$SCRATCH"; cd "$SCRATCH"
        if [ ! -e data/standby.signal ]; then
          rm -rf data
          "$INITDB" -D data --no-sync --no-locale --auth=reject --wal-segsize="$SEGMENT_MB" >/dev/null
          "$RESETWAL" -D data -l 7FFFFFFF0000000000000001 >/dev/null
          "$POSTGRES" --single -D data -F postgres >/dev/null 2>&1
          : >data/standby.signal
        fi
        rm -f data/pg_wal/0* data/pg_wal/archive_status/*
        printf '%s\n' "$SETTINGS" >data/postgresql.conf
        cp "$SOURCE" data/pg_wal/; : >"data/pg_wal/archive_status/$NAME.ready"
        "$POSTGRES" -D data & server=$!
        until grep -qs '^standby' data/postmaster.pid; do kill -0 $server; sleep 0.05; done
        kill -INT $server; wait $server
        test -e "data/pg_wal/archive_status/$NAME.done"
        """;

    private static readonly string[] EmptySettings = ["listen_addresses", "unix_socket_group", "primary_conninfo", "restore_command", "archive_cleanup_command"];

    /// <summary>Deletes the server's files.</summary>
    public static void Delete(WalBacklog backlog, string dataDir) => LiveData.TryDelete(ServerOf(backlog), dataDir);

    internal static async Task<Dictionary<string, string>> EnvironmentAsync(
        PostgresSettings settings, string library, WalBacklog backlog, string source, int segmentBytes)
    {
        bool isPreloaded = (await ArchiveSettings.ReadAsync(settings, "shared_preload_libraries", default)).Contains(library, StringComparison.Ordinal);
        string scratch = ServerOf(backlog);
        (string Name, string Value)[] lines =
        [
            ("include", new ServerConfiguration(settings).ConfigurationFile), ("include_if_exists", Path.Combine(settings.DataDir, "postgresql.auto.conf")),
            .. settings.AsPrimary.Parameters.Select(static pair => (pair.Key, pair.Value)), .. EmptySettings.Select(static setting => (setting, "")),
            ("data_directory", $"{scratch}/data"), ("hba_file", $"{scratch}/data/pg_hba.conf"), ("external_pid_file", $"{scratch}/pid"),
            ("unix_socket_directories", $"@{Guid.NewGuid():N}"), ("cluster_name", "patroni-raft backlog"), ("ssl", "off"), ("hot_standby", "off"),
            ("shared_buffers", "1MB"), ("wal_buffers", "-1"), ("huge_pages", "off"), ("max_connections", "20"), ("max_worker_processes", "0"),
            ("shared_preload_libraries", isPreloaded ? library : ""), ("logging_collector", "off"), ("log_destination", "stderr"),
            ("archive_mode", "always"), ("archive_library", library),
        ];
        return new()
        {
            ["SCRATCH"] = scratch,
            ["INITDB"] = settings.Binary("initdb"),
            ["RESETWAL"] = settings.Binary("pg_resetwal"),
            ["POSTGRES"] = settings.Binary("postgres"),
            ["SEGMENT_MB"] = $"{segmentBytes >> 20}",
            ["SETTINGS"] = string.Join('\n', lines.Select(static line => $"{line.Name} = {PostgresqlConf.Quote(line.Value)}")),
            ["SOURCE"] = source,
            ["NAME"] = Path.GetFileName(source),
        };
    }

    private static string ServerOf(WalBacklog backlog) => Path.Combine(backlog.Home, "archiver");
}
