using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Provisioning;

/// <summary>Adds up how much each file system grows when the files of a source replace the local ones.</summary>
internal sealed class SpaceBalance(string dataDir)
{
    private const string Tablespaces = "pg_tblspc/";

    /// <summary>By the directory that can be on its own file system. The empty path is the data directory.</summary>
    private readonly Dictionary<string, long> growth = [];
    private readonly Dictionary<string, string> locations = [];

    /// <summary>The absolute locations of the source's tablespaces.</summary>
    internal IEnumerable<string> TablespaceLocations => locations.Values;

    /// <summary>Counts a file that will be copied.</summary>
    internal void Add(SourceFile file)
    {
        if (Path.IsPathRooted(file.TablespaceLocation)) locations[file.Path] = file.TablespaceLocation;
        Add(file.Path, file.Size);
    }

    /// <summary>Counts bytes at a relative path. A file that will be removed has negative bytes.</summary>
    internal void Add(string path, long bytes)
    {
        string directory = path.Split('/') switch
        {
            ["pg_wal", _, ..] => "pg_wal",
            ["pg_tblspc", var oid, _, ..] => Tablespaces + oid,
            _ => "",
        };
        growth[directory] = growth.GetValueOrDefault(directory) + bytes;
    }

    /// <summary>
    /// Refuses only when the result cannot fit: the peak depends on the order in which pg_rewind writes and removes
    /// files.
    /// </summary>
    internal string? WhyNoSpace()
    {
        var fileSystems = growth.Select(one => (Place: PlaceOf(one.Key), Bytes: one.Value))
            .GroupBy(static one => Libc.Identify(one.Place) is { } found ? (found.Major, found.Minor) : default);
        foreach (var places in fileSystems)
        {
            string place = places.First().Place;
            long needed = places.Sum(static one => one.Bytes), free = new DriveInfo(place).AvailableFreeSpace;
            if (needed <= free) continue;
            return $"the file system of {place} has {free >> 20} MB free, but the leader's files need {needed >> 20} MB more; free up space";
        }
        return null;
    }

    private string PlaceOf(string directory)
    {
        string local = Path.Combine(dataDir, directory);
        bool isNewTablespace = directory.StartsWith(Tablespaces, StringComparison.Ordinal) && !Path.Exists(local);
        return isNewTablespace ? locations.GetValueOrDefault(directory, dataDir) : local;
    }
}
