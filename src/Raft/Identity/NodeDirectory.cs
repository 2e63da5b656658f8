using System.Net;
using System.Text;
using Patroni.Raft.Linux;
using Patroni.Raft.Raft.Log;
using Patroni.Raft.Raft.Storage;

namespace Patroni.Raft.Raft.Identity;

/// <summary>The Raft directory of a node, locked for this process.</summary>
internal sealed class NodeDirectory : IDisposable
{
    internal const string LockName = "lock";
    internal const string NameFile = "name";
    private readonly FileStream lockFile;

    private NodeDirectory(string path, FileStream lockFile, ILogDirectory? disk)
    {
        this.lockFile = lockFile;
        Files = disk ?? new PhysicalLogDirectory(path);
        IdlePath = Path.Combine(path, "idle");
    }

    public ILogDirectory Files { get; }

    /// <summary>For the base class of <c>DurableLog</c>, which wants a directory that it never uses.</summary>
    public string IdlePath { get; }

    /// <param name="path">The directory.</param>
    /// <param name="disk">Holds its files in the place of the real one; see <c>RaftOptions.Disk</c>.</param>
    /// <exception cref="RaftStartException">In use, or not writable.</exception>
    public static NodeDirectory Open(string path, ILogDirectory? disk = null)
    {
        try
        {
            var isNew = !Directory.Exists(path);
            Directory.CreateDirectory(path, PrivateMode.Directory);
            if (isNew)
            {
                FlushParent(path);
            }

            var lockPath = Path.Combine(path, LockName);
            try
            {
                return new NodeDirectory(path, new FileStream(lockPath, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None), disk);
            }
            catch (IOException e) when (File.Exists(lockPath))
            {
                throw new RaftStartException(
                    RaftStartFailure.DirectoryInUse, $"The Raft directory {path} (raft.data_dir) is used by another "
                        + $"process ({ErrorText.Of(e)}). Stop the other agent, or give each node its own directory.", e);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new RaftStartException(
                RaftStartFailure.DirectoryUnusable, $"The Raft directory {path} (raft.data_dir) cannot be used: {ErrorText.Of(e)}", e);
        }
    }

    /// <summary>Without it a power loss could take the directory, and with it the log of a member.</summary>
    private static void FlushParent(string path)
    {
        if (Path.GetDirectoryName(Path.GetFullPath(path)) is not { } parent)
        {
            return;
        }

        try
        {
            PosixCalls.FlushDirectory(parent);
        }
        catch (IOException)
        {
            // It may be closed to us for reading. A member whose directory is gone is told so and never taken for a new one.
        }
    }

    /// <summary>Reads what the directory is, and checks that it is whole.</summary>
    /// <param name="self">The address to which the directory must belong, or null for any.</param>
    public NodeMeta? ReadMeta(EndPoint? self)
    {
        NodeMeta? meta;
        try
        {
            meta = NodeMeta.Read(Files);
            var hasLog = LogRecovery.HasFiles(Files);
            if (meta is null && hasLog)
            {
                throw new LogDamagedException($"{Path.Combine(Files.Path, NodeMeta.FileName)} is missing, although the "
                    + "directory contains a Raft log.");
            }

            if (!hasLog && (meta is { HasLog: true } || HasName || Files.Exists(FlushMark.FileName)))
            {
                throw new LogDamagedException($"The Raft log in {Files.Path} is missing, although this node is a member "
                    + "of a Raft group.");
            }
        }
        catch (LogDamagedException e)
        {
            throw new RaftStartException(RaftStartFailure.LogDamaged, e.Message, e);
        }

        // A moved machine cannot be told from a copy, which would vote a second time.
        if (meta is not null && self is not null && !meta.Self.Equals(self))
        {
            throw new RaftStartException(
                RaftStartFailure.IdentityMismatch,
                $"The Raft directory {Files.Path} belongs to {RaftAddress.Format(meta.Self)}, but raft.self_addr is {RaftAddress.Format(self)}."
                + " Keep that directory, because it holds the cluster's CA and backup settings. If the other members have a"
                + " quorum, run 'patroni-raft join --replace -' here. If all machines have moved, run 'patroni-raft raft"
                + " force-new-cluster --new-address' on the last primary; see 'Move all machines' in docs/membership.md.");
        }

        return meta;
    }

    /// <summary>Whether the node was once registered as a member.</summary>
    public bool HasName => Files.Exists(NameFile);

    /// <summary>
    /// Refuses a directory whose node is registered under another name. Everything in the replicated log is said under names: a node that comes back under
    /// another one would be a second node at the address of the first.
    /// </summary>
    /// <exception cref="RaftStartException">The node was renamed.</exception>
    public void CheckName(string name)
    {
        if (Files.Exists(NameFile) && Encoding.UTF8.GetString(Files.ReadAll(NameFile)).TrimEnd('\n') is var known && known != name)
        {
            throw new RaftStartException(
                RaftStartFailure.IdentityMismatch,
                $"The Raft directory {Files.Path} belongs to the node {known}, but this node's name is {name}. Restore "
                    + $"the previous name. To rename the node instead, run `patroni-raft raft remove {known}` on another "
                    + "node, move the Raft directory away, start this node with raft.join, and run `patroni-raft raft "
                    + "add` with its address on the other node.");
        }
    }

    /// <summary>Notes the name under which the node is registered; not before, because a node whose name turns out to be taken gets another one.</summary>
    public void NoteName(string name) => AtomicFile.Write(Files, NameFile, Encoding.UTF8.GetBytes(name + "\n"));

    /// <summary>Takes the directory and its files from the eyes of other users, also those that an earlier version made.</summary>
    /// <exception cref="UnauthorizedAccessException">They belong to another user.</exception>
    public void Restrict()
    {
        PrivateMode.Restrict(Files.Path);
        foreach (var file in OwnFiles())
        {
            PrivateMode.Restrict(file);
        }

        if (Directory.Exists(IdlePath))
        {
            PrivateMode.Restrict(IdlePath);
            foreach (var entry in Directory.EnumerateFileSystemEntries(IdlePath, "*", SearchOption.AllDirectories))
            {
                PrivateMode.Restrict(entry);
            }
        }
    }

    /// <summary>
    /// Gives the node's files to the owner of the directory. What root wrote there for a stopped node belongs to root, and its agent, which runs as another
    /// user, could not open it. Nothing to do for anybody but root.
    /// </summary>
    /// <exception cref="RaftStartException">It was refused.</exception>
    public void ReturnToOwner()
    {
        if (!Environment.IsPrivilegedProcess)
        {
            return;
        }

        try
        {
            PosixCalls.GiveToOwner(Files.Path, OwnFiles());
        }
        catch (IOException e)
        {
            throw new RaftStartException(
                RaftStartFailure.DirectoryUnusable,
                $"Files in {Files.Path} (raft.data_dir) now belong to root ({ErrorText.Of(e)}). Change their owner to the "
                    + "agent's user before you start the agent.", e);
        }
    }

    public void Dispose() => lockFile.Dispose();

    private IEnumerable<string> OwnFiles() => Files.List()
        .Where(static name => name is LockName or NameFile || name.EndsWith(".raft", StringComparison.Ordinal)
            || name.EndsWith(AtomicFile.TemporarySuffix, StringComparison.Ordinal))
        .Select(name => Path.Combine(Files.Path, name));
}
