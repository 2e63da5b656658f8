using Npgsql;

namespace Patroni.Raft.Postgres.Logins;

/// <summary>
/// Bounds the connections that checks leave behind. A login waits for the lock of its database, which
/// <c>CREATE DATABASE</c> holds on its template. No timeout of PostgreSQL applies yet, and the backend does not notice a
/// closed connection. The agent therefore keeps such a login open, and begins no other login to that database meanwhile.
/// </summary>
internal static class AbandonedLogins
{
    private static readonly List<(string DataDir, string Database, Task Login)> Waiting = [];

    /// <exception cref="NpgsqlException">A further login would wait too.</exception>
    public static void ThrowIfWaiting(string dataDir, string database)
    {
        lock (Waiting)
        {
            Waiting.RemoveAll(static one => one.Login.IsCompleted);
            if (!Waiting.Exists(one => one.DataDir == dataDir && one.Database == database)) return;
        }
        throw new NpgsqlException($"an earlier login to the database {database} still waits, probably for a lock", new TimeoutException());
    }

    public static void Add(string dataDir, string database, Task login)
    {
        lock (Waiting) Waiting.Add((dataDir, database, login));
    }
}
