using System.Collections.Immutable;
using Patroni.Raft.Postgres.Upgrades;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>Where a configuration comes from.</summary>
public sealed record ConfigurationRequest
{
    /// <summary>File, or directory of *.yml, *.yaml and *.json files read in alphabetical order; <c>null</c> uses the environment.</summary>
    public string? Path { get; init; }

    /// <summary>The node in a file for the whole cluster (<c>--name</c>); overrides <c>name</c> elsewhere.</summary>
    public string? Name { get; init; }

    /// <summary>The environment variables.</summary>
    public IReadOnlyDictionary<string, string> Environment { get; init; } = ImmutableDictionary<string, string>.Empty;

    /// <summary><c>path=value</c> settings of the command line (<c>--set</c>); they win over everything.</summary>
    public IReadOnlyList<string> Overrides { get; init; } = [];

    /// <summary>A voter without PostgreSQL: the postgresql section is not needed.</summary>
    public bool Witness { get; init; }

    /// <summary>Relative paths start here: the working directory, as in Patroni.</summary>
    public string BaseDirectory { get; init; } = System.Environment.CurrentDirectory;

    /// <summary>The environment of this process.</summary>
    public static IReadOnlyDictionary<string, string> ProcessEnvironment() =>
        System.Environment.GetEnvironmentVariables().Cast<System.Collections.DictionaryEntry>()
            .ToImmutableDictionary(e => (string)e.Key, e => (string?)e.Value ?? "", StringComparer.Ordinal);
}

/// <summary>A configuration, or everything that is wrong with it.</summary>
/// <param name="Configuration"><c>null</c> when there is any problem.</param>
/// <param name="Problems">All problems, in the order of the file.</param>
/// <param name="Notices">What is accepted and deserves a word.</param>
public sealed record ConfigurationResult(
    NodeConfiguration? Configuration, IReadOnlyList<ConfigurationProblem> Problems, IReadOnlyList<string> Notices)
{
    /// <summary>The mistakes with which a member can start. Their texts are among the notices too.</summary>
    public IReadOnlyList<ConfigurationProblem> Warnings { get; init; } = [];

    /// <summary>Adds warnings, also to the notices that the agent logs and that <c>doctor</c> shows.</summary>
    public ConfigurationResult Warn(IEnumerable<ConfigurationProblem> warnings)
    {
        IReadOnlyList<ConfigurationProblem> added = ConfigurationProblem.Bounded(warnings);
        ImmutableArray<string> notices = [.. Notices, .. added.Select(static warning => warning.ToString())];
        return new(Configuration is null ? null : Configuration with { Notices = [.. Configuration.Notices, .. notices[Notices.Count..]] }, Problems, notices)
        { Warnings = [.. Warnings, .. added] };
    }
}

/// <summary>
/// Reads, merges and checks a node's configuration. Touches nothing on disk but the files it reads; reports all problems at once.
/// </summary>
public static class ConfigurationLoader
{
    private const string EnvironmentSource = "environment";

    /// <summary>Loads a configuration.</summary>
    public static ConfigurationResult Load(ConfigurationRequest request)
    {
        List<ConfigurationProblem> warnings = [];
        return Load(request, warnings).Warn(warnings.OrderBy(static warning => warning.Line));
    }

