using System.Net;
using Patroni.Raft.Raft.Identity;
using Patroni.Raft.Raft.Log;

namespace Patroni.Raft.Raft.Node;

/// <summary>What can be asked of a Raft directory from outside.</summary>
public static class RaftDirectory
{
    /// <summary>Creates the log of a new node before its first start, unless the directory has one.</summary>
    /// <param name="path"><c>raft.data_dir</c>.</param>
    /// <param name="self">The node's Raft address.</param>
    /// <param name="formsGroup">Whether the node is the only voter of a new group. Otherwise it waits to be added.</param>
    /// <exception cref="RaftStartException">The directory is in use, is unusable, or belongs to another address.</exception>
    public static void Create(string path, EndPoint self, bool formsGroup)
    {
        using NodeDirectory directory = NodeDirectory.Open(path);
        NodeMeta meta = directory.ReadMeta(self) ?? new(Guid.NewGuid(), self, false, default, []);
        if (meta.HasLog) return;
        meta = meta with { Formation = formsGroup ? [meta.Incarnation] : [] };
        meta.Write(directory.Files);
        if (!LogRecovery.HasFiles(directory.Files)) LogStore.Create(directory.Files, formsGroup ? new([self]) : GroupConfiguration.Empty);
        (meta with { HasLog = true }).Write(directory.Files);
    }

    /// <summary>Whether the node of this directory was ever registered in a cluster.</summary>
    /// <param name="path"><c>raft.data_dir</c>.</param>
    public static bool WasRegistered(string path) => File.Exists(Path.Combine(path, NodeDirectory.NameFile));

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
