using System.Net.Sockets;

namespace Patroni.Raft.Linux.Isolation;

/// <summary>The parts of a network partition that need no privileges.</summary>
public static class LocalSockets
{
    private const int SocketLevel = 1, AttachFilter = 26, DetachFilter = 27;

    /// <summary>Makes the kernel drop or deliver the packets for a socket. A connection to a listener that drops packets times out.</summary>
    public static unsafe void DropPackets(Socket socket, bool drops)
    {
        if (!drops)
        {
            socket.SetRawSocketOption(SocketLevel, DetachFilter, [0, 0, 0, 0]);
            return;
        }
        // A struct sock_fprog with one BPF instruction, "return 0" (socket(7)).
        ulong instruction = 0x06;
        ulong* program = stackalloc ulong[] { 1, (ulong)&instruction };
        socket.SetRawSocketOption(SocketLevel, AttachFilter, new ReadOnlySpan<byte>(program, 2 * sizeof(ulong)));
    }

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
