using System.Security.Cryptography;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Archiving;

/// <summary>Runs the user's archive commands for one file, in the data directory, whatever PostgreSQL does meanwhile.</summary>
public sealed class ArchiveCall : IDisposable
{
    /// <summary>The shell enters the data directory only when it has its mark. It records a success even if the agent has exited.</summary>
    private const string Runner = """read -r _ && cd "$1" && /bin/sh -c "$2" </dev/null && : >"$3" """;

    private readonly PostgresSettings settings;
    private readonly string name, place, directory;

    /// <summary>Makes a private directory below <c>pg_wal</c>, so that <c>%p</c> is a relative path as usual.</summary>
    /// <param name="settings">The instance.</param>
    /// <param name="name">The file.</param>
    /// <param name="purpose">The name of the directory. Only one call may use it at a time.</param>
    public ArchiveCall(PostgresSettings settings, string name, string purpose)
    {
        (this.settings, this.name, place) = (settings, name, $"{WalBacklog.Links}/{purpose}");
        directory = Path.Combine(settings.DataDir, place);
        if (!Directory.Exists(Path.Combine(settings.DataDir, "pg_wal"))) throw new IOException($"{settings.DataDir} has no pg_wal");
        Dispose();
        Directory.CreateDirectory(Path.Combine(directory, "fetched"));
    }

    private string Staged => Path.Combine(directory, name);

    internal string Fetched => Path.Combine(directory, "fetched", name);

    /// <summary>The results of successful calls: the file that holds the result, and the archived file's name.</summary>
    public static IEnumerable<(string Result, string Name)> Successes(WalBacklog backlog) => !Directory.Exists(backlog.Home) ? []
        : Directory.GetFiles(backlog.Home, "*.done").Select(static path => (path, Path.GetFileNameWithoutExtension(path)));

    /// <summary>Whether a copy of this size leaves room for PostgreSQL and the Raft log, which stop at their first failed write.</summary>
    public bool HasRoomFor(long bytes) => new DriveInfo(directory).AvailableFreeSpace >= 3 * bytes;

    /// <summary>Makes the copy that the command reads. Returns false if PostgreSQL has recycled the file.</summary>
    public bool Stage(WalBacklog backlog, string source)
    {
        try
        {
            if (HasRoomFor(DurableFile.LengthOf(source)) || Libc.Link(source, Staged) != 0) File.Copy(source, Staged);
        }
        catch (IOException)
        {
            // Archiving is what frees a full disk.
            File.Delete(Staged);
            if (Libc.Link(source, Staged) != 0) throw;
        }
        // Asynchronous archive tools look for this mark beside the file.
        File.WriteAllText(Path.Combine(Directory.CreateDirectory(Path.Combine(directory, "archive_status")).FullName, name + ".ready"), "");
        // Recycling overwrites the first page first.
        return backlog.IsSegment(source);
    }

    /// <summary>Archives the staged file, and returns the error or null. The command is never killed.</summary>
    public async Task<string?> ArchiveAsync(WalBacklog backlog, int segmentBytes)
    {
        string library = DataDirectory.ReadMajorVersion(settings.DataDir, out _) >= 15 ? await ReadAsync("archive_library") : "";
        string command = library.Length > 0 ? LibraryServer.Script : RestoreCommand.Expand(await ReadAsync("archive_command"), name, $"{place}/{name}", "%r");
        if (command.Length == 0) return "archive_command is empty";
        string log = Path.Combine(Directory.CreateDirectory(backlog.Home).FullName, "archive.log");
        File.Delete(log);
        (ChildProcess? started, string? error) = ChildProcess.Start(Spec(command, Path.Combine(backlog.Home, name + ".done")) with
        {
            LogFile = log,
            Environment = library.Length > 0 ? await LibraryServer.EnvironmentAsync(settings, library, backlog, Staged, segmentBytes) : EnvironmentOf(command),
        });
        using ChildProcess? child = started;
        if (child is null) return error;
        ProcessExit exit = await child.Exited;
        // The output may contain credentials, and problems are public.
        return exit.IsSuccess ? null : $"{(library.Length > 0 ? "archive_library" : "archive_command")} ended with {exit} for {name}; see {log}";
    }

    /// <summary>Fetches the file with <c>restore_command</c>. Null if there is no command or no answer.</summary>
    public async Task<bool?> FetchAsync(TimeSpan limit, CancellationToken cancellation)
    {
        if (RestoreCommand.Of(settings.In(isReplica: true)) is not { } command) return null;
        File.Delete(Fetched);
        ToolResult result = await Tool.RunAsync(Spec(RestoreCommand.Expand(command, name, $"{place}/fetched/{name}"), "/dev/null"), limit, null, cancellation);
        // As in PostgreSQL, a signal or a higher status is an error, and no answer of the archive.
        return result.Exit?.Code is <= 125 ? result.IsSuccess && File.Exists(Fetched) : null;
    }

    /// <summary>Whether the fetched file is complete, and has the WAL of the staged file if there is one.</summary>
    public bool Matches(WalBacklog backlog, int segmentBytes)
    {
        if (DurableFile.LengthOf(Fetched) == 0 || !backlog.IsSegment(Fetched)) return false;
        if (!File.Exists(Staged) || HashOf(Staged).SequenceEqual(HashOf(Fetched))) return true;
        if (SegmentRange.Parse(name, segmentBytes) is not { First: > 0 } segment) return false;
        // Two copies of a segment can differ after their last record.
        using WalReader own = new(directory, segment.Timeline, segmentBytes, default);
        using WalReader archived = new(Path.GetDirectoryName(Fetched)!, segment.Timeline, segmentBytes, default);
        var start = new Lsn((ulong)(segment.First * segmentBytes));
        return own.Read(start).LastOrDefault() is { End.IsValid: true } last && archived.Read(start).LastOrDefault() == last;
    }

    /// <summary>Deletes the private directory.</summary>
    public void Dispose() => LiveData.TryDelete(directory, settings.DataDir);

    private static byte[] HashOf(string path)
    {
        using FileStream file = File.OpenRead(path);
        return SHA256.HashData(file);
    }

    /// <summary>
    /// An asynchronous pgBackRest would share its lock and spool with PostgreSQL's calls, and both would wait for a timeout.
    /// It rejects <c>--spool-path</c> on the command line of a synchronous call.
    /// </summary>
    private static Dictionary<string, string> EnvironmentOf(string command) =>
        command.Contains("--spool-path", StringComparison.Ordinal) ? [] : new() { ["PGBACKREST_ARCHIVE_ASYNC"] = "n" };

    private Task<string> ReadAsync(string setting) => ArchiveSettings.ReadAsync(settings, setting, CancellationToken.None);

    private ChildSpec Spec(string command, string result) => new()
    {
        File = "/bin/sh",
        Arguments = ["-c", Runner, "sh", settings.DataDir, command, result],
        WorkingDirectory = "/",
        Environment = EnvironmentOf(command),
        Input = "\n"u8.ToArray(),
        Archives = new(settings.DataDir),
    };
}
