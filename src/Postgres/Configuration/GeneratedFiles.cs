using System.Globalization;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Configuration;

/// <summary>
/// Writes the configuration files that the agent generates. It keeps the text of each in the state directory, so that it
/// can tell an edit from its own work, and saves an edited file before it overwrites that file.
/// </summary>
internal sealed class GeneratedFiles(PostgresSettings settings)
{
    private const int KeptEdits = 10;
    private const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    /// <summary>The directory with the saved edits.</summary>
    public string Edits => Path.Combine(settings.StateDirectory, "overwritten");

    /// <summary>Gives a file a text. Returns whether the file has changed.</summary>
    public bool Write(string path, string text, UnixFileMode mode, bool savesEdit = true)
    {
        string? present = DurableFile.ReadOrNull(path), known = DurableFile.TryRead(RecordOf(path));
        if (savesEdit && present is not null && present != text && present != known) Try(() => Save(path, present));
        bool hasChanged = DurableFile.WriteIfChanged(path, text, mode);
        if (known != text) Try(() => Record(path, text));
        return hasChanged;
    }

    /// <summary>The lines that an edit has added to a file and removed from it, without comments.</summary>
    public (string[] Added, string[] Removed) FindEdit(string path)
    {
        if (DurableFile.TryRead(RecordOf(path)) is not { Length: > 0 } known || DurableFile.TryRead(path) is not { } present)
            return ([], []);
        return ([.. Lines(present).Except(Lines(known))], [.. Lines(known).Except(Lines(present))]);
    }

    /// <summary>The agent no longer generates this file.</summary>
    public void Forget(string path) => Try(() => File.Delete(RecordOf(path)));

    private static IEnumerable<string> Lines(string text) => text.Split('\n')
        .Select(static line => string.Join(' ', line.Split([' ', '\t', '\r'], StringSplitOptions.RemoveEmptyEntries)))
        .Where(static line => line is [not '#', ..]);

    /// <summary>A full disk must not keep a new configuration from PostgreSQL, for example during a failover.</summary>
    private static void Try(Action write)
    {
        try
        {
            write();
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // The next write tries again.
        }
    }

    private string RecordOf(string path) => Path.Combine(settings.StateDirectory, $"generated-{Path.GetFileName(path)}");

    /// <summary>No flush delays a promotion for this. A lost record only causes one needless copy.</summary>
    private void Record(string path, string text)
    {
        StateDirectory.Create(settings.StateDirectory);
        // On a full disk, no record is better than a wrong one.
        File.Delete(RecordOf(path));
        DurableFile.WriteUnflushed(RecordOf(path), text, Private);
    }

    private void Save(string path, string text)
    {
        StateDirectory.Create(settings.StateDirectory);
        StateDirectory.Create(Edits);
        string name = Path.GetFileName(path);
        string[] earlier = [.. Directory.GetFiles(Edits, name + ".*").Order(StringComparer.Ordinal)];
        if (earlier.Any(copy => DurableFile.TryRead(copy) == text)) return;
        string time = DateTime.UtcNow.ToString("yyyyMMdd'T'HHmmss.fff'Z'", CultureInfo.InvariantCulture);
        DurableFile.Write(Path.Combine(Edits, $"{name}.{time}"), text, Private);
        foreach (string old in earlier.SkipLast(KeptEdits - 1)) File.Delete(old);
    }
}
