namespace Patroni.Raft.Postgres.Directories;

/// <summary>Finds unlogged relations in the files of a server, also of a stopped one.</summary>
public static class UnloggedTables
{
    /// <summary>Whether any database has an unlogged relation.</summary>
    public static bool ExistIn(string dataDir) => DatabasesIn(dataDir).Any();

    /// <summary>The OID of a database for each initialization fork, which only an unlogged relation has.</summary>
    internal static IEnumerable<string> DatabasesIn(string dataDir)
    {
        var options = new EnumerationOptions { RecurseSubdirectories = true };
        return Directory.GetDirectories(Path.Combine(dataDir, "pg_tblspc")).Prepend(Path.Combine(dataDir, "base"))
            .SelectMany(directory => Directory.EnumerateFiles(directory, "*_init", options))
            .Select(static file => Path.GetFileName(Path.GetDirectoryName(file))!);
    }
}
