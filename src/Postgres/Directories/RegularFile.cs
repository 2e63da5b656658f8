using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Directories;

/// <summary>Examines a file without opening it, because opening a named pipe waits for a writer.</summary>
public static class RegularFile
{
    private const int Regular = 0x8000;

    /// <summary>The size in bytes; null for a directory, pipe, socket or device. Symbolic links are followed.</summary>
    /// <exception cref="IOException">The file cannot be examined. The HResult is errno.</exception>
    public static long? SizeOf(string path)
    {
        if (Libc.TypeAndSize(path) is var (type, bytes)) return type == Regular ? bytes : null;
        int error = Libc.LastError;
        throw new IOException($"Cannot examine {path}: {Libc.Describe(error)}", error);
    }
}
