using System.Globalization;
using Patroni.Raft.Linux;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Directories;

/// <summary>
/// Short-lived files by which members find out that they use the same storage for a tablespace or for WAL. Equal paths
/// prove nothing, and a lasting file would also be in every copy of the disk.
/// </summary>
public static class LocationMarkers
{
    /// <summary>pg_basebackup and pg_rewind do not copy files with this prefix.</summary>
    private const string Prefix = "pgsql_tmp.patroni.raft.";

    /// <summary>The directories outside the data directory that this member uses, or would clear for a clone.</summary>
    public static string[] LocationsOf(PostgresSettings settings) =>
    [
        .. AttachedDirectories.Read(settings).Select(static directory => directory.Path)
            .Concat(AttachedDirectories.Links(settings.DataDir).Select(static link => link.Target)).Distinct(),
    ];

    /// <summary>Creates a marker, and returns its path. Returns null if the location cannot be written.</summary>
    public static string? TryCreate(string location, NodeName self, long token)
    {
        try
        {
            // An agent that was killed has left its marker.
            Array.ForEach(Directory.GetFiles(location, PrefixOf(self) + "*"), File.Delete);
            string path = PathOf(location, self, token);
            File.Create(path).Dispose();
            return path;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    /// <summary>Deletes a marker, if that is possible.</summary>
    public static void Remove(string path) => _ = Libc.Unlink(path);

    /// <summary>Whether one of this member's locations has another member's marker.</summary>
    public static bool Has(PostgresSettings settings, NodeName creator, long token) =>
        LocationsOf(settings).Any(location => File.Exists(PathOf(location, creator, token)));

    /// <summary>The name of a marker.</summary>
    internal static string NameOf(NodeName creator, long token) =>
        PrefixOf(creator) + token.ToString("x16", CultureInfo.InvariantCulture);

    private static string PrefixOf(NodeName node) => $"{Prefix}{StableHash.Of(node.Value):x}.";

    private static string PathOf(string location, NodeName creator, long token) =>
        Path.Combine(location, NameOf(creator, token));
}
