namespace Patroni.Raft.Postgres;

/// <summary>The permissions of files that the agent writes into a data directory.</summary>
public static class DataFileMode
{
    /// <summary>
    /// The mode of what is written among the data: readable for the group where the directory is (initdb --allow-group-access), as PostgreSQL's own files are.
    /// A backup that another user makes ends at the first file that it cannot read.
    /// </summary>
    public static UnixFileMode Of(string dataDir)
    {
        const UnixFileMode user = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        return Directory.Exists(dataDir) ? user | (File.GetUnixFileMode(dataDir) & UnixFileMode.GroupRead) : user;
    }
}
