using System.Collections.Immutable;
using System.Text.RegularExpressions;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Agent.Configuration;

/// <summary><c>PATRONI_*</c> variables as settings; they win over the file, as in Patroni.</summary>
public static partial class EnvironmentVariables
{
    /// <summary>The whole configuration in one variable; used when no file was given, and then no other variable counts.</summary>
    public const string WholeConfiguration = "PATRONI_CONFIGURATION";

    private const string Prefix = "PATRONI_";

    // Read by the loader itself.
    private static readonly string[] NotSettings = [WholeConfiguration];

    /// <summary>Every variable with the path of its setting.</summary>
    public static ImmutableSortedDictionary<string, string> Known { get; } = BuildKnown();

    /// <summary>The settings in the environment as a tree; unknown variables are no problem, since platforms set such names too.</summary>
    public static SettingMap Read(IReadOnlyDictionary<string, string> environment, ICollection<ConfigurationProblem> problems, ICollection<string> notices)
    {
        var result = SettingMap.Empty;
        foreach (var (name, text) in environment.Where(v => v.Key.StartsWith(Prefix, StringComparison.Ordinal)).OrderBy(v => v.Key, StringComparer.Ordinal))
        {
            if (NotSettings.Contains(name) || text.Length == 0)
            {
                continue; // An empty variable counts as absent, as in Patroni.
            }

            if (!Known.TryGetValue(name, out var path))
            {
                var parts = name[Prefix.Length..].ToLowerInvariant().Split('_', 2);
                if (parts is ["citus", _])
                {
                    result = Set(result, parts, new SettingScalar(text, SettingScalarKind.Text, 0, "environment variable " + name));
                }
                else if (parts.Length == 2 && LocalConfigurationSchema.ForeignStores.Contains(parts[0]))
                {
                    notices.Add(
                        $"environment variable {name} has no effect: Patroni.Raft uses no external DCS; configure the Raft group instead "
                            + $"(PATRONI_RAFT_*)");
                }
                else if (!name.Any(char.IsAsciiLetterLower) && Advice(name) is { } advice)
                {
                    notices.Add($"environment variable {name} is not a setting and is ignored; {advice}");
                }
                else if (parts.Length == 2 && (name.EndsWith("_PASSWORD", StringComparison.Ordinal) || name.EndsWith("_OPTIONS", StringComparison.Ordinal)))
                {
                    // Older versions of Patroni made a user of this name.
                    notices.Add($"environment variable {name} has no effect: {LocalConfigurationSchema.Root.Known("bootstrap")!.Known("users")!.NoEffect}");
                }

                continue;
            }

            result = Set(result, path.Split('.'), Value(name, path, text, problems));
        }

        return result;
    }

    /// <summary>What somebody probably meant who set a variable that nobody reads; null when it is none of this program's.</summary>
    private static string? Advice(string name)
    {
        if (OfService().IsMatch(name)) return null;
        // The prefix is no sign of likeness: HOME is not a misspelt NAME.
        if (SettingHints.Nearest(name[Prefix.Length..], Known.Keys.Select(static known => known[Prefix.Length..])) is { } near)
            return $"did you mean {Prefix}{near}?";
        string[] longer = [.. Known.Keys.Where(known => known.StartsWith(name, StringComparison.Ordinal))];
        // A secret and its file count as one match.
        if (longer is [_] || (longer is [var secret, var file] && file == secret + "_FILE")) return $"did you mean {longer[0]}?";
        // Most settings have no variable, and here it does not matter which underscore is a dot.
        var path = LocalConfigurationSchema.Root.Walk().Select(static s => s.Path)
            .FirstOrDefault(path => string.Equals(path.Replace('.', '_'), name[Prefix.Length..], StringComparison.OrdinalIgnoreCase));
        return path is null ? null : $"'{path}' has no variable: set it in the file, or with --set {path}=...";
    }

    /// <summary>A copy of <paramref name="map"/> with one value set at a path, maps being made on the way.</summary>
    internal static SettingMap Set(SettingMap map, ReadOnlySpan<string> path, SettingValue value) => path.Length == 1
        ? map.With(path[0], value)
        : map.With(path[0], Set(map[path[0]] as SettingMap ?? new SettingMap([], value.Line, value.Source), path[1..], value));

