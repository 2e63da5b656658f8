using System.Text;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>
/// By what it is recognised that a process works in the data directory: device and inode. They are remembered, so that a directory whose path cannot be looked
/// at any more (moved, a disk that fails or hangs) still has its processes; and forgotten when nothing is left, because the numbers of a removed directory are
/// given to another.
/// </summary>
internal sealed class DataHome
{
    private readonly byte[] path;
    private Known known = new(null, null);

    /// <summary>Looks at nothing.</summary>
    internal DataHome(string dataDir)
    {
        DataDir = dataDir;
        Writers = new(dataDir);
        path = [.. Encoding.UTF8.GetBytes(dataDir), 0];
    }

    /// <summary>The data directory.</summary>
    internal string DataDir { get; }

    /// <summary>The mark of commands that write to it from another working directory.</summary>
    internal WriterMark Writers { get; }

    /// <summary>Whether it was ever looked at since it was forgotten.</summary>
    internal bool IsKnown => Volatile.Read(ref known).Now is not null;

    /// <summary>Looks at the path; errno when it is neither known what is there nor that nothing is.</summary>
    internal unsafe int Look()
    {
        int error;
        FileIdentity found;
        fixed (byte* name = path) error = Libc.IdentifyAt(-1, name, out found);
        Known before = Volatile.Read(ref known);
        if (error == 0)
        {
            if (before.Now is not { } now) Interlocked.CompareExchange(ref known, new(found, before.Former), before);
            else if (now != found) Interlocked.CompareExchange(ref known, new(found, now), before);
            return 0;
        }
        return error is Libc.ENOENT or ProcessTable.ENOTDIR || before.Now is not null ? 0 : error;
    }

    /// <summary>Whether a directory is this one, or was when something may have been started in it.</summary>
    internal bool Is(FileIdentity directory) => Volatile.Read(ref known) is var (now, former) && (IsSame(now, directory) || IsSame(former, directory));

    /// <summary>Nothing is left in what was known.</summary>
    internal void Forget() => Volatile.Write(ref known, new(null, null));

    // Who owns it may change while somebody works in it.
    private static bool IsSame(FileIdentity? one, FileIdentity other) => one is { } known && known with { Owner = 0 } == other with { Owner = 0 };

    private sealed record Known(FileIdentity? Now, FileIdentity? Former);
}
