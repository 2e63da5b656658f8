using System.Globalization;
using System.Text;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.UnitTests.Configuration;

/// <summary>What becomes of a key that Patroni documents.</summary>
internal enum KeyStanding
{
    /// <summary>It does what Patroni says.</summary>
    Works,

    /// <summary>A value that asks for something is refused by name.</summary>
    Refused,

    /// <summary>It is accepted, and the user reads that it has none.</summary>
    NoEffect,
}

/// <summary>Patroni's documented keys (patroni-4.1-keys.txt) with their standing, taken from the schemas that validate them.</summary>
internal static class PatroniKeys
{
    /// <summary>The keys of one place: file, dynamic or environment.</summary>
    public static IReadOnlyList<string> Of(string place) =>
        [.. File.ReadLines(Path.Combine(RepositoryFiles.Root, "tests/unit/Configuration/patroni-4.1-keys.txt"))
            .Where(line => line.StartsWith(place + " ", StringComparison.Ordinal)).Select(line => line[(place.Length + 1)..])];

    /// <summary>The standing of a key and a word about it; null when nothing knows it.</summary>
    public static (KeyStanding Standing, string Word)? StandingOf(SettingSchema root, string path)
    {
        if (LocalConfigurationSchema.ForeignStores.Contains(path)) return (KeyStanding.Refused, "replace the section with `raft`");
        if (path.StartsWith("citus", StringComparison.Ordinal)) return (KeyStanding.Refused, "Citus is not supported");
        SettingSchema? at = root;
        foreach (string part in path.Replace("[]", ".[]").Split('.'))
        {
            at = part switch
            {
                "*" => at.UserKeys ?? at.CommandSections,
                "[]" => at.Item,
                _ => at.Known(part),
            };
            if (at is null) return null;
            if (at.ImplementedFrom is null) return (KeyStanding.Refused, "not in this version; off, empty and the default pass");
            if (at.NoEffect.Length > 0) return (KeyStanding.NoEffect, at.NoEffect);
        }
        return (KeyStanding.Works, "");
    }

    /// <summary>The table of docs/configuration.md: what does not work as in Patroni.</summary>
    public static string Table()
    {
        var text = new StringBuilder("\n### Keys of Patroni 4.1\n\nAll keys are supported, except:\n\n| Key | Status | Note |\n|---|---|---|\n");
        foreach (var (place, root) in new[] { ("file", LocalConfigurationSchema.Root), ("dynamic", DynamicConfigurationSchema.Root) })
        {
            foreach (string key in Of(place))
            {
                (KeyStanding standing, string word) = StandingOf(root, key)!.Value;
                if (standing == KeyStanding.Works) continue;
                string here = standing == KeyStanding.Refused ? "refused" : "no effect";
                text.Append(CultureInfo.InvariantCulture, $"| {(place == "dynamic" ? "dynamic: " : "")}`{key}` | {here} | {word} |\n");
            }
        }
        return text.ToString();
    }
}
