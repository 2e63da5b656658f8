namespace Patroni.Raft.StateMachine.Configuration;

/// <summary>
/// What to do about a key that nobody knows, for people. Beside <see cref="SettingHints"/>, whose sentences are part of what every node derives from the log
/// and must not change with a version.
/// </summary>
public static class SettingAdvice
{
    private const string Unknown = "is not a known key";

    // Where people find a key in older files, or write one section's word in another.
    private static readonly Dictionary<string, string> Meant = new(StringComparer.Ordinal)
    {
        ["restapi.cacert"] = "restapi.cafile",
        ["restapi.username"] = "restapi.authentication.username",
        ["restapi.password"] = "restapi.authentication.password",
        ["ctl.cafile"] = "ctl.cacert",
        ["bootstrap.basebackup"] = "postgresql.basebackup",
        ["postgresql.pg_rewind"] = "postgresql.authentication.rewind",
        ["postgresql.superuser"] = "postgresql.authentication.superuser",
        ["postgresql.replication"] = "postgresql.authentication.replication",
    };

    private const string OfCluster = "bootstrap.dcs";

    private static readonly string[] OfNodes = ["name", "scope", "namespace", "site", "log", "restapi", "ctl", "raft", "bootstrap", "tags", "watchdog"];

    /// <summary>The problems of a dynamic configuration, each with what to do; as one text, or null when there is none.</summary>
    /// <param name="json">The configuration as it is to be.</param>
    public static string? Refusal(string json)
    {
        var problems = ConfigurationProblem.Bounded(DynamicConfiguration.Validate(json));
        return problems.Count == 0 ? null : string.Join("; ", problems.Select(static problem => For(DynamicConfigurationSchema.Root, problem)));
    }

    /// <summary>The same problem, with advice where its sentence has none.</summary>
    /// <param name="root">Schema of the document.</param>
    /// <param name="problem">What was found.</param>
    public static ConfigurationProblem For(SettingSchema root, ConfigurationProblem problem)
    {
        if (problem.Kind != ConfigurationProblemKind.UnknownKey) return problem;
        if (Meant.TryGetValue(problem.Path, out var meant)) return problem with { Message = $"{Unknown} here; did you mean '{meant}'?" };
        var dot = problem.Path.LastIndexOf('.');
        var (parent, key) = (dot < 0 ? "" : problem.Path[..dot], problem.Path[(dot + 1)..]);
        if (parent.EndsWith("postgresql", StringComparison.Ordinal))
        {
            // A section that was indented too far, or a setting of the cluster as in files of Governor, is no parameter of PostgreSQL.
            var place = Places(root, key).FirstOrDefault(static path => !path.Contains("postgresql.", StringComparison.Ordinal)
                && (path.Split('.').Length <= 2 || path[..path.LastIndexOf('.')] == OfCluster));
            return place is null ? problem : Misplaced(problem, place);
        }

        // Each where it stands itself first: below bootstrap.dcs what belongs there, and elsewhere what every node has in its file.
        if (Places(root, key).OrderBy(path => IsOfCluster(path) != IsOfCluster(problem.Path)).ThenBy(static path => path.Count(static c => c == '.'))
            .FirstOrDefault() is { } meantPlace)
        {
            return Misplaced(problem, meantPlace);
        }

        if (problem.Message != Unknown) return problem;
        // Shortened, or too long: no edit distance finds it.
        var section = parent.Length == 0 ? root : root.Walk().Where(s => s.Path == parent).Select(static s => s.Setting).FirstOrDefault();
        var known = key.Length > 2 && section is not null ? section.Children.Select(static c => c.Key) : [];
        if (known.Where(k => k.StartsWith(key, StringComparison.Ordinal) || key.StartsWith(k + "_", StringComparison.Ordinal)).ToArray() is [var near])
        {
            return problem with { Message = $"{Unknown}; did you mean '{near}'?" };
        }

        return problem with
        {
            Message = parent.Length == 0 && root == DynamicConfigurationSchema.Root && OfNodes.Contains(key, StringComparer.Ordinal)
                ? "is a setting of each node's own file, not of the dynamic configuration"
                : parent is "" or "bootstrap" or "bootstrap.dcs"
                    ? $"{Unknown}: remove it, or write it below 'postgresql.parameters' when it is a parameter of PostgreSQL"
                    : $"{Unknown}: remove it",
        };
    }
    private static ConfigurationProblem Misplaced(ConfigurationProblem problem, string place) => problem with
    {
        Message = $"{Unknown} here; did you mean '{place}'?"
            + (IsOfCluster(place) && !IsOfCluster(problem.Path) ? " In a running cluster, use 'patroni-raft edit-config'" : ""),
    };

    /// <summary>Where a key may stand.</summary>
    private static IEnumerable<string> Places(SettingSchema root, string key) => root.Walk()
        .Where(s => s.Setting.Key == key && (!IsOfCluster(s.Path) || (s.Setting.Places & SettingPlaces.Dynamic) != 0)).Select(static s => s.Path);

    private static bool IsOfCluster(string path) => path.StartsWith(OfCluster + ".", StringComparison.Ordinal);
}
