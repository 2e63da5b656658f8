using System.Text.RegularExpressions;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>
/// Removes the settings that Patroni ignores or replaces with a default, so that its files work unchanged. Each removal is a warning.
/// A mistake that would turn off a protection stays in the document, and validation then refuses it.
/// </summary>
public static partial class IgnoredSettings
{
    /// <summary>The message about a repeated key.</summary>
    public const string Twice = "appears twice in one section; remove one of the two";

    private const string Dcs = "bootstrap.dcs.";

    private static readonly string[] Protections =
    [
        "authentication", "password", "certfile", "keyfile", "cafile", "verify_client", "allowlist", "allowlist_include_members",
        "sslmode", "sslrootcert", "sslcert", "sslkey", "sslcrl", "channel_binding", "gssencmode", "pg_hba", "pre_promote",
        "synchronous_mode", "synchronous_mode_strict", "standby_cluster", "host", "watchdog", "mode",
    ];

    /// <summary>Patroni has none of these sections, so a deployment tool may use the same name for its own data.</summary>
    private static readonly string[] OwnSections = ["tls", "vip", "pooler", "on_event", "opentelemetry"];

    /// <summary>Returns a node's file without the ignored settings.</summary>
    public static SettingMap OfNode(SettingSchema schema, SettingMap document, ICollection<ConfigurationProblem> warnings)
    {
        List<ConfigurationProblem> problems = [];
        document = WholeNumbers.In(schema, document);
        foreach (SettingEntry entry in document.Entries.Where(static entry => OwnSections.Contains(entry.Key) && entry.Value is not SettingNull))
        {
            if (entry.Value is SettingMap map && map.Entries.Any(inner => schema.Known(entry.Key)!.Known(inner.Key) is not null)) continue;
            warnings.Add(Ignored(new(entry.Key, "has none of the keys of this section", default, entry.KeyLine, entry.Value.Source)));
            document = document.Without(entry.Key);
        }
        new SettingValidator(schema, SettingPlaces.Local, problems).Validate(document);
        problems.AddRange(OfRules(document.Section("bootstrap.dcs")).Select(static problem => problem with { Path = Dcs + problem.Path }));
        return Without(schema, document, problems, warnings);
    }

    /// <summary>Returns a dynamic configuration that Patroni has stored, without the ignored settings.</summary>
    public static SettingMap OfDynamic(SettingMap document, ICollection<ConfigurationProblem> warnings)
    {
        List<ConfigurationProblem> problems = [];
        document = WholeNumbers.In(DynamicConfigurationSchema.Root, document);
        new SettingValidator(DynamicConfigurationSchema.Root, SettingPlaces.Dynamic, problems).Validate(document);
        return Without(DynamicConfigurationSchema.Root, document, [.. problems, .. OfRules(document)], warnings);
    }

    /// <summary>The keys that appear twice in one section. The last value counts, unless only the first one has a protection.</summary>
    public static IEnumerable<ConfigurationProblem> Repeated(SettingMap document, string prefix = "")
    {
        foreach ((string key, SettingValue value, int line) in document.Entries)
        {
            if (value.Replaces is { } first)
            {
                ConfigurationProblem twice = new(prefix + key, Twice, ConfigurationProblemKind.Syntax, line, value.Source);
                yield return LosesProtection(first, value) ? twice : Ignored(twice, "only the last value is used");
            }
            foreach (ConfigurationProblem inner in value is SettingMap map ? Repeated(map, $"{prefix}{key}.") : []) yield return inner;
        }
    }

    /// <summary>Turns a problem into a warning that states the consequence.</summary>
    public static ConfigurationProblem Ignored(ConfigurationProblem problem, string consequence = "the setting is ignored") =>
        problem with { Kind = ConfigurationProblemKind.Ignored, Message = $"{problem.Message} ({consequence})" };

    private static List<ConfigurationProblem> OfRules(SettingMap dynamic)
    {
        List<ConfigurationProblem> problems = [.. LogicalSlotRules.Of(dynamic, dynamic, null)];
        DynamicConfigurationRules.Check(dynamic, problems);
        return problems;
    }

    private static SettingMap Without(
        SettingSchema schema, SettingMap document, List<ConfigurationProblem> problems, ICollection<ConfigurationProblem> warnings)
    {
        // Validation has stopped early. With so many mistakes, this is not a Patroni file.
        if (problems.Count > ConfigurationProblem.MaxReported) return document;
        foreach (ConfigurationProblem problem in problems.Where(problem => IsIgnored(schema, document, problem)).ToList())
        {
            // Without its wrong key, an invalid slot would become a physical slot that retains WAL.
            bool dropsSlot = problem.Kind != ConfigurationProblemKind.UnknownKey && Slot().IsMatch(problem.Path);
            document = (SettingMap)Remove(document, "." + (dropsSlot ? Slot().Match(problem.Path).Value : problem.Path));
            warnings.Add(Ignored(SettingAdvice.For(schema, problem), dropsSlot ? "the slot is ignored" : "the setting is ignored"));
        }
        return document;
    }

