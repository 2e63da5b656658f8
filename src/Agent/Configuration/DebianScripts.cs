using System.Text.RegularExpressions;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>
/// The two scripts of Debian's Patroni package, which the agent never runs. They derive a Debian cluster from the scope,
/// whichever data directory it has. pg_clonecluster_patroni deletes that cluster. Both register the managed directory in
/// its place, so a purge of the PostgreSQL package would delete it. pg_basebackup and initdb do the rest of their work.
/// </summary>
public static partial class DebianScripts
{
    /// <summary>Why a setting with one of the scripts has no effect.</summary>
    public const string Cause = "belongs to a script of Debian's Patroni package, which can delete another cluster's data; "
        + "the agent uses pg_basebackup and initdb instead";

    private const string BaseBackup = "basebackup";

    // The paths fit both a node's file and a dynamic configuration.
    private static readonly string[] ReplicaSections = ["postgresql", "bootstrap.dcs.postgresql"];

    private static readonly string[] MethodLists =
    [
        .. from section in ReplicaSections.Concat(["standby_cluster", "bootstrap.dcs.standby_cluster"])
           from key in (string[])["create_replica_methods", "create_replica_method"]
           select $"{section}.{key}",
    ];

    /// <summary>Whether a command runs one of the scripts.</summary>
    public static bool IsScript(string? command) => command is not null && Script().IsMatch(command);

    /// <summary>The paths of the settings that define or select the scripts.</summary>
    public static string[][] PathsIn(SettingMap document, Func<string, bool>? isUnwanted = null) =>
        [.. Changes(document, isUnwanted ?? IsScript).Select(static change => change.Path)];

    /// <summary>The same settings without the scripts. In a list with other methods, pg_basebackup takes the script's place.</summary>
    /// <param name="document">A node's file, or a dynamic configuration.</param>
    /// <param name="isUnwanted">Selects the commands instead of <see cref="IsScript"/>.</param>
    public static SettingMap Without(SettingMap document, Func<string, bool>? isUnwanted = null) =>
        Changes(document, isUnwanted ?? IsScript).Aggregate(document, static (map, change) => Set(map, change.Path, change.Value));

    /// <summary>A sentence for each setting of a dynamic configuration that names the scripts.</summary>
    public static IEnumerable<string> OfDynamic(SettingMap dynamic) =>
        PathsIn(dynamic).Select(static path => $"{string.Join('.', path)} {Cause}; remove that method with 'patroni-raft edit-config'");

    /// <summary>A warning for each setting of a node's file that names the scripts.</summary>
    internal static IEnumerable<ConfigurationProblem> Warnings(SettingMap document) =>
        from change in Changes(document, IsScript)
        let path = string.Join('.', change.Path)
        let written = document.Find(path)
        select new ConfigurationProblem(path, $"{Cause}; remove {(change.Value is null ? "this setting" : "that method from the list")}",
            ConfigurationProblemKind.Ignored, written?.Line ?? 0, written?.Source);

    private static IEnumerable<(string[] Path, SettingValue? Value)> Changes(SettingMap document, Func<string, bool> isUnwanted)
    {
        string[] Defined(string section) =>
        [
            .. from entry in document.Section(section).Entries
               where SettingReader.Text((entry.Value as SettingMap)?["command"]) is { } command && isUnwanted(command)
               select entry.Key,
        ];

        // A method without a command is run by its own name.
        bool IsUnwanted(string name) => name != BaseBackup && isUnwanted(ReplicaSections
            .Select(section => SettingReader.Text((document.Section(section)[name] as SettingMap)?["command"]))
            .FirstOrDefault(static command => command is not null) ?? name);

        foreach (string list in MethodLists)
        {
            IReadOnlyList<string> names = SettingReader.Texts(document.Find(list)) ?? [];
            if (!names.Any(IsUnwanted)) continue;
            string[] rest = [.. names.Select(name => IsUnwanted(name) ? BaseBackup : name).Distinct()];
            yield return (list.Split('.'),
                rest is [BaseBackup] ? null : new SettingList([.. rest.Select(static name => new SettingScalar(name, SettingScalarKind.Text))]));
        }
        if (Defined("bootstrap").Contains(SettingReader.Text(document.Find("bootstrap.method")))) yield return (["bootstrap", "method"], null);
        foreach (string section in ReplicaSections.Append("bootstrap"))
            foreach (string name in Defined(section)) yield return ([.. section.Split('.'), name], null);
    }

    private static SettingMap Set(SettingMap map, ReadOnlySpan<string> path, SettingValue? value) =>
        path.Length > 1 ? map.With(path[0], Set(map.Section(path[0]), path[1..], value))
        : value is null ? map.Without(path[0])
        : map.With(path[0], value);

    // The dynamic configuration can list Debian's name for the method on a node whose file no longer defines it.
    [GeneratedRegex(@"\bpg_(clone|create)cluster_patroni\b|^pg_clonecluster$")]
    private static partial Regex Script();
}
