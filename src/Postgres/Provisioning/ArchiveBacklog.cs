using System.Collections.Immutable;
using System.Diagnostics;
using System.Text;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Processes;

namespace Patroni.Raft.Postgres.Provisioning;

/// <summary>What became of WAL that waited for archive_command on a stopped primary.</summary>
/// <param name="Archived">Files that were archived.</param>
/// <param name="Left">Files that still wait.</param>
/// <param name="Problem">Why they do; null when none is left.</param>
public sealed record ArchiveResult(int Archived, int Left, string? Problem);

/// <summary>
/// WAL of a primary that its archiver had not archived when it was stopped. With archive_mode=on no standby archives, and the next primary takes what it
/// received as archived: only the former primary can still do it, before it becomes a standby that recycles those files.
/// </summary>
public static class ArchiveBacklog
{
    /// <summary>How long a former primary is at most kept from following, all files together.</summary>
    public static readonly TimeSpan Limit = TimeSpan.FromMinutes(10);

    // PostgreSQL's archiver gives a file as many tries (NUM_ARCHIVE_RETRIES), a second apart, before it pauses.
    private const int Tries = 3;
    private static readonly TimeSpan RetryPause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan StopLook = TimeSpan.FromMilliseconds(200);
    // Half a file in the archive is worse than none: many commands never replace what is there.
    private static readonly TimeSpan FilePatience = TimeSpan.FromSeconds(2);
    // One file may be refused for itself. When so many are in a row, it is the archive that does not answer.
    private const int MostInARow = 3;
    private const string Suffix = ".ready";

    /// <summary>How many files wait, counted up to <paramref name="maximum"/>.</summary>
    public static int Count(string dataDir, int maximum = 1000)
    {
        try
        {
            return Directory.EnumerateFiles(StatusDirectory(dataDir), "*" + Suffix).Take(maximum).Count();
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return 0;
        }
    }

    /// <summary>Archives what waits, oldest first, as PostgreSQL would. Null when nothing is to be done.</summary>
    /// <param name="settings">The instance.</param>
    /// <param name="proof">That it is stopped; null for a standby that receives nothing: without a new restartpoint it recycles nothing.</param>
    /// <param name="isNeeded">Asked all the time: when the node is needed for something else, what waits after the file that is under way is left.</param>
    /// <param name="cancellation">Ends it.</param>
    public static async Task<ArchiveResult?> ArchiveAsync(PostgresSettings settings, VerifiedStopped? proof, Func<bool> isNeeded,
        CancellationToken cancellation)
    {
        proof?.Require(settings.DataDir);
        return Waiting(settings.DataDir).IsEmpty || await SettingAsync(settings, "archive_mode", cancellation) != "on"
            ? null
            : await AllAsync(settings, isNeeded, cancellation);
    }

    private static async Task<ArchiveResult> AllAsync(PostgresSettings settings, Func<bool> isNeeded, CancellationToken cancellation)
    {
        ImmutableArray<string> waiting = Waiting(settings.DataDir);
        string command = await SettingAsync(settings, "archive_command", cancellation);
        if (command.Length == 0) return new(0, waiting.Length, "archive_command is empty");
        long begin = Stopwatch.GetTimestamp();
        int done = 0, inARow = 0;
        string? first = null;
        foreach (string file in waiting)
        {
            // After a failure one try tells whether it is the archive: nobody follows meanwhile, and clients may wait for that.
            string? problem = await OneAsync(settings, command, file, inARow == 0 ? Tries : 1, begin, isNeeded, cancellation);
            first ??= problem;
            if (problem is null) (done, inARow) = (done + 1, 0);
            else if (++inARow == MostInARow || isNeeded() || Stopwatch.GetElapsedTime(begin) >= Limit) break;
        }
        return new(done, waiting.Length - done, first);
    }

