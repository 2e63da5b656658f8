using System.Text.RegularExpressions;

namespace Patroni.Raft.StateMachine.Configuration;

/// <summary>
/// The dynamic configuration for a client that may not change it. Any free text can hold a secret, so a value is shown
/// only if <see cref="HarmlessSettings"/> knows it. The result is never stored, and may differ between versions.
/// </summary>
public static partial class SettingMask
{
    /// <summary>Stands for a hidden value. A row of asterisks would also occur in real values, such as comments.</summary>
    public const string Text = "<masked>";

    /// <summary>A configuration, or a patch of one, with masks.</summary>
    public static SettingMap Of(SettingMap document) => (SettingMap)Of("", document);

    /// <summary>The same for JSON text. Text that was cut is masked as a whole.</summary>
    public static string OfJson(string json, string path = "") =>
        SettingJson.ParseObject(json, []) is { } map ? SettingJson.Write(Of(path, map)) : Text;

    /// <summary>The value at a dotted path, with masks.</summary>
    public static SettingValue Of(string path, SettingValue value) => value switch
    {
        SettingMap map => map with
        {
            Entries = [.. map.Entries.Select(entry => entry with { Value = Of(Below(path, entry.Key), entry.Value) })],
        },
        SettingList list => list with { Items = [.. list.Items.Select(item => Of(path, item))] },
        SettingScalar scalar when RulesPath().IsMatch(path) =>
            scalar with { Text = string.Join('\n', scalar.Text.Split('\n').Select(OfRuleInList)) },
        SettingScalar scalar when !HarmlessSettings.Contains(path, scalar) =>
            scalar with { Text = Text, Kind = SettingScalarKind.Text },
        _ => value,
    };

    /// <summary>The value of a PostgreSQL parameter, or the mask.</summary>
    public static string? OfParameter(string name, string? value) => value is null ? null
        : SettingReader.Text(Of($"postgresql.parameters.{name}", new SettingScalar(value, SettingScalarKind.Text)));

    /// <summary>A rule of pg_hba.conf up to its first option or its comment.</summary>
    public static string OfRule(string rule) => RuleOptions().Replace(rule, Text, 1);

    /// <summary>The paths of the values that contain the mask.</summary>
    public static IEnumerable<string> PathsIn(SettingValue value, string path = "") => value switch
    {
        SettingMap map => map.Entries.SelectMany(entry => PathsIn(entry.Value, Below(path, entry.Key))),
        SettingList list => list.Items.SelectMany(item => PathsIn(item, path)).Distinct(),
        SettingScalar scalar when scalar.Text.Contains(Text, StringComparison.Ordinal) => [path],
        _ => [],
    };

    /// <summary>Why a document must not be written, or null. The mask would replace the real value.</summary>
    public static string? WhyRefused(SettingMap document) => PathsIn(document).FirstOrDefault() is { } path
        ? $"{path} contains {Text}, which stands for a hidden value. Read the configuration with write access, "
            + "or give the real value"
        : null;

    private static string Below(string path, string key) => path.Length == 0 ? key : $"{path}.{key}";

    /// <summary>A line that does not begin like a rule can be the continuation of an option.</summary>
    private static string OfRuleInList(string line) => RuleStart().IsMatch(line) ? OfRule(line) : Text;

    [GeneratedRegex(@"^postgresql\.pg_hba(_primary|_replica|_standby_leader)?\z")]
    private static partial Regex RulesPath();

    [GeneratedRegex(@"^\s*((local|host|host(no)?(ssl|gssenc)|include(_if_exists|_dir)?)\s|\z)")]
    private static partial Regex RuleStart();

    [GeneratedRegex(@"((?<!\S)[^\s=#]*=|#).*", RegexOptions.Singleline)]
    private static partial Regex RuleOptions();
}
