using System.Globalization;
using System.Text;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.UnitTests.Configuration;

/// <summary>The tables of docs/configuration.md, made from the schemas.</summary>
internal static class ConfigurationDocument
{
    /// <summary>Sections with the keys of another one, which the page says in a sentence.</summary>
    private static readonly string[] Alike =
        ["postgresql.authentication.replication.", "postgresql.authentication.rewind.", "permanent_slots.", "permanent_replication_slots."];

    public static string Tables()
    {
        var text = new StringBuilder();
        Table(text, "Top level", LocalConfigurationSchema.Root.Children.Where(c => c.Children.Length == 0).Select(c => (c.Key, c)), false);
        foreach (var section in LocalConfigurationSchema.Root.Children.Where(c => c.Key is not "bootstrap" && c.Children.Length > 0))
        {
            Table(text, $"`{section.Key}`\n\n{section.Description}", section.Walk(section.Key), places: section.Key == "postgresql");
        }

        var bootstrap = LocalConfigurationSchema.Root.Known("bootstrap")!;
        Table(text, $"`bootstrap`\n\n{bootstrap.Description}",
            bootstrap.Walk("bootstrap").Where(s => !s.Path.StartsWith("bootstrap.dcs.", StringComparison.Ordinal)), false);
        Table(text, "Dynamic configuration",
            DynamicConfigurationSchema.Root.Walk().Where(s => !s.Path.StartsWith("postgresql.", StringComparison.Ordinal)), false);
        text.Append(PatroniKeys.Table());
        text.Append("\n### Environment variables\n\n| Variable | Key |\n|---|---|\n");
        foreach (var (name, path) in EnvironmentVariables.Known)
        {
            text.Append(CultureInfo.InvariantCulture, $"| `{name}` | `{path}` |\n");
        }

        return text.ToString();
    }

    private static void Table(StringBuilder text, string title, IEnumerable<(string Path, SettingSchema Setting)> settings, bool places)
    {
        text.Append(CultureInfo.InvariantCulture, $"\n### {title}\n\n| Key | Type | Default | Description |\n|---|---|---|---|\n");
        foreach (var (path, s) in settings.Where(static setting => !Array.Exists(Alike, alike => setting.Path.StartsWith(alike, StringComparison.Ordinal))))
        {
            var place = places && s.Places != SettingPlaces.Both ? " Local only." : "";
            var effect = s.ImplementedFrom is null ? " *Not supported by this version.*"
                : s.NoEffect.Length > 0 ? $" *No effect: {s.NoEffect}.*" : "";
            var required = s.Required ? (path.Contains('.') ? " **Required** in this section." : " **Required.**") : "";
            text.Append(CultureInfo.InvariantCulture,
                $"| `{path}` | {Escape(Type(s))} | {(s.Default.Length == 0 ? "" : $"`{s.Default}`")} | {Escape(s.Description)}{required}{place}{effect} |\n");
        }
    }

    private static string Type(SettingSchema s) => s.Type == SettingType.Any ? "any" : SettingHints.Expected(s)
        .Replace("a boolean (true/false, on/off, yes/no)", "boolean").Replace("a whole number", "integer")
        .Replace("a time in seconds, or with a unit (ms, s, min, h, d)", "duration")
        .Replace("a size in bytes, or with a unit (kB, MB, GB, TB)", "size")
        .Replace("a list of texts", "list").Replace("a list", "list").Replace("a map", "map").Replace("one of ", "");

    private static string Escape(string text) => text.Replace("|", "\\|").Replace("<", "&lt;");
}
