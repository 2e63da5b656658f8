using Patroni.Raft.Raft.Identity;

namespace Patroni.Raft.Raft.Node;

/// <summary>What can be asked of a Raft directory from outside.</summary>
public static class RaftDirectory
{
    /// <summary>Whether a running node holds the directory. Changes nothing there.</summary>
    /// <param name="path"><c>raft.data_dir</c>.</param>
    public static bool IsInUse(string path)
    {
        try
        {
            // A shared lock, held for this moment; the node's own is exclusive.
            using var held = new FileStream(Path.Combine(path, NodeDirectory.LockName), FileMode.Open, FileAccess.Read, FileShare.Read);
            return false;
        }
        catch (Exception e) when (e is FileNotFoundException or DirectoryNotFoundException or UnauthorizedAccessException)
        {
            return false;
        }
        catch (IOException)
        {
            return true;
        }
    }
}
