using System.Runtime.InteropServices;

namespace Patroni.Raft.Linux;

/// <summary>The memory of this process.</summary>
public static partial class ProcessMemory
{
    /// <summary>Returns unused memory to the kernel. Both the garbage collector and glibc otherwise keep what the busiest moment needed.</summary>
    public static void Trim()
    {
        GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
        try
        {
            _ = MallocTrim(0);
        }
        catch (EntryPointNotFoundException)
        {
            // Only glibc has this function.
        }
    }

    /// <summary>glibc otherwise gives the threads up to eight arenas for each processor, and cannot trim them fully.</summary>
    public static void LimitArenas()
    {
        const int ArenaMax = -8;
        try
        {
            _ = MallocOption(ArenaMax, 2);
        }
        catch (EntryPointNotFoundException)
        {
            // Only glibc has this function.
        }
    }

    [LibraryImport("libc", EntryPoint = "mallopt")]
    private static partial int MallocOption(int option, int value);

    [LibraryImport("libc", EntryPoint = "malloc_trim")]
    private static partial int MallocTrim(nuint padding);
}
