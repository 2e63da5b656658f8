using System.Text.Json;
using System.Text.Json.Serialization;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Provisioning;

/// <summary>
/// The saved copies of discarded WAL: one directory for each, with its summary. No method throws for a disk error; what failed is done by a later call.
/// </summary>
public sealed class DiscardedWalStore(PostgresSettings settings)
{
    private const string SummaryFile = "summary.json", ReportedFile = "reported.json";

    /// <summary>Held while a copy is saved or pruned.</summary>
    internal static Lock Changing { get; } = new();

    /// <summary>The directory that holds all copies.</summary>
    public string Root => Path.Combine(settings.StateDirectory, "discarded-wal");

    /// <summary>The summaries that have not been reported, oldest first. A summary that changed after it was reported is returned again.</summary>
    public IReadOnlyList<DiscardedWal> Unreported() =>
        [.. Copies().Where(static copy => !IsReported(copy.Directory, copy.Summary)).Select(static copy => copy.Summary).OfType<DiscardedWal>()];

    /// <summary>Records durably that a summary was reported.</summary>
    public void MarkReported(DiscardedWal summary)
    {
        foreach ((string directory, DiscardedWal? stored) in Copies())
            if (stored == summary) Try(() => Write(directory, summary, ReportedFile));
    }

    /// <summary>
    /// Removes the copies that are older than <c>max_age</c>, and the oldest ones until the rest fits into <c>max_size</c>. A summary stays until it is
    /// reported. Returns at once while a copy is being saved.
    /// </summary>
    public void Prune()
    {
        if (!Changing.TryEnter()) return;
        try
        {
            long now = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds(), total = 0;
            foreach ((string directory, DiscardedWal? summary) in Copies().AsEnumerable().Reverse())
                Try(() =>
                {
                    FileInfo[] segments = [.. new DirectoryInfo(directory).EnumerateFiles().Where(static file => file.Name.Length == 24)];
                    total += segments.Sum(static file => file.Length);
                    long saved = summary?.SavedUnixMs ?? new DateTimeOffset(Directory.GetLastWriteTimeUtc(directory)).ToUnixTimeMilliseconds();
                    bool isOld = now - saved > settings.DiscardedWalMaxAge.TotalMilliseconds;
                    if (isOld || segments.Length > 0 && total > settings.DiscardedWalMaxSize)
                        Remove(directory, summary, segments, isOld ? "max_age" : "max_size");
                });
        }
        finally
        {
            Changing.Exit();
        }
    }

    internal static DiscardedWal? Read(string directory, string file = SummaryFile)
    {
        try
        {
            return DurableFile.TryRead(Path.Combine(directory, file)) is { } text
                ? JsonSerializer.Deserialize(text, DiscardedWalJson.Default.DiscardedWal) : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    internal static void Write(string directory, DiscardedWal summary, string file = SummaryFile) =>
        DurableFile.Write(Path.Combine(directory, file), JsonSerializer.SerializeToUtf8Bytes(summary, DiscardedWalJson.Default.DiscardedWal),
            UnixFileMode.UserRead | UnixFileMode.UserWrite);

    private void Remove(string directory, DiscardedWal? summary, FileInfo[] segments, string limit)
    {
        if (summary is null || IsReported(directory, summary))
        {
            LiveData.TryDelete(directory, settings.DataDir);
            return;
        }
        // The files go first, because the disk may be full.
        foreach (FileInfo segment in segments) segment.Delete();
        if (summary.Directory.Length == 0) return;
        string problem = $"{summary.Problem}; the copy was removed because of postgresql.discarded_wal.{limit}".TrimStart(';', ' ');
        Write(directory, summary with { Directory = "", Command = "", Problem = problem });
    }

    private static bool IsReported(string directory, DiscardedWal? summary) => Read(directory, ReportedFile) == summary;

    /// <summary>Oldest first. A directory without a summary holds an interrupted copy, and counts as the oldest.</summary>
    private List<(string Directory, DiscardedWal? Summary)> Copies()
    {
        string[] directories = [];
        if (Directory.Exists(Root)) Try(() => directories = Directory.GetDirectories(Root));
        return [.. directories.Select(static directory => (directory, Summary: Read(directory))).OrderBy(static copy => copy.Summary?.SavedUnixMs)];
    }

    private static void Try(Action action)
    {
        try
        {
            action();
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // The next call tries again.
        }
    }
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower, WriteIndented = true, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(DiscardedWal))]
internal sealed partial class DiscardedWalJson : JsonSerializerContext;