    private static ConfigurationResult Load(ConfigurationRequest request, List<ConfigurationProblem> warnings)
    {
        var problems = new List<ConfigurationProblem>();
        var notices = new List<string>();
        var document = Merge(request, problems, warnings, notices, out var source);
        if (document is null || problems.Count > 0)
        {
            return new(null, ConfigurationProblem.Bounded(problems), notices);
        }

        // A few variables, such as passwords, are meant to complete a file. The missing file is then the only mistake.
        if (request is { Path: null, Overrides: [] } && source == EnvironmentSource && document["scope"] is null && document["raft"] is null)
        {
            return new(null, [new("", "No configuration file was given. Use -c FILE.", ConfigurationProblemKind.Missing)], notices);
        }

        bool isWitness = request.Witness || SettingReader.Boolean(document.Find("raft.witness")) == true;
        var schema = isWitness ? LocalConfigurationSchema.Witness : LocalConfigurationSchema.Root;
        var local = ForeignSections.TakeOut(document, problems);
        local = new SecretFileKeys(request.Path, request.Environment, request.BaseDirectory, problems)
            .Resolve(local, path => !isWitness || path.Split('.')[0] is not ("postgresql" or "pooler"));
        local = IgnoredSettings.OfNode(schema, PatroniDefaults.Add(local, warnings), warnings);
        new SettingValidator(schema, SettingPlaces.Local, problems).Validate(local);
        if (problems.Any(static p => LocalConfigurationSchema.ForeignStores.Contains(p.Path)))
        {
            // The sentence about the store says what is to come in its place.
            problems.RemoveAll(static p => p is { Path: "raft", Kind: ConfigurationProblemKind.Missing });
        }

        LocalConfigurationRules.Check(local, isWitness, request.BaseDirectory, problems, notices);
        TlsSettings.Check(local, problems);
        notices.AddRange(LocalNotices.Of(schema, local));
        notices = [.. notices.Take(ConfigurationProblem.MaxReported).Select(static notice => ConfigurationProblem.Shorten(notice))];
        if (problems.Count > 0)
        {
            var shown = ConfigurationProblem.Bounded(problems.OrderBy(p => p.Line == 0 ? int.MaxValue : p.Line));
            return new(null, [.. shown.Select(p => SettingAdvice.For(schema, p))], notices);
        }

        var node = NodeConfigurationReader.Read(local, isWitness, source, request.BaseDirectory, [.. notices]);
        node = node.With(ManagedTls.Read(node.Raft.DataDirectory));
        try
        {
            return new(node with { Postgresql = node.Postgresql?.After(UpgradeRecord.Read(node.Raft.DataDirectory, node.Postgresql.DataDirectory)) }, [],
                notices);
        }
        catch (InvalidDataException error)
        {
            return new(null, [node.ProblemAt("postgresql.data_dir", error.Message, ConfigurationProblemKind.Conflict)], notices);
        }
    }

    private static SettingMap? Merge(
        ConfigurationRequest request, List<ConfigurationProblem> problems, List<ConfigurationProblem> warnings, List<string> notices, out string source)
    {
        foreach (var (name, value) in request.Environment)
        {
            if (name.StartsWith("PATRONI_", StringComparison.Ordinal) && value.Contains(ConfigurationText.Replacement))
                problems.Add(ConfigurationText.Invalid("environment variable " + name, 0));
        }

        var fromVariable = false;
        SettingMap? document;
        if (request.Path is { } path)
        {
            source = path;
            document = ConfigurationFiles.Read(path, problems);
        }
        else if (request.Environment.TryGetValue(EnvironmentVariables.WholeConfiguration, out var whole) && whole.Length > 0)
        {
            source = "environment variable " + EnvironmentVariables.WholeConfiguration;
            document = ConfigurationFiles.Parse(whole, source, problems);
            fromVariable = true;
        }
        else
        {
            source = EnvironmentSource;
            document = SettingMap.Empty;
        }

        if (document is null)
        {
            return null;
        }

        foreach (var twice in IgnoredSettings.Repeated(document)) (twice.Kind == ConfigurationProblemKind.Ignored ? warnings : problems).Add(twice);
        var overrides = ConfigurationOverrides.Parse(request.Overrides, problems);
        document = ConfigurationOverrides.Apply(document, overrides.Where(o => o.Path[0] == ClusterFile.NodesKey));
        var environment = fromVariable ? SettingMap.Empty : EnvironmentVariables.Read(request.Environment, problems, notices);
        var node = ClusterFile.Select(document, request.Name ?? SettingReader.Text(environment["name"]), problems);
        if (node is null)
        {
            return null;
        }

        node = node.Merge(environment);
        node = OlderSpellings.Move(ConfigurationOverrides.Apply(node, overrides.Where(o => o.Path[0] != ClusterFile.NodesKey)));
        warnings.AddRange(ClusterFile.SharedAddresses(document, node));
        return request.Name is null ? node : node.With("name", new SettingScalar(request.Name, SettingScalarKind.Text, 0, "--name"));
    }
}
