using Npgsql;

namespace Patroni.Raft.Postgres.Logins;

/// <summary>
/// Bounds the connections that checks leave behind. A login waits for the lock of its database, which
/// <c>CREATE DATABASE</c> holds on its template. No timeout of PostgreSQL applies yet, and the backend does not notice a
/// closed connection. The agent therefore keeps such a login open, and begins no other until that login has ended.
/// </summary>
internal static class AbandonedLogins
{
    /// <summary>With this many waiting logins, the checks visit no further database of that server.</summary>
    internal const int Most = 3;

    private static readonly List<(string DataDir, string Database, Task Login)> Waiting = [];

    /// <exception cref="NpgsqlException">A further login could wait too.</exception>
    public static void ThrowIfWaiting(string dataDir, string database)
    {
        string[] databases;
        lock (Waiting)
        {
            Waiting.RemoveAll(static one => one.Login.IsCompleted);
            databases = [.. Waiting.Where(one => one.DataDir == dataDir).Select(static one => one.Database)];
        }
        if (databases.Length < Most && !databases.Contains(database)) return;
        throw new NpgsqlException(
            $"an earlier login to the database {(databases.Contains(database) ? database : databases[0])} still waits, probably for a lock",
            new TimeoutException());
    }

    public static void Add(string dataDir, string database, Task login)
    {
        lock (Waiting) Waiting.Add((dataDir, database, login));
    }
}
