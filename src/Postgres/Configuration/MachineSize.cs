using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Configuration;

/// <summary>The resources that PostgreSQL may use on this machine.</summary>
/// <param name="MemoryBytes">The memory, within the limits of the control groups.</param>
/// <param name="Cores">The processors, within the limits of the control groups.</param>
/// <param name="WalDiskBytes">The size of the file system of pg_wal.</param>
public sealed record MachineSize(long MemoryBytes, int Cores, long WalDiskBytes)
{
    /// <summary>Reads the limits of this process. PostgreSQL runs in the agent's control group.</summary>
    /// <exception cref="IOException">The data directory cannot be examined.</exception>
    public static MachineSize Read(string dataDirectory)
    {
        string disk = Path.Combine(dataDirectory, "pg_wal");
        while (!Directory.Exists(disk)) disk = Path.GetDirectoryName(disk) ?? "/";
        return new(MemoryOf(static path => DurableFile.TryRead(path)), Environment.ProcessorCount, new DriveInfo(disk).TotalSize);
    }

    /// <summary>The lowest of the physical memory and the limits of the control group and its ancestors.</summary>
    /// <param name="read">Returns the text of a file, or null.</param>
    internal static long MemoryOf(Func<string, string?> read)
    {
        string[] total = (read("/proc/meminfo") ?? "").Split([' ', '\n'], StringSplitOptions.RemoveEmptyEntries);
        // ProcSubset=pid hides that file.
        long bytes = total is ["MemTotal:", var kilobytes, ..] ? long.Parse(kilobytes) << 10 : GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;
        foreach (string line in (read("/proc/self/cgroup") ?? "").Split('\n'))
        {
            if (line.Split(':', 3) is not [_, ("" or "memory") and var controller, var own]) continue;
            string[] limits = controller == "" ? ["memory.max", "memory.high"] : ["memory.limit_in_bytes"];
            for (string? group = own; group is not null; group = Path.GetDirectoryName(group))
            {
                foreach (string file in limits)
                {
                    if (long.TryParse(read(Path.Join("/sys/fs/cgroup", controller, group, file)), out long limit))
                        bytes = Math.Min(bytes, limit);
                }
            }
        }
        return bytes;
    }
}
