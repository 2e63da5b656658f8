using System.Collections.Immutable;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Directories;

namespace Patroni.Raft.Postgres.Configuration;

/// <summary>
/// Whether PostgreSQL could write its log where its parameters say. A running one goes on with the file that it has; one that starts ends for it (syslogger.c).
/// </summary>
public static class LogPlace
{
    private const int MayWriteAndEnter = 3;

    /// <summary>What is wrong with the place, or null.</summary>
    /// <param name="settings">The instance, whose own files count, too.</param>
    /// <param name="parameters">The parameters that it would get.</param>
    public static RefusedParameter? FindMissing(PostgresSettings settings, ImmutableSortedDictionary<string, string> parameters)
    {
        if (!parameters.ContainsKey("log_directory") && !parameters.ContainsKey("log_filename")) return null;
        if (!DataDirectory.HasCluster(settings.DataDir)) return null;
        try
        {
            if (ParameterValue.ParseBool(Value("logging_collector", "off")) != true) return null;
            string directory = Path.Combine(settings.DataDir, Value("log_directory", "log"));
            string place = Path.GetDirectoryName(Path.Combine(directory, Value("log_filename", "x")))!;
            // Only PostgreSQL knows what becomes of it.
            if (place.Contains('%')) return null;
            // It makes this one directory itself, and none below or above it.
            string needed = place == directory.TrimEnd('/') && !Directory.Exists(place) ? Path.GetDirectoryName(place) ?? "/" : place;
            if (Libc.Access(needed, MayWriteAndEnter) == 0) return null;
            string name = place != directory.TrimEnd('/') || !parameters.ContainsKey("log_directory") ? "log_filename" : "log_directory";
            return new(parameters.ContainsKey(name) ? name : "log_directory", $"PostgreSQL would not start: it could not write its log in {place}");
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return null;
        }

        string Value(string name, string usual) => parameters.GetValueOrDefault(name) ?? ServerLayers.ValueOf(settings, name, null) ?? usual;
    }
}