    private static SettingValue Value(string name, string path, string text, ICollection<ConfigurationProblem> problems)
    {
        var source = "environment variable " + name;
        var schema = path.Split('.').Aggregate((SettingSchema?)LocalConfigurationSchema.Root, (at, key) => at?.Known(key));
        var wrapped = schema?.Type switch
        {
            SettingType.TextList or SettingType.List when !text.TrimStart().StartsWith('[') && !text.TrimStart().StartsWith('-') => $"v: [{text}]",
            SettingType.TextList or SettingType.List when text.TrimStart().StartsWith('-') => $"v:\n{text}",
            SettingType.TextList or SettingType.List => $"v: {text}",
            SettingType.Map => text.TrimStart().StartsWith('{') ? $"v: {text}" : $"v: {{{text}}}",
            _ => null,
        };
        if (wrapped is null)
        {
            return new SettingScalar(text, SettingScalarKind.Text, 0, source);
        }

        return WithoutLines(YamlDocumentReader.Read(wrapped, source, problems)?["v"] ?? new SettingNull(0, source));
    }

    private static SettingValue WithoutLines(SettingValue value) => value switch
    {
        SettingMap map => map with { Line = 0, Entries = [.. map.Entries.Select(e => new SettingEntry(e.Key, WithoutLines(e.Value), 0))] },
        SettingList list => list with { Line = 0, Items = [.. list.Items.Select(WithoutLines)] },
        _ => value with { Line = 0 },
    };

    private static ImmutableSortedDictionary<string, string> BuildKnown()
    {
        var known = ImmutableSortedDictionary.CreateBuilder<string, string>(StringComparer.Ordinal);
        void Add(string section, string environmentSection, params string[] keys)
        {
            foreach (var key in keys)
            {
                known[(Prefix + environmentSection + key).ToUpperInvariant()] = section + key;
            }
        }

        Add("", "", "name", "namespace", "scope", "site", "thread_pool_size", "thread_stack_size");
        foreach (var section in new[] { "log", "restapi", "ctl" })
        {
            Add(section + ".", section + "_", [.. LocalConfigurationSchema.Root.Known(section)!.Children.Select(c => c.Key).Where(k => k != "authentication")]);
        }

        Add("restapi.authentication.", "restapi_", KeysOf("restapi.authentication"));
        Add("ctl.authentication.", "ctl_", KeysOf("ctl.authentication"));
        Add("raft.", "raft_", [.. LocalConfigurationSchema.Root.Known("raft")!.Children.Select(c => c.Key).Where(k => k != "tls")]);
        Add("raft.tls.", "raft_tls_", "certfile", "keyfile", "cafile");
        Add("postgresql.", "postgresql_", "listen", "connect_address", "proxy_address", "config_dir", "data_dir", "pgpass", "bin_dir");
        Add("postgresql.bin_name.", "postgresql_bin_", "pg_ctl", "initdb", "pg_controldata", "pg_basebackup", "postgres", "pg_isready", "pg_rewind");
        foreach (var user in new[] { "superuser", "replication", "rewind" })
        {
            Add($"postgresql.authentication.{user}.", user + "_", KeysOf($"postgresql.authentication.{user}"));
        }

        known["PATRONI_POSTGRESQL_BIN_IS_READY"] = "postgresql.bin_name.pg_isready"; // Patroni's documentation names it so.
        known["PATRONI_LOGLEVEL"] = "log.level";
        known["PATRONI_LOGFORMAT"] = "log.format";
        known["PATRONI_LOG_DATEFMT"] = "log.dateformat";
        return known.ToImmutable();
    }

    private static string[] KeysOf(string section) =>
        [.. section.Split('.').Aggregate(LocalConfigurationSchema.Root, static (at, key) => at.Known(key)!).Children.Select(static c => c.Key)];

    /// <summary>What Kubernetes tells every container of a service that is called patroni.</summary>
    [GeneratedRegex("_SERVICE_(?:HOST|PORT(?:_[A-Z0-9_]+)?)$|_PORT(?:_[0-9]+_(?:TCP|UDP|SCTP)(?:_[A-Z]+)?)?$")]
    private static partial Regex OfService();
}
