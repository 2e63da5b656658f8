using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Sandbox.Cluster;

/// <summary>The dynamic configuration of a sandbox: the user's file over the defaults, without the settings that reach outside the sandbox.</summary>
/// <param name="Dynamic">The result.</param>
/// <param name="Omitted">The paths of the user's settings that are not used.</param>
internal sealed record SandboxSettings(DynamicConfiguration Dynamic, IReadOnlyList<string> Omitted)
{
    // With mmap, dynamic shared memory is in the data directory, and a killed server leaves nothing in /dev/shm.
    private const string Defaults = """
        {
          "backup": { "disabled": true },
          "postgresql": {
            "use_pg_rewind": true,
            "parameters": { "shared_buffers": "32MB", "wal_keep_size": "128MB", "dynamic_shared_memory_type": "mmap" },
            "pg_hba": ["local all all trust", "host all all 127.0.0.1/32 scram-sha-256", "host replication all 127.0.0.1/32 scram-sha-256"]
          }
        }
        """;

    private static readonly string[] ParameterSections = ["parameters", "parameters_primary", "parameters_replica"];

    private static readonly string[] KeptPostgresKeys =
    [
        .. ParameterSections, "use_pg_rewind", "use_slots", "pg_ctl_timeout", "remove_data_directory_on_rewind_failure",
        "remove_data_directory_on_diverged_timelines",
    ];

    /// <summary>The site of each node; null without <c>--sites</c>.</summary>
    public IReadOnlyList<string>? Sites { get; init; }

    /// <summary>How the settings differ from the user's file, a line each.</summary>
    public IReadOnlyList<string> Notes { get; init; } = [];

    public bool IsSynchronous => Dynamic.SynchronousMode != SynchronousMode.Off;

    public TimeSpan Ttl => TimeSpan.FromMilliseconds(Dynamic.TtlMs);

    /// <summary>Reads a dynamic configuration, or the <c>bootstrap.dcs</c> of a node's file. Null gives the default profile.</summary>
    /// <exception cref="CliException">The file is unreadable or invalid.</exception>
    public static SandboxSettings Read(string? file)
    {
        List<ConfigurationProblem> problems = [];
        SettingMap given = file is null ? DefaultReplication.Profile : ConfigurationFiles.Read(file, problems) ?? throw Invalid(problems);
        if (given["bootstrap"] is not null || given["scope"] is not null)
        {
            given = given.Find("bootstrap.dcs") is SettingMap ? DefaultReplication.ForFile(given) : throw new CliException(
                $"{file} is a node's configuration without bootstrap.dcs. Use the output of 'patroni-raft show-config'.", 2);
        }
        List<ConfigurationProblem> ignored = [];
        given = IgnoredSettings.OfDynamic(given, ignored);
        // Before anything is omitted, so that every invalid value is an error.
        _ = Parse(given);

        List<string> omitted = [], reduced = [];
        SettingMap Keep(SettingMap map, string prefix, Func<string, bool> keeps)
        {
            omitted.AddRange(map.Entries.Where(entry => !keeps(entry.Key)).Select(entry => prefix + entry.Key));
            return map with { Entries = map.Entries.RemoveAll(entry => !keeps(entry.Key)) };
        }
        SettingMap kept = Keep(given, "", static key => key is not ("pause" or "standby_cluster" or "backup"));
        SettingMap postgres = Keep(given.Section("postgresql"), "postgresql.", KeptPostgresKeys.Contains);
        foreach (string section in ParameterSections.Where(section => postgres[section] is not null))
        {
            SettingMap inside = Keep(postgres.Section(section), $"postgresql.{section}.", static name => !IsOutside(name));
            postgres = postgres.With(section, SandboxLimits.Apply(inside, reduced));
        }
        DynamicConfiguration dynamic = Parse(
            DefaultReplication.Inherit(SettingJson.ParseObject(Defaults, problems)!, kept.With("postgresql", postgres)));
        int standbys = SandboxDirectory.NodeNames.Count - 1;
        if (dynamic is { SynchronousMode: not SynchronousMode.Off, SynchronousModeStrict: Strictness.On }
            && dynamic.SynchronousNodeCount > standbys)
            throw new CliException($"{file}: synchronous_node_count must be at most {standbys}, the number of standbys in the sandbox.", 2);
        return new(dynamic, omitted)
        {
            Notes =
            [
                .. ignored.Select(static warning => $"Warning: {warning}"),
                .. omitted.Count == 0 ? [] : new[] { $"Note: The sandbox does not use {string.Join(", ", omitted)}." },
                .. reduced.Count == 0 ? [] : new[] { $"Note: Three servers share this machine, so the sandbox changes {string.Join(", ", reduced)}." },
            ],
        };
    }

    /// <summary>Whether a parameter names commands, files or standbys of another installation. An archive_command must never get a sandbox's WAL.</summary>
    private static bool IsOutside(string parameter) => parameter.ToLowerInvariant() is var name
        && (name is "archive_mode" or "archive_library" or "dynamic_shared_memory_type" or "synchronous_standby_names"
            || name.StartsWith("ssl", StringComparison.Ordinal) || name.StartsWith("unix_socket_", StringComparison.Ordinal)
            || name.Split('_')[^1] is "command" or "file" or "filename" or "keyfile" or "directory");

    private static DynamicConfiguration Parse(SettingMap document) =>
        DynamicConfiguration.Parse(document) is var (dynamic, problems) && dynamic is not null ? dynamic : throw Invalid(problems);

    private static CliException Invalid(IEnumerable<ConfigurationProblem> problems) => new(string.Join('\n', ConfigurationProblem.Bounded(problems)), 2);
}
