namespace Patroni.Raft.Linux.Isolation;

/// <summary>Finds the process at the other end of a loopback connection.</summary>
public static class LocalSockets
{
    /// <summary>Whether one of the processes has opened a local TCP connection. Null if the client has already closed the connection.</summary>
    public static bool? IsOpenedBy(int clientPort, int serverPort, IEnumerable<int> pids)
    {
        // The kernel's list can skip a socket while other sockets are being closed.
        string? Find() =>
            Enumerable.Range(0, 3).Select(_ => InodeOf($":{clientPort:X4}", $":{serverPort:X4}")).FirstOrDefault(static found => found is not null);

        if (Find() is not { } inode) return null;
        if (pids.Any(pid => Holds(pid, $"socket:[{inode}]"))) return true;
        // One of the processes may have closed the socket during the search.
        return Find() is null ? null : false;
    }

    private static string? InodeOf(string client, string server) =>
        ((string[])["/proc/net/tcp", "/proc/net/tcp6"]).Where(File.Exists).SelectMany(File.ReadLines)
            .Where(line => line.Contains(client, StringComparison.Ordinal))
            .Select(static line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries))
            .FirstOrDefault(row => row[1].EndsWith(client, StringComparison.Ordinal) && row[2].EndsWith(server, StringComparison.Ordinal) && row[9] != "0")?[9];

    private static bool Holds(int pid, string target)
    {
        try
        {
            return Directory.EnumerateFileSystemEntries($"/proc/{pid}/fd").Any(fd => new FileInfo(fd).LinkTarget == target);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }
}
