using System.Globalization;

namespace Patroni.Raft.Linux.Isolation;

/// <summary>The shared memory that a killed PostgreSQL leaves behind. A real crash of the host would free this memory.</summary>
public sealed class SharedSegments
{
    private const int RemoveCommand = 0;
    private readonly HashSet<string> files = [];
    private readonly HashSet<int> ids = [];

    /// <summary>Adds the segments that a process has mapped.</summary>
    public void AddMappedBy(int pid)
    {
        foreach (string line in DurableFile.TryRead($"/proc/{pid}/maps")?.Split('\n') ?? [])
        {
            if (line.Split(' ', StringSplitOptions.RemoveEmptyEntries) is not [_, _, _, _, var inode, var path, ..]) continue;
            if (path.StartsWith("/dev/shm/PostgreSQL.", StringComparison.Ordinal)) files.Add(path);
            else if (path.StartsWith("/SYSV", StringComparison.Ordinal)) Add(int.Parse(inode, CultureInfo.InvariantCulture));
        }
    }

    /// <summary>Adds a System V segment.</summary>
    public void Add(int id) => ids.Add(id);

    /// <summary>Removes the segments. Their processes must be gone.</summary>
    public unsafe void Remove()
    {
        foreach (string file in files) _ = Libc.Unlink(file);
        // The id of a stale postmaster.pid may belong to another program by now. A segment in use is therefore kept.
        foreach (string line in DurableFile.TryRead("/proc/sysvipc/shm")?.Split('\n') ?? [])
        {
            if (line.Split(' ', StringSplitOptions.RemoveEmptyEntries) is [_, var text, _, _, _, _, "0", ..]
                && int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out int id) && ids.Contains(id))
            {
                _ = Libc.ControlSharedMemory(id, RemoveCommand, null);
            }
        }
    }
}
