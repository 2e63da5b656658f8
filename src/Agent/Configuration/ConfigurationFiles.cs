using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>Reads a configuration file, or a directory of them merged in alphabetical order (Patroni's rule).</summary>
public static class ConfigurationFiles
{
    /// <summary>
    /// Values of one document, each as often as an alias repeats it. A configuration has some hundreds; ten lines of aliases of aliases would be billions.
    /// </summary>
    public const int MaxValues = 100_000;

    /// <summary>Reads a file or directory; <c>null</c> with problems when it cannot be read.</summary>
    public static SettingMap? Read(string path, ICollection<ConfigurationProblem> problems)
    {
        if (path.Length == 0)
        {
            problems.Add(new("", "The path of the configuration file is empty.", ConfigurationProblemKind.Syntax));
            return null;
        }

        if (!Directory.Exists(path))
        {
            return ReadFile(path, problems);
        }

        string[] files;
        try
        {
            files = [.. Directory.EnumerateFiles(path)
                .Where(f => Path.GetExtension(f) is ".yml" or ".yaml" or ".json").Order(StringComparer.Ordinal)];
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            problems.Add(new("", "cannot be read: " + ErrorText.OfFileAccess(e), ConfigurationProblemKind.Syntax, 0, path));
            return null;
        }

        if (files.Length == 0)
        {
            problems.Add(new("", "is a directory without *.yml, *.yaml or *.json files", ConfigurationProblemKind.Missing, 0, path));
            return null;
        }

        var parts = files.Select(f => ReadFile(f, problems)).ToList();
        return parts.Contains(null) ? null : parts.Aggregate(SettingMap.Empty with { Source = path }, (all, part) => all.Merge(part!));
    }

    /// <summary>Parses text that is JSON when it looks like it, else YAML. Top-level <c>x-</c> keys hold anchors and are left out.</summary>
    public static SettingMap? Parse(string text, string source, ICollection<ConfigurationProblem> problems) =>
        ParseDocument(text, source, problems) is { } map
            ? map with { Entries = map.Entries.RemoveAll(static entry => entry.Key.StartsWith("x-", StringComparison.Ordinal)) }
            : null;

    private static SettingMap? ParseDocument(string text, string source, ICollection<ConfigurationProblem> problems)
    {
        // JSON is nearly YAML, but not quite (tabs, surrogate escapes), and its errors are clearer from a JSON reader.
        if (text.AsSpan().TrimStart() is not (['{', ..] or ['/', '/' or '*', ..]))
        {
            return YamlDocumentReader.Read(text, source, problems);
        }

        var json = new List<ConfigurationProblem>();
        var read = JsonDocumentReader.Read(text, source, json);
        if (json is [{ Kind: ConfigurationProblemKind.Syntax }] && !source.EndsWith(".json", StringComparison.OrdinalIgnoreCase))
        {
            var yaml = new List<ConfigurationProblem>(); // {name: x} without quotes is YAML.
            read = YamlDocumentReader.Read(text, source, yaml);
        }

        if (read is null)
        {
            json.ForEach(problems.Add);
        }

        return read;
    }

    /// <summary>Reads one value: a list, map or quoted text in YAML's flow form, anything else as it stands (so that *:5432 needs no quotes).</summary>
    public static SettingValue? ParseValue(string text, string source, ICollection<ConfigurationProblem> problems)
    {
        text = text.Trim();
        if (text is not ['[' or '{' or '"' or '\'', ..]) return YamlDocumentReader.Plain(text, 0, source);
        // A list for PostgreSQL can begin with a quoted name, as in search_path="$user", public.
        bool mayBeList = text.Split('"', 3) is ["", _, var rest] && rest.TrimStart().StartsWith(',');
        return YamlDocumentReader.Read("v: " + text, source, mayBeList ? [] : problems)?["v"]
            ?? (mayBeList ? YamlDocumentReader.Plain(text, 0, source) : null);
    }

    private static SettingMap? ReadFile(string path, ICollection<ConfigurationProblem> problems)
    {
        try
        {
            return ConfigurationText.Read(path, problems) is { } text ? Parse(text, path, problems) : null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            var message = e is FileNotFoundException or DirectoryNotFoundException ? "does not exist" : "cannot be read: " + ErrorText.OfFileAccess(e);
            problems.Add(new("", message, ConfigurationProblemKind.Missing, 0, path));
            return null;
        }
    }
}
