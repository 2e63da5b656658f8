namespace Patroni.Raft.Postgres.Configuration;

/// <summary>Keeps private parameters out of a postgresql.conf outside the data directory, which Debian's tools read as any user.</summary>
internal static class PrivateConf
{
    internal const string FileName = "patroni.raft.private.conf";

    /// <summary>Divides the text of <see cref="PostgresqlConf.Render"/>. The private part is null if no such file is needed.</summary>
    internal static (string Public, string? Private) Split(PostgresSettings settings, string text)
    {
        bool IsPrivate(string line) => settings.PrivateParameters.Contains(line.Split(' ')[0], StringComparer.OrdinalIgnoreCase);
        string[] lines = text.Split('\n');
        int first = Array.FindIndex(lines, IsPrivate);
        if (first < 0 || settings.EffectiveConfigDir == settings.DataDir) return (text, null);
        return (string.Join('\n', [.. lines[..first], $"include_if_exists '{FileName}'", .. lines[first..].Where(line => !IsPrivate(line))]),
            string.Join('\n', [UserFiles.HeaderStart, .. lines.Where(IsPrivate), ""]));
    }
}
