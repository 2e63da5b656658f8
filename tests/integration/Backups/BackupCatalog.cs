using System.Text.RegularExpressions;

namespace Patroni.Raft.IntegrationTests.Backups;

/// <summary>pgBackRest's file <c>backup.info</c>. Its checksum covers its contents as a JSON object.</summary>
internal static class BackupCatalog
{
    /// <summary>Replaces the line of the backup in a directory.</summary>
    public static async Task EditAsync(string backup, Func<string, string> change)
    {
        string file = Path.Combine(Path.GetDirectoryName(backup)!, "backup.info"), hashed = file + ".new";
        string text = Regex.Replace(await File.ReadAllTextAsync(file), $"\n{Path.GetFileName(backup)}=.*", line => change(line.Value));
        text = text[..text.LastIndexOf("[backrest]", StringComparison.Ordinal)];
        IEnumerable<string> sections =
            from section in text.Split("\n\n", StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)
            let lines = section.Split('\n')
            let values = lines.Skip(1).Select(static line => line.Split('=', 2)).Select(static pair => $"\"{pair[0]}\":{pair[1]}")
            select $"\"{lines[0][1..^1]}\":{{{string.Join(',', values)}}}";
        await File.WriteAllTextAsync(hashed, $"{{{string.Join(',', sections)}}}");
        await File.WriteAllTextAsync(hashed, $"{text}[backrest]\nbackrest-checksum=\"{(await Shell.MustAsync("sha1sum", hashed))[..40]}\"\n");
        File.Move(hashed, file, overwrite: true);
    }
}
