namespace Patroni.Raft.Postgres.Directories;

/// <summary>Finds unlogged relations in the files of a stopped server.</summary>
public static class UnloggedTables
{
    /// <summary>Whether any database has an initialization fork, which only an unlogged relation has.</summary>
    public static bool ExistIn(string dataDir)
    {
        var options = new EnumerationOptions { RecurseSubdirectories = true };
        return Directory.GetDirectories(Path.Combine(dataDir, "pg_tblspc")).Prepend(Path.Combine(dataDir, "base"))
            .Any(directory => Directory.EnumerateFiles(directory, "*_init", options).Any());
    }
}
