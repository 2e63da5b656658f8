namespace Patroni.Raft.Postgres.Processes;

/// <summary>
/// Tells whether files in a data directory, its WAL or its tablespaces have changed. A command may only wait while
/// another process writes them: Barman logs in from its own host, and a server executes the SQL of a script.
/// </summary>
internal sealed class DirectoryActivity(string dataDir)
{
    // A large database has many files, so most calls do not read the directory.
    private const int CallsPerLook = 5;
    // The depth ends a cycle of links.
    private static readonly EnumerationOptions Everything = new()
    {
        RecurseSubdirectories = true,
        MaxRecursionDepth = 6,
        AttributesToSkip = 0,
    };
    private long before;
    private int calls;

    internal bool HasAdvanced()
    {
        if (calls++ % CallsPerLook != 0 || !Directory.Exists(dataDir)) return false;
        long digest = 0;
        foreach (FileInfo file in new DirectoryInfo(dataDir).EnumerateFiles("*", Everything))
        {
            // The agent and an idle server rewrite these.
            if (file.Name.StartsWith("patroni.raft.", StringComparison.Ordinal) || file.Extension == ".stat") continue;
            digest += HashCode.Combine(file.Length, file.LastWriteTimeUtc);
        }
        bool changed = digest != before;
        before = digest;
        return changed;
    }
}
