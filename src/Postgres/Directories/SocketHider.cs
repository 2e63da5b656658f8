namespace Patroni.Raft.Postgres.Directories;

/// <summary>
/// Moves the server's Unix socket out of the top of the data directory while another member's pg_rewind lists the files. From PostgreSQL 15
/// on, pg_rewind tries to read the socket, and fails after it has overwritten data. Open sessions and TCP connections are not affected.
/// </summary>
public sealed class SocketHider(Func<string> dataDir)
{
    /// <summary>After this time the socket returns, even if the other member has died.</summary>
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(20);

    private readonly Lock gate = new();
    private readonly Dictionary<string, object> holds = [];

    /// <summary>Whether the last part of a path is the name of a PostgreSQL socket.</summary>
    internal static bool IsSocket(string path) => Path.GetFileName(path).Split('.') is ["", "s", "PGSQL", var port] && port.All(char.IsAsciiDigit);

    /// <summary>Begins or ends the request of one member. The socket is back when no request is left. Returns the error, or null.</summary>
    public string? Set(string member, bool isHidden)
    {
        lock (gate)
        {
            if (isHidden) _ = ExpireAsync(member, holds[member] = new());
            else holds.Remove(member);
            // pg_rewind and pg_basebackup skip the contents of pg_serial, and PostgreSQL removes no file of this name there.
            string top = dataDir(), aside = Path.Combine(top, "pg_serial");
            (string from, string to) = holds.Count > 0 ? (top, aside) : (aside, top);
            try
            {
                foreach (string socket in Directory.Exists(from) ? Directory.GetFiles(from, ".s.PGSQL.*").Where(IsSocket) : [])
                {
                    string target = Path.Combine(to, Path.GetFileName(socket));
                    // A restarted server has made a new socket.
                    if (to == top && File.Exists(target)) File.Delete(socket);
                    else File.Move(socket, target, overwrite: true);
                }
                return null;
            }
            catch (Exception error) when (error is IOException or UnauthorizedAccessException)
            {
                return ErrorText.Of(error);
            }
        }
    }

    private async Task ExpireAsync(string member, object hold)
    {
        await Task.Delay(Limit);
        lock (gate)
            if (holds.GetValueOrDefault(member) == hold) Set(member, isHidden: false);
    }
}
