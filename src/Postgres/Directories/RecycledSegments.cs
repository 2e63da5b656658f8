using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Directories;

/// <summary>Old segments that a checkpoint has renamed for later use. They can take up to <c>max_wal_size</c>.</summary>
/// <param name="dataDir">The data directory.</param>
/// <param name="control">Its control data.</param>
public sealed class RecycledSegments(string dataDir, ControlData control)
{
    /// <summary>The offset of xlp_pageaddr in XLogPageHeaderData.</summary>
    private const int AddressAt = 8;

    /// <summary>Whether there are any.</summary>
    public bool Exist => Paths().Any();

    /// <summary>Deletes them. A running server could begin to write to one at any time.</summary>
    public void Remove(VerifiedStopped proof)
    {
        proof.Require(dataDir);
        foreach (string path in Paths()) File.Delete(path);
    }

    private IEnumerable<string> Paths() => Directory.GetFiles(Path.Combine(dataDir, "pg_wal")).Where(IsRecycled);

    /// <summary>The first page still has the address of a segment before the checkpoint.</summary>
    private bool IsRecycled(string path)
    {
        int size = control.WalSegmentSizeBytes;
        long redo = SegmentRange.SegmentOf(control.CheckpointRedo, size);
        if (!(SegmentRange.Parse(Path.GetFileName(path), size)?.First > redo)) return false;
        using var file = File.OpenHandle(path, share: FileShare.ReadWrite | FileShare.Delete);
        Span<byte> field = stackalloc byte[sizeof(long)];
        return RandomAccess.Read(file, field, AddressAt) == field.Length
            && Math.DivRem(BitConverter.ToInt64(field), size) is ( > 0 and var segment, 0) && segment < redo;
    }
}
