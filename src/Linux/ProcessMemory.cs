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

    [LibraryImport("libc", EntryPoint = "malloc_trim")]
    private static partial int MallocTrim(nuint padding);
}
