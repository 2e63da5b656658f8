using System.Runtime.InteropServices;
using System.Text;

namespace Patroni.Raft.Linux;

/// <summary>
/// Tells which files were deleted from a directory. A rename is no deletion. Unlike with <see cref="FileSystemWatcher"/>,
/// a call sees every deletion that preceded the call. Not thread-safe.
/// </summary>
internal sealed unsafe partial class DeletionWatch
{
    private const int NonBlocking = 0x800, Deleted = 0x200, Overflow = 0x4000, HeaderBytes = 16;
    private int queue = -1, watch = -1;

    /// <summary>Whether deletions are being collected.</summary>
    public bool IsActive => queue >= 0;

    /// <summary>
    /// The files that were deleted since the last call. The first call starts the watch. If the user has no inotify
    /// instance left, nothing is reported until a later call gets one.
    /// </summary>
    /// <param name="directory">The directory.</param>
    /// <param name="isInterrupted">Whether the directory is missing or was replaced, or events were dropped.</param>
    public List<string> Read(string directory, out bool isInterrupted)
    {
        if (queue < 0) queue = Create(NonBlocking | Libc.OCloexec);
        // The kernel returns the existing watch as long as the path leads to the same directory.
        int current = Add(queue, directory, Deleted);
        isInterrupted = (watch >= 0 && current != watch) || !Directory.Exists(directory);
        watch = current;

        List<string> names = [];
        const int BufferBytes = 16 * 1024;
        byte* buffer = stackalloc byte[BufferBytes];
        for (nint length; (length = Libc.Read(queue, buffer, BufferBytes)) > 0;)
        {
            // struct inotify_event has the mask at offset 4, and the length of the padded name at offset 12.
            for (var events = new ReadOnlySpan<byte>(buffer, (int)length); !events.IsEmpty;)
            {
                int mask = BitConverter.ToInt32(events[4..]), end = HeaderBytes + BitConverter.ToInt32(events[12..]);
                if ((mask & Deleted) != 0) names.Add(Encoding.UTF8.GetString(events[HeaderBytes..end].TrimEnd((byte)0)));
                isInterrupted |= (mask & Overflow) != 0;
                events = events[end..];
            }
        }
        return names;
    }

    /// <summary>Ends the watch.</summary>
    public void Stop()
    {
        if (queue >= 0) _ = Libc.Close(queue);
        (queue, watch) = (-1, -1);
    }

    [LibraryImport("libc", EntryPoint = "inotify_init1")]
    private static partial int Create(int flags);

    [LibraryImport("libc", EntryPoint = "inotify_add_watch", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Add(int queue, string path, uint mask);
}