    private static bool IsIgnored(SettingSchema schema, SettingMap document, ConfigurationProblem problem)
    {
        string[] path = problem.Path.Split('.');
        (string key, string parent) = (path[^1], string.Join('.', path[..^1]));
        // A mistake in the raft section can start a second cluster.
        if (path.Length > 1 && (path[0] == "raft" || OwnSections.Contains(path[0]))) return false;
        // A deployment tool may keep its own data under this name.
        if (path is ["backup", ..] or ["bootstrap", "dcs", "backup", ..]
            && document.Section(path[0] == "backup" ? "backup" : Dcs + "backup") is var backup && (backup["command"] ?? backup["repository"]) is null)
            return true;
        if (problem.Kind != ConfigurationProblemKind.UnknownKey)
        {
            if (OptionalSection().IsMatch(problem.Path) && IsFalseInPython(document.Find(problem.Path))) return true;
            return HasFallback().IsMatch(problem.Path) || Slot().IsMatch(problem.Path) || problem.Kind == ConfigurationProblemKind.NotAllowedHere
                || (!Protections.Contains(key) && document.Find(problem.Path) is SettingScalar { Text: "" } or SettingList { Items.IsEmpty: true });
        }
        if (path[0] == "restapi" && key != "cacert" && SecurityWord().IsMatch(key))
            return parent == "restapi" && document.Find("restapi.authentication." + key) is not null;
        if (parent.Length == 0 && Protections.Contains(key) && schema.Known("restapi")?.Known(key) is not null)
            return document.Find("restapi." + key) is not null;
        SettingSchema? section = path[..^1].Aggregate((SettingSchema?)schema, static (above, name) => above?.Known(name));
        return SettingHints.Nearest(key, section?.Children.Select(static child => child.Key) ?? []) is not { } meant
            || !Protections.Contains(meant) || document.Find(parent.Length == 0 ? meant : $"{parent}.{meant}") is not null;
    }

    private static bool IsFalseInPython(SettingValue? value) => value switch
    {
        SettingScalar { Kind: SettingScalarKind.Text } text => text.Text.Length == 0,
        SettingScalar scalar => SettingReader.Boolean(scalar) == false,
        _ => value is SettingList { Items.IsEmpty: true },
    };

    private static bool LosesProtection(SettingValue first, SettingValue? last) => first is SettingMap map && map.Entries.Any(entry =>
        (last as SettingMap)?[entry.Key] is var kept && ((kept is null && Protections.Contains(entry.Key)) || LosesProtection(entry.Value, kept)));

    /// <summary>Follows a problem's path, in which a key may itself contain dots.</summary>
    private static SettingValue Remove(SettingValue value, string path)
    {
        SettingValue Below(SettingValue inner, string step) => path.StartsWith(step, StringComparison.Ordinal) ? Remove(inner, path[step.Length..]) : inner;
        return value switch
        {
            SettingMap map => map with
            {
                Entries = [.. map.Entries.Where(entry => "." + entry.Key != path).Select(entry => entry with { Value = Below(entry.Value, "." + entry.Key) })],
            },
            SettingList list => list with { Items = [.. list.Items.Select((item, index) => Below(item, $"[{index}]"))] },
            _ => value,
        };
    }

    /// <summary>The settings for which Patroni uses the default when it cannot use the value.</summary>
    [GeneratedRegex(@"(^|\.)(postgresql\.parameters\.[a-z_]+|maximum_lag_on_\w+|max_timelines_history|(primary|master)_(start|stop)_timeout"
        + @"|synchronous_node_count|member_slots_ttl|tags\.(clonefrom|replicatefrom))$")]
    private static partial Regex HasFallback();

    /// <summary>The sections that Patroni takes for absent if their value is false, zero or empty.</summary>
    [GeneratedRegex(@"^(bootstrap\.dcs\.)?(standby_cluster|(ignore_|permanent_(replication_)?)?slots)$")]
    private static partial Regex OptionalSection();

    [GeneratedRegex(@"^(bootstrap\.dcs\.)?(permanent_(replication_)?)?slots\.[^.]+")]
    private static partial Regex Slot();

    [GeneratedRegex("auth|user|pass|cert|key|tls|ssl|verify|allow|white", RegexOptions.IgnoreCase)]
    private static partial Regex SecurityWord();
}
