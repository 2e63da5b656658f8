namespace Patroni.Raft.Bench.Upgrade;

/// <summary>The content of a cluster before its upgrade.</summary>
/// <param name="Databases">Empty databases.</param>
/// <param name="Relations">Empty tables and their indexes.</param>
/// <param name="Megabytes">The size of one table.</param>
internal sealed record UpgradeContent(int Databases, int Relations, int Megabytes)
{
    /// <summary>Reads <c>DATABASES:RELATIONS:MEGABYTES</c>.</summary>
    public static UpgradeContent Parse(string text) => text.Split(':') is [var first, var second, var third]
        && int.TryParse(first, out var databases) && int.TryParse(second, out var relations) && int.TryParse(third, out var megabytes)
            ? new(databases, relations, megabytes)
            : throw new ArgumentException($"'{text}' is not DATABASES:RELATIONS:MEGABYTES, such as 50:0:0.");

    /// <summary>Each statement must run in a transaction of its own.</summary>
    public IEnumerable<string> Statements() =>
    [
        .. Enumerable.Range(0, Databases).Select(static i => $"CREATE DATABASE tenant{i}"),
        // Each table has two indexes.
        .. Enumerable.Range(0, Relations / 3).Chunk(100).Select(static tables =>
            string.Concat(tables.Select(static i => $"CREATE TABLE t{i} (id int PRIMARY KEY, code int UNIQUE);"))),
        "CREATE TABLE bulk (filler char(1000))",
        .. Enumerable.Repeat("INSERT INTO bulk SELECT '' FROM generate_series(1, 896)", Megabytes),
        "CHECKPOINT",
    ];
}
