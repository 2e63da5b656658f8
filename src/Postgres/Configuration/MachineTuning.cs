using System.Collections.Immutable;
using System.Numerics;

namespace Patroni.Raft.Postgres.Configuration;

/// <summary>The lowest layer of the settings: values that fit the machine. See docs/settings.md.</summary>
public static class MachineTuning
{
    /// <summary>Ends each line of this layer in postgresql.conf.</summary>
    internal const string Mark = " # auto_tune";

    private const string Libraries = "shared_preload_libraries", Statements = "pg_stat_statements";

    /// <summary>initdb writes these values into the operator's file, so they are not the operator's choice.</summary>
    private static readonly KeyValuePair<string, string>[] OfInitdb = [new("shared_buffers", "128MB"), new("max_wal_size", "1GB")];

    /// <summary>The parameters that this layer can set.</summary>
    public static IEnumerable<string> Names =>
        Derive(new(MemoryBytes: 1L << 30, Cores: 1, WalDiskBytes: 0), connections: 1, workers: 1, segmentBytes: 0).Keys.Append(Libraries);

    /// <summary>Whether a value in the operator's file is one that initdb writes.</summary>
    public static bool IsFromInitdb(KeyValuePair<string, string> value) => OfInitdb.Contains(value);

    /// <summary>The values for this machine. Empty unless <c>auto_tune</c> is on.</summary>
    /// <exception cref="IOException">The data directory cannot be examined.</exception>
    public static ImmutableSortedDictionary<string, string> Read(PostgresSettings settings, int majorVersion)
    {
        if (!settings.IsTuned) return ServerParameters.None;
        ImmutableSortedDictionary<string, string> limits = EnforcedParameters.Configured(settings);
        ImmutableSortedDictionary<string, string> values = Derive(
            MachineSize.Read(settings.DataDir), int.Parse(limits["max_connections"]), int.Parse(limits["max_worker_processes"]),
            ParameterTranslation.SegmentBytesOf(settings.DataDir));
        if (PreloadLibraries.IsShipped(Statements, settings.Binary("postgres"), majorVersion))
        {
            // The module keeps the password of CREATE USER and ALTER ROLE in the statement's text, which pg_monitor may read.
            values = values.Add(Libraries, Statements).Add($"{Statements}.track_utility", "off");
        }
        return values.RemoveRange(settings.Parameters.Keys);
    }

    /// <summary>The values for a size. Pure. None of them has to agree between a primary and its standbys.</summary>
    internal static ImmutableSortedDictionary<string, string> Derive(MachineSize size, int connections, int workers, long segmentBytes)
    {
        // The kernel reports a slightly different amount after each update, which must not make a restart pending.
        long step = Math.Max(1, (1L << BitOperations.Log2((ulong)size.MemoryBytes >> 20)) / 4);
        long memory = ((size.MemoryBytes >> 20) + (step / 2)) / step * step;
        // pg_rewind copies all of pg_wal. PostgreSQL needs room for two segments.
        long twoSegments = segmentBytes >> 19, wal = Math.Max(twoSegments, Math.Clamp((size.WalDiskBytes >> 30) / 20, 1, 4) << 10);
        int parallel = Math.Min(size.Cores, workers), perQuery = Math.Min(parallel / 2, 4);
        return ServerParameters.Of(
        [
            new("shared_buffers", Size(Math.Max(16, memory / 4))),
            new("effective_cache_size", Size(memory * 3 / 4)),
            new("maintenance_work_mem", Size(Math.Clamp(memory / 16, 16, 1024))),
            new("work_mem", Size(Math.Clamp(memory / 8 / connections, 4, 64))),
            new("max_wal_size", Size(wal)),
            new("max_parallel_workers", $"{parallel}"),
            new("max_parallel_workers_per_gather", $"{perQuery}"),
            new("max_parallel_maintenance_workers", $"{perQuery}"),
            new("log_line_prefix", "%m [%p] %q%u@%d "),
            new("log_lock_waits", "on"),
            new("log_checkpoints", "on"),
            new("log_temp_files", "10MB"),
            new("log_autovacuum_min_duration", "10s"),
        ]);
    }

    /// <summary>The tuned values that win, although the operator's file has the parameter.</summary>
    internal static IEnumerable<KeyValuePair<string, string>> OverInitdb(
        IReadOnlyDictionary<string, string> tuned, IReadOnlyDictionary<string, string> own) =>
        tuned.Where(value => IsFromInitdb(new(value.Key, own.GetValueOrDefault(value.Key, ""))));

    /// <summary>The values of this layer in the text of a postgresql.conf.</summary>
    internal static ImmutableSortedDictionary<string, string> In(string text) => UserFileTrial.ValuesIn(
        string.Join('\n', text.Split('\n').Where(static line => line.EndsWith(Mark, StringComparison.Ordinal))));

    private static string Size(long megabytes) => megabytes % 1024 == 0 ? $"{megabytes >> 10}GB" : $"{megabytes}MB";
}
