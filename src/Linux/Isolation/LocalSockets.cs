namespace Patroni.Raft.Linux.Isolation;

/// <summary>Finds the process at the other end of a loopback connection.</summary>
public static class LocalSockets
{
    /// <summary>Whether one of the processes has opened a local TCP connection. Null if the client has already closed the connection.</summary>
    public static bool? IsOpenedBy(int clientPort, int serverPort, IEnumerable<int> pids)
    {
        (string client, string server) = ($":{clientPort:X4}", $":{serverPort:X4}");
        string? inode = ((string[])["/proc/net/tcp", "/proc/net/tcp6"]).Where(File.Exists).SelectMany(File.ReadLines)
            .Where(line => line.Contains(client, StringComparison.Ordinal))
            .Select(static line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries))
            .FirstOrDefault(row => row[1].EndsWith(client, StringComparison.Ordinal) && row[2].EndsWith(server, StringComparison.Ordinal))?[9];
        return inode is null or "0" ? null : pids.Any(pid => Holds(pid, $"socket:[{inode}]"));
    }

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
