using System.Text.RegularExpressions;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Processes;

namespace Patroni.Raft.Postgres.Archiving;

/// <summary>
/// The calls of <c>archive_command</c> that have outlived PostgreSQL or an agent. Their result matters, because many
/// commands refuse to archive a file a second time. The guard inherits PostgreSQL's orphans, and records their results.
/// </summary>
/// <param name="dataDir">The data directory.</param>
/// <param name="guardDirectory">The guard's volatile directory.</param>
public sealed partial class RunningCalls(string dataDir, string guardDirectory)
{
    private const string Awaited = "archiving-", Succeeded = "archived-";

    /// <summary>Called by the guard for each process that it has reaped.</summary>
    public static void Reaped(string guardDirectory, int pid, bool isSuccess)
    {
        string request = Path.Combine(guardDirectory, Awaited + pid);
        _ = isSuccess ? Libc.Rename(request, Path.Combine(guardDirectory, Succeeded + pid)) : Libc.Unlink(request);
    }

    /// <summary>Asks the guard for the result of a command that PostgreSQL's archiver has started.</summary>
    public void Await(int pid)
    {
        string request = Path.Combine(guardDirectory, Awaited + pid);
        if (FileName().Match(ProcFs.CommandLineOf(pid) ?? "") is { Success: true } name && Directory.Exists(guardDirectory) && !File.Exists(request))
            File.WriteAllText(request, name.Value);
    }

    /// <summary>The files for which a command runs, and a description of pgBackRest's asynchronous process.</summary>
    public HashSet<string> Find()
    {
        HashSet<string> names = [];
        var mark = new ArchiveMark(dataDir);
        using ProcessTable table = new();
        if (table.Rewind() is not 0 and var error) throw new IOException($"cannot list the processes: {Libc.Describe(error)}");
        for (int pid; (pid = table.Next()) > 0;)
        {
            if (!mark.IsOn(pid) || ProcFs.CommandLineOf(pid) is not { } line || Archiver.HasTitle(line)) continue;
            // This process outlives the command that started it, and reads further files from pg_wal.
            if (line.Contains("\0archive-push:async\0", StringComparison.Ordinal)) names.Add("its asynchronous uploads");
            if (FileName().Match(line) is not { Success: true } name) continue;
            names.Add(name.Value);
            // system(3) starts this shell. The success of one of its children would prove nothing.
            if (line.StartsWith("sh\0-c\0", StringComparison.Ordinal) && ProcFs.ReadStat(pid) is { } stat && !mark.IsOn(stat.ParentPid)) Await(pid);
        }
        foreach (string request in Files(Awaited))
        {
            if (DurableFile.TryRead(request) is not { } name || !int.TryParse(Path.GetFileName(request).AsSpan(Awaited.Length), out int pid)) continue;
            if (mark.IsOn(pid) && ProcFs.ReadStat(pid) is { State: not 'Z' }) File.SetLastWriteTimeUtc(request, DateTime.UtcNow);
            // The guard gets a moment to record the result. It records none if it did not start this postmaster.
            if ((DateTime.UtcNow - File.GetLastWriteTimeUtc(request)).Duration() < TimeSpan.FromSeconds(2)) names.Add(name);
            else File.Delete(request);
        }
        return names;
    }

    /// <summary>The results of successful commands: the file that holds the result, and the archived file's name.</summary>
    public IEnumerable<(string Result, string Name)> Successes() => Files(Succeeded).Select(static path => (path, File.ReadAllText(path)));

    private string[] Files(string prefix) => Directory.Exists(guardDirectory) ? Directory.GetFiles(guardDirectory, prefix + "*") : [];

    [GeneratedRegex(@"(?<![0-9A-F])(?:[0-9A-F]{24}(?:\.partial|\.[0-9A-F]{8}\.backup|(?![0-9A-F]))|[0-9A-F]{8}\.history)")]
    private static partial Regex FileName();
}