    /// <summary>
    /// The same for a primary that another cluster takes over from: with the segment of its shutdown checkpoint, which is not full and therefore not marked as
    /// complete. Null when nothing is archived here.
    /// </summary>
    /// <param name="settings">The instance.</param>
    /// <param name="control">Its control data after the stop.</param>
    /// <param name="proof">That it is stopped.</param>
    /// <param name="cancellation">Ends it.</param>
    public static async Task<ArchiveResult?> ArchiveToEndAsync(PostgresSettings settings, ControlData control, VerifiedStopped proof,
        CancellationToken cancellation)
    {
        proof.Require(settings.DataDir);
        if (await SettingAsync(settings, "archive_mode", cancellation) is not ("on" or "always")) return null;
        string last = Path.Combine(StatusDirectory(settings.DataDir),
            Divergence.SegmentName(control.CheckpointTimeline, control.CheckpointLocation, control.WalSegmentSizeBytes));
        if (!File.Exists(last + ".done")) DurableFile.Write(last + Suffix, "");
        return await AllAsync(settings, static () => false, cancellation);
    }

    private static async Task<string?> OneAsync(PostgresSettings settings, string command, string file, int tries, long begin, Func<bool> isNeeded,
        CancellationToken cancellation)
    {
        string line = Expand(command, $"pg_wal/{file}", file);
        for (int attempt = 1; ; attempt++)
        {
            TimeSpan left = Limit - Stopwatch.GetElapsedTime(begin);
            if (isNeeded()) return "archiving was interrupted, because the cluster needs this node to start";
            if (left <= TimeSpan.Zero) return $"archiving took more than {Limit.TotalMinutes:0} minutes";
            using CancellationTokenSource stop = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
            Task<ToolResult> run = Tool.RunAsync(new() { File = "/bin/sh", Arguments = ["-c", line], WorkingDirectory = settings.DataDir }, left, null,
                stop.Token);
            for (long? since = null; await Task.WhenAny(run, Task.Delay(StopLook, CancellationToken.None)) != run;)
            {
                if (!isNeeded()) continue;
                since ??= Stopwatch.GetTimestamp();
                if (Stopwatch.GetElapsedTime(since.Value) >= FilePatience) await stop.CancelAsync();
            }
            ToolResult result = await run;
            cancellation.ThrowIfCancellationRequested();
            if (result.IsSuccess)
            {
                string ready = Path.Combine(StatusDirectory(settings.DataDir), file);
                File.Move(ready + Suffix, ready + ".done", overwrite: true);
                return null;
            }
            if (attempt == tries || isNeeded()) return $"archive_command failed for {file}: {result.Describe()}";
            await Task.Delay(RetryPause, cancellation);
        }
    }

    /// <summary>As the archiver orders them: histories first, then by name. What has no file any more cannot be archived.</summary>
    private static ImmutableArray<string> Waiting(string dataDir)
    {
        try
        {
            return [.. Directory.EnumerateFiles(StatusDirectory(dataDir), "*" + Suffix)
                .Select(static path => Path.GetFileNameWithoutExtension(path))
                .Where(file => File.Exists(Path.Combine(dataDir, "pg_wal", file)))
                .OrderByDescending(static file => file.EndsWith(".history", StringComparison.Ordinal)).ThenBy(static file => file, StringComparer.Ordinal)];
        }
        catch (DirectoryNotFoundException)
        {
            return [];
        }
    }

    internal static string Expand(string command, string path, string file)
    {
        StringBuilder text = new();
        for (int i = 0; i < command.Length; i++)
        {
            char next = command[i] == '%' && i + 1 < command.Length ? command[i + 1] : '\0';
            string? put = next switch { 'p' => path, 'f' => file, '%' => "%", _ => null };
            text.Append(put ?? command[i].ToString());
            if (put is not null) i++;
        }
        return text.ToString();
    }

    // Also from the file of the user's own and from postgresql.auto.conf.
    private static async Task<string> SettingAsync(PostgresSettings settings, string name, CancellationToken cancellation)
    {
        string file = new ServerConfiguration(settings).ConfigurationFile;
        ToolResult result = await Tool.RunAsync(new()
        {
            File = settings.Binary("postgres"),
            Arguments = ["-D", settings.DataDir, $"--config_file={file}", "-C", name],
            WorkingDirectory = settings.StateDirectory,
            Environment = Tool.CLocale,
        }, TimeSpan.FromSeconds(30), null, cancellation);
        // Warnings about the files come before the value.
        return result.IsSuccess ? result.Output.TrimEnd().Split('\n')[^1].Trim() : "";
    }

    private static string StatusDirectory(string dataDir) => Path.Combine(dataDir, "pg_wal", "archive_status");
}
