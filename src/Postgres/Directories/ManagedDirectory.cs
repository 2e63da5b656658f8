using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Win32.SafeHandles;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Directories;

/// <summary>A server of this member that runs in another directory than <c>postgresql.data_dir</c>.</summary>
/// <param name="Pid">One of its processes.</param>
/// <param name="DataDir">The name of its data directory.</param>
public sealed record FormerServer(int Pid, string DataDir);

/// <summary>
/// Remembers the data directory that the agent manages. After an edit of <c>postgresql.data_dir</c>, a changed link or
/// a mount, the next agent would otherwise overlook the running server, and release its lease.
/// </summary>
/// <param name="recordDirectory">Holds the record. The state directory does not qualify, because it moves too.</param>
/// <param name="self">This node.</param>
public sealed class ManagedDirectory(string recordDirectory, NodeName self)
{
    /// <summary>The name of the record.</summary>
    public const string FileName = "managed-directory";

    private const int ORdonly = 0, OCloexec = 0x80000;
    private string? written;

    private string RecordFile => Path.Combine(recordDirectory, FileName);

    /// <summary>Records the directory of the running server, or else the configured one. For one thread.</summary>
    public void Record(string dataDir, Postmaster? running)
    {
        try
        {
            string directory = running is null ? dataDir : DirectoryIdentity.WorkingDirectoryOf(running.Pid);
            if (DirectoryIdentity.Of(directory) is not { } identity) return;
            string text =
                $"{DataIncarnation.Read(directory, self)}\n{OnThisBoot(identity)}\n{Libc.RealPath(directory)}\n";
            if (text != written) DurableFile.WriteIfChanged(RecordFile, text);
            written = text;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // The probes report both disks, and the next look tries again.
        }
    }

    /// <summary>
    /// Finds the former server. Only running processes are examined, so a former disk that is missing or hangs
    /// blocks nothing.
    /// </summary>
    /// <param name="settings">The instance.</param>
    /// <param name="group">The ID of the Raft group.</param>
    public FormerServer? FindFormerServer(PostgresSettings settings, string group)
    {
        DirectoryIdentity? configured = DirectoryIdentity.Of(settings.DataDir);
        string[]? record = DurableFile.TryRead(RecordFile)?.TrimEnd('\n').Split('\n', 3);
        foreach (int pid in Servers())
        {
            string directory = DirectoryIdentity.WorkingDirectoryOf(pid);
            if (DirectoryIdentity.Of(directory) is not { } identity || identity == configured) continue;
            if (DirectoryIdentity.NameOf(directory) is not { } name) continue;
            bool isFormer = record is [var incarnation, var onBoot, var path]
                ? (onBoot == OnThisBoot(identity) || (name == path && DirectoryIdentity.Of(path) == identity))
                    && HasIncarnation(directory, incarnation)
                : ServesAsMember(directory, settings.Port, group);
            if (isFormer) return new(pid, name);
        }
        return null;
    }

    /// <summary>Kills all processes of the former server. Returns what is left, or null.</summary>
    public static string? Fence(FormerServer server, TimeSpan limit)
    {
        // The descriptor names the directory after the process has ended.
        int descriptor = Libc.Open(DirectoryIdentity.WorkingDirectoryOf(server.Pid), ORdonly | OCloexec, 0);
        if (descriptor < 0) return Libc.LastError == Libc.ENOENT ? null : Libc.Describe(Libc.LastError);
        using SafeFileHandle held = new(descriptor, ownsHandle: true);
        using InstanceController controller =
            new($"/proc/self/fd/{descriptor}", "", "", NullLogger<InstanceController>.Instance);
        FenceReport report = controller.Fence(limit);
        return report.Proof is null ? report.Left.ToString() : null;
    }

    private static string OnThisBoot(DirectoryIdentity identity) =>
        $"{BootClock.BootId} {identity.Major}:{identity.Minor} {identity.Inode}";

    private static List<int> Servers()
    {
        using ProcessTable table = new();
        List<int> found = [];
        if (table.Rewind() != 0) throw new IOException("the processes in /proc cannot be listed");
        for (int pid; (pid = table.Next()) > 0;)
            if (table.RunsServer(pid, out bool isServer) == 0 && isServer) found.Add(pid);
        return found;
    }

    /// <summary>
    /// For an agent without a record, as after an upgrade from 0.5.0. An operator's copy runs on another port.
    /// </summary>
    private bool ServesAsMember(string directory, int port, string group)
    {
        try
        {
            return PostmasterPidFile.Read(directory)?.Port == port && DataIncarnation.GroupOf(directory, self) == group;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    /// <summary>An unrelated server may have got the former path, or the inode of a deleted directory.</summary>
    private bool HasIncarnation(string directory, string incarnation)
    {
        try
        {
            return DataIncarnation.IsManaged(directory, self)
                && DataIncarnation.Read(directory, self).ToString() == incarnation;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // A server on a failing disk is still this member's, as far as the record shows.
            return true;
        }
    }
}
