using System.Text.Json;

namespace Patroni.Raft.Postgres.Backups;

/// <summary>A file, a directory or a link in a repository.</summary>
/// <param name="Name">The path, relative to the listed directory.</param>
/// <param name="Bytes">The size of a file; otherwise null.</param>
/// <param name="Time">The modification time of a file.</param>
public sealed record RepositoryEntry(string Name, long? Bytes, DateTimeOffset Time)
{
    /// <summary>Reads the text between two closing braces in the JSON of <c>repo-ls</c>. Null if that is no entry.</summary>
    internal static RepositoryEntry? Parse(string text)
    {
        if (text is not ['{' or ',', ..]) return null;
        try
        {
            using JsonDocument document = JsonDocument.Parse(string.Concat("{", text.AsSpan(1), "}}"));
            JsonProperty entry = document.RootElement.EnumerateObject().Single();
            return new(entry.Name, entry.Value.TryGetProperty("size", out JsonElement size) ? size.GetInt64() : null,
                DateTimeOffset.FromUnixTimeSeconds(entry.Value.TryGetProperty("time", out JsonElement time) ? time.GetInt64() : 0));
        }
        catch (Exception error) when (error is JsonException or InvalidOperationException or FormatException or ArgumentException)
        {
            return null;
        }
    }
}
