using System.Collections.Immutable;
using Patroni.Raft.Agent.Configuration;

namespace Patroni.Raft.Agent.Poolers;

/// <summary>A server session of PgBouncer, with the client whose transaction it runs.</summary>
/// <param name="ProcessId">The <c>pid</c> in <c>pg_stat_activity</c>.</param>
/// <param name="Client">The address from which PgBouncer has accepted the client.</param>
/// <param name="User">The role.</param>
/// <param name="Database">The database, as PgBouncer names it.</param>
public sealed record PooledSession(int ProcessId, HostPort Client, string User, string Database)
{
    private static readonly string[] Columns = ["type", "user", "database", "addr", "port", "ptr", "link", "remote_pid"];

    /// <summary>Reads the rows of SHOW SOCKETS. The position of the columns depends on the version.</summary>
    internal static ImmutableArray<PooledSession> Parse(string text)
    {
        string[][] lines = [.. text.Split('\n').Select(static line => line.Split('\t')).SkipWhile(static line => line[0] != "type")];
        if (lines is not [var header, .. var rows] || Columns.Except(header).Any()) return [];

        // The application name comes after these columns. A client can put tabs and line breaks into it.
        int needed = Columns.Max(column => Array.IndexOf(header, column)) + 1;
        ILookup<string, string[]> sockets = rows.Where(row => row.Length >= needed).ToLookup(row => Field(row, "type"));
        return
        [
            .. from server in sockets["S"]
               join client in sockets["C"]
                   on (Field(server, "ptr"), Field(server, "link")) equals (Field(client, "link"), Field(client, "ptr"))
               select new PooledSession(Number(server, "remote_pid"), new(Field(client, "addr"), Number(client, "port")),
                   Field(client, "user"), Field(client, "database")),
        ];

        string Field(string[] row, string column) => row[Array.IndexOf(header, column)];

        int Number(string[] row, string column) => int.TryParse(Field(row, column), out int number) ? number : 0;
    }
}
