using System.Globalization;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Directories;

/// <summary>A tablespace that this member has or had.</summary>
/// <param name="Oid">The name of its link in <c>pg_tblspc</c>.</param>
/// <param name="Since">When this member got the link, in whole milliseconds.</param>
/// <param name="Location">The directory.</param>
internal sealed record KnownTablespace(string Oid, DateTimeOffset Since, string Location);

/// <summary>Remembers the tablespaces of a member. The WAL of a creation still matters to a recovery after the drop.</summary>
internal static class TablespaceRecord
{
    private const int Capacity = 100;

    /// <summary>The tablespaces that the data directory has now.</summary>
    public static IEnumerable<KnownTablespace> Live(PostgresSettings settings) =>
        from link in AttachedDirectories.Links(settings.DataDir)
        where !link.IsWal
        let sinceMs = new DateTimeOffset(new FileInfo(link.Link).LastWriteTimeUtc).ToUnixTimeMilliseconds()
        select new KnownTablespace(Path.GetFileName(link.Link), DateTimeOffset.FromUnixTimeMilliseconds(sinceMs), link.Target);

    /// <summary>The recorded and the present tablespaces, each with the first time at which it was seen.</summary>
    /// <exception cref="IOException">The record cannot be read.</exception>
    public static KnownTablespace[] Read(PostgresSettings settings) =>
        [.. Recorded(settings).Concat(Live(settings)).DistinctBy(static one => (one.Oid, one.Location))];

    /// <summary>Adds the present tablespaces to the record.</summary>
    /// <exception cref="IOException">The record cannot be written.</exception>
    public static void Update(PostgresSettings settings)
    {
        KnownTablespace[] known = Read(settings);
        if (known.Length == 0) return;
        StateDirectory.Create(settings.StateDirectory);
        DurableFile.WriteIfChanged(FileOf(settings), string.Concat(known.TakeLast(Capacity).Select(static one =>
            string.Create(CultureInfo.InvariantCulture, $"{one.Oid} {one.Since.ToUnixTimeMilliseconds()} {one.Location}\n"))));
    }

    private static string FileOf(PostgresSettings settings) => Path.Combine(settings.StateDirectory, "tablespaces-seen");

    private static IEnumerable<KnownTablespace> Recorded(PostgresSettings settings)
    {
        foreach (string line in (DurableFile.ReadOrNull(FileOf(settings)) ?? "").Split('\n'))
        {
            if (line.Split(' ', 3) is [var oid, { Length: <= 13 } since, var location]
                && long.TryParse(since, NumberStyles.None, CultureInfo.InvariantCulture, out long sinceMs))
                yield return new(oid, DateTimeOffset.FromUnixTimeMilliseconds(sinceMs), location);
        }
    }
}
