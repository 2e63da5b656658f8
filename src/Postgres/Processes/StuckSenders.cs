using System.Globalization;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>
/// Finds the WAL senders whose receivers take no data. Such a sender blocks a shutdown until <c>wal_sender_timeout</c>.
/// A server that shuts down answers no query, so the progress is read from the kernel's send queues.
/// </summary>
/// <param name="postmaster">The process ID of the server.</param>
/// <param name="isNeeded">
/// Whether the stop fails without the receiver that has this TCP port. It may then stall while its host responds.
/// </param>
public sealed class StuckSenders(int postmaster, Func<int, bool> isNeeded)
{
    /// <summary>Every acknowledgement changes a send queue, however slow the receiver or the network is.</summary>
    private const long StandstillMs = 3_000;

    private Dictionary<int, (SendQueue Queue, long SinceMs)> senders = [];

    /// <summary>Looks at the queues again, and returns the process IDs of the senders that are stuck.</summary>
    /// <param name="nowMs">CLOCK_BOOTTIME milliseconds.</param>
    public int[] Look(long nowMs)
    {
        Dictionary<string, SendQueue> queues = Queues();
        Dictionary<int, (SendQueue Queue, long SinceMs)> next = [];
        foreach (int pid in WalSenders.Of(postmaster))
        {
            if (OpenFiles(pid).Select(queues.GetValueOrDefault).FirstOrDefault(static one => one?.Bytes > 0) is not { } queue)
                continue;
            (SendQueue? before, long sinceMs) = senders.GetValueOrDefault(pid);
            next[pid] = (queue, before?.Bytes == queue.Bytes ? sinceMs : nowMs);
        }
        senders = next;
        return
        [
            .. from sender in senders
               let queue = sender.Value.Queue
               where nowMs - sender.Value.SinceMs >= StandstillMs && (queue.IsUnanswered || !isNeeded(queue.Port))
               select sender.Key,
        ];
    }

    /// <summary>The queues of the server's network namespace, by the name under which a process has the socket open.</summary>
    private Dictionary<string, SendQueue> Queues()
    {
        const int peerColumn = 2, queueColumn = 4, retransmissionsColumn = 6, probesColumn = 8, inodeColumn = 9;
        Dictionary<string, SendQueue> queues = [];
        foreach (string table in (string[])["tcp", "tcp6"])
        {
            foreach (string line in OrNothing(() => File.ReadAllLines($"/proc/{postmaster}/net/{table}")).Skip(1))
            {
                string[] row = line.Split(' ', StringSplitOptions.RemoveEmptyEntries);
                queues[$"socket:[{row[inodeColumn]}]"] = new(
                    (int)Hex(row[peerColumn].Split(':')[1]), Hex(row[queueColumn].Split(':')[0]),
                    IsUnanswered: Hex(row[retransmissionsColumn]) > 1 || row[probesColumn] is not ("0" or "1"));
            }
        }
        return queues;
    }

    private static long Hex(string digits) => long.Parse(digits, NumberStyles.HexNumber, CultureInfo.InvariantCulture);

    private static string[] OpenFiles(int pid) => OrNothing(() =>
        [.. Directory.EnumerateFileSystemEntries($"/proc/{pid}/fd").Select(static fd => new FileInfo(fd).LinkTarget ?? "")]);

    /// <summary>Processes end during a shutdown, and a kernel without IPv6 has no table for it.</summary>
    private static string[] OrNothing(Func<string[]> read)
    {
        try
        {
            return read();
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }

    /// <param name="Port">The receiver's TCP port.</param>
    /// <param name="Bytes">The data that the receiver's host has not acknowledged.</param>
    /// <param name="IsUnanswered">Whether that host has ignored several retransmissions or probes.</param>
    private sealed record SendQueue(int Port, long Bytes, bool IsUnanswered);
}
