using System.Diagnostics;
using System.Globalization;
using System.Security.Cryptography;
using Patroni.Raft.Linux;
using Patroni.Raft.Linux.Isolation;
using Patroni.Raft.Postgres.Processes;

namespace Patroni.Raft.Cli.Sandbox.Cluster;

/// <summary>The files and processes of one sandbox. Everything follows from the path, so another process can remove a dead sandbox.</summary>
/// <param name="Path">Belongs to the user who started the sandbox. Only <see cref="Cluster"/> belongs to the nodes.</param>
/// <param name="Account">Runs the nodes.</param>
internal sealed record SandboxDirectory(string Path, NodeAccount Account)
{
    private const string Prefix = "patroni-sandbox-";
    private const int IdLength = 10;
    // The guard's socket is 81 bytes below the parent, and a socket path has at most 107 bytes.
    private const int LongestParent = 26;
    private const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;
    private static readonly TimeSpan InitdbLimit = TimeSpan.FromSeconds(20);

    public static IReadOnlyList<string> NodeNames { get; } = ["node1", "node2", "node3"];

    public string Cluster => $"{Path}/cluster";

    public string ClusterFile => $"{Cluster}/cluster.json";

    /// <summary>Files of the user who started the sandbox: the tools, and the files that signal to the command.</summary>
    public string Own => $"{Path}/bin";

    public MarkedProcesses CommandProcesses => new(FirstMark);

    private ulong FirstMark => (1UL << 62) | (ulong.Parse(Path[^IdLength..], NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture) << 12);

    /// <summary>A new name in TMPDIR, or in /tmp if the nodes cannot use TMPDIR.</summary>
    public static SandboxDirectory Choose(NodeAccount account)
    {
        string given = System.IO.Path.GetFullPath(System.IO.Path.GetTempPath()).TrimEnd('/');
        bool isUsable = given.Length is > 0 and <= LongestParent && given.All(static c => char.IsAsciiLetterOrDigit(c) || "/._-".Contains(c))
            && account.CanReach(given);
        return new($"{(isUsable ? given : "/tmp")}/{Prefix}{RandomNumberGenerator.GetHexString(IdLength, lowercase: true)}", account);
    }

    public static bool IsSandbox(string path) => System.IO.Path.GetFileName(path) is var name && name.Length == Prefix.Length + IdLength
        && name.StartsWith(Prefix, StringComparison.Ordinal) && name[Prefix.Length..].All(char.IsAsciiHexDigitLower);

    public string Of(string node) => $"{Cluster}/{node}";

    public string DataOf(string node) => $"{Of(node)}/pgdata";

    /// <summary>Holds the lease file and the sockets.</summary>
    public string RuntimeOf(string node) => $"{Of(node)}/run";

    public MarkedProcesses ProcessesOf(string node) => new(FirstMark + (ulong)(node[^1] - '0'));

    /// <summary>Creates the directory, which counts as in use until the result is disposed.</summary>
    public IDisposable Create()
    {
        Directory.CreateDirectory(Path, Private);
        IDisposable held = DirectoryLock.TryTake(Path) ?? throw new IOException($"Cannot lock {Path}");
        if (Account.Name is not null) File.SetUnixFileMode(Path, Private | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute);
        return held;
    }

    public void CreateCluster()
    {
        Directory.CreateDirectory(Own, Private);
        Directory.CreateDirectory(Cluster, Private);
        Account.Own(Cluster);
    }

    /// <summary>Kills all processes of a node at the same instant, and removes what a reboot would remove.</summary>
    public void Crash(string node)
    {
        MarkedProcesses processes = ProcessesOf(node);
        SharedSegments segments = new();
        HashSet<int> frozen = processes.Freeze();
        Account.Act(() =>
        {
            foreach (int pid in frozen) segments.AddMappedBy(pid);
            if (PostmasterPidFile.Read(DataOf(node))?.SharedMemoryId is { } id) segments.Add(id);
            processes.Kill();
            segments.Remove();
            Delete(RuntimeOf(node));
        });
    }

    /// <summary>Kills the command and the nodes, and deletes their files.</summary>
    public void RemoveCluster()
    {
        MarkedProcesses nodes = new(FirstMark + 1, (uint)NodeNames.Count);
        var watch = Stopwatch.StartNew();
        // The command first, so that it does not report the death of the nodes.
        CommandProcesses.Kill();
        // initdb may finish, because it has files in /dev/shm that cannot always be traced to a process.
        while (nodes.Freeze().Any(static pid => DurableFile.TryRead($"/proc/{pid}/comm") == "initdb\n") && watch.Elapsed < InitdbLimit)
        {
            nodes.Thaw();
            Thread.Sleep(200);
        }
        foreach (string node in NodeNames) Crash(node);
        Account.Act(() =>
        {
            foreach (string node in NodeNames) Delete(Of(node));
        });
        Delete(Cluster);
        Delete(Own);
    }

    public void Remove()
    {
        RemoveCluster();
        Delete(Path);
    }

    /// <summary>Removes this user's sandboxes that were killed together with their reaper.</summary>
    public void RemoveDeadNeighbors(Action<string> say)
    {
        foreach (string path in Directory.GetDirectories(System.IO.Path.GetDirectoryName(Path)!, Prefix + "*").Where(IsSandbox))
        {
            try
            {
                // A sandbox that has just created its directory does not have the lock yet.
                if (!Directory.Exists($"{path}/cluster") && DateTime.UtcNow - Directory.GetLastWriteTimeUtc(path) < TimeSpan.FromMinutes(1)) continue;
                using IDisposable? held = DirectoryLock.TryTake(path);
                if (held is null) continue;
                say($"Removing {path}, which a killed sandbox left behind.");
                (this with { Path = path }).Remove();
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                say($"Warning: Cannot remove {path}: {ErrorText.Of(e)}.");
            }
        }
    }

    private static void Delete(string directory)
    {
        if (Directory.Exists(directory)) Directory.Delete(directory, recursive: true);
    }
}
