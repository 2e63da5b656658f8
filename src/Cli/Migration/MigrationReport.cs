using System.Text;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Migration;

/// <summary>
/// What becomes of the settings of a node that comes from Patroni. Everything is said by what judges a configuration anyway: the schemas,
/// <c>--validate-config</c>, and the rules of the dynamic configuration.
/// </summary>
/// <param name="Refused">What must be corrected before the agent starts, or before it takes the cluster over.</param>
/// <param name="Changed">What has no effect here, or another one.</param>
/// <param name="Lost">Settings of the store that is left.</param>
/// <param name="Unaffected">All others, as dotted paths.</param>
public sealed record MigrationReport(IReadOnlyList<string> Refused, IReadOnlyList<string> Changed, IReadOnlyList<string> Lost, IReadOnlyList<string> Unaffected)
{
    /// <summary>What the dynamic configuration's settings are called here.</summary>
    private const string Dynamic = "dynamic configuration";

    private const string RegisterService = "consul.register_service";

    /// <summary>In force also where nobody wrote it.</summary>
    private const string RoleLabel = "kubernetes.role_label";

    /// <summary>Timings that differ from Patroni's where nobody wrote them.</summary>
    private static readonly (string Key, string OfPatroni)[] OtherDefaults = [("ttl", "30"), ("loop_wait", "10"), ("retry_timeout", "10")];

    /// <summary>A takeover keeps the mode, so the operator must know that an absent one loses commits.</summary>
    private static readonly ConfigurationProblem ModeNotChosen = new(DefaultReplication.ModeKey,
        "is not set, so a failover can lose commits; run 'patronictl edit-config -s synchronous_mode=true', "
        + "or set it to false to keep asynchronous replication", ConfigurationProblemKind.Missing, 0, null);

    /// <summary>Judges a file in which the store was exchanged.</summary>
    /// <param name="old">Patroni's file.</param>
    /// <param name="written">The new one.</param>
    /// <param name="problems">What <c>--validate-config</c> refuses of it.</param>
    /// <param name="notices">What it says beside.</param>
    /// <param name="isBefore4">Whether Patroni is, or may be, of a version before 4.</param>
    public static MigrationReport OfFile(
        SettingMap old, SettingMap written, IReadOnlyList<ConfigurationProblem> problems, IReadOnlyList<string> notices, bool isBefore4 = false)
    {
        notices =
        [
            .. notices, .. isBefore4 ? OfCallbacks(written) : [],
            .. DebianScripts.PathsIn(old).Select(static path => $"{string.Join('.', path)} is not carried over: it {DebianScripts.Cause}"),
        ];
        string[] unaffected = [.. Leaves(written).Intersect(Leaves(old)).Where(path => !IsIn(path, "raft") && !IsNamed(path, problems, notices))];
        IEnumerable<string> stores = StoreExchange.StoresOf(old).SelectMany(store => Leaves(old.Section(store), store));
        return new([.. problems.Select(static problem => problem.ToString())], notices,
            [.. stores.Where(path => !IsKept(path, old, written) && !IsDuty(path, old)), .. DutiesOf(old)], unaffected);
    }

    /// <summary>Judges the dynamic configuration, which the new cluster takes from the data directory.</summary>
    /// <param name="dynamic">What <c>patronictl show-config</c> says.</param>
    /// <param name="isBefore4">Whether Patroni is, or may be, of a version before 4.</param>
    public static MigrationReport OfDynamic(SettingMap dynamic, bool isBefore4 = false)
    {
        List<ConfigurationProblem> ignored = [];
        dynamic = IgnoredSettings.OfDynamic(dynamic, ignored);
        (DynamicConfiguration? read, IReadOnlyList<ConfigurationProblem> wrong) = DynamicConfiguration.Parse(dynamic);
        ConfigurationProblem[] problems = [.. wrong.Select(static problem => SettingAdvice.For(DynamicConfigurationSchema.Root, problem)),
            .. UnsupportedSettings.OfDynamic(dynamic), .. DefaultReplication.IsChosen(dynamic) ? [] : new[] { ModeNotChosen }];
        List<string> notices = [.. (read?.Notices ?? [])
            .Where(notice => !problems.Any(problem => notice.StartsWith(problem.Path + " ", StringComparison.Ordinal)))];
        notices.AddRange(ignored.Select(static warning => $"{warning.Path} {warning.Message}"));
        notices.AddRange(DebianScripts.OfDynamic(dynamic));
        if (SettingReader.Boolean(dynamic["pause"]) == true) notices.Add("pause is not migrated: the new cluster starts unpaused");
        notices.AddRange(OtherDefaults.Where(other => dynamic[other.Key] is null)
            .Select(
                static other =>
                    $"{other.Key} is not set: the default is {DynamicConfigurationSchema.Root.Known(other.Key)!.Default} s "
                        + $"instead of Patroni's {other.OfPatroni} s"));
        if (isBefore4) notices.AddRange(OfCallbacks(dynamic));
        return new(
            [.. problems.Select(static problem => problem.Source is null ? $"{Dynamic}: {problem}" : problem.ToString())],
            [.. notices.Select(static notice => $"{Dynamic}: {notice}")], [],
            [.. Leaves(dynamic).Where(path => !IsNamed(path, problems, notices)).Select(static path => $"{Dynamic}.{path}")]);
    }

    /// <summary>Both together.</summary>
    public MigrationReport And(MigrationReport other) =>
        new([.. Refused, .. other.Refused], [.. Changed, .. other.Changed], [.. Lost, .. other.Lost], [.. Unaffected, .. other.Unaffected]);

    /// <summary>For people: what needs them first.</summary>
    public string Render()
    {
        var text = new StringBuilder();
        Part("Refused: correct these first", Refused);
        Part("Ignored, or with different behavior", Changed);
        Part("Removed with the DCS section", Lost);
        // A file has a hundred of them: by section, on one line each.
        Part("Unaffected", [.. Unaffected.GroupBy(static path => path.Split('.')[0])
            .Select(
                static section => section.Count() == 1
                    ? section.First()
                    : $"{section.Key}: {string.Join(", ", section.Select(path => path[(section.Key.Length + 1)..]))}")]);
        return text.ToString();

        void Part(string title, IReadOnlyList<string> lines)
        {
            if (lines.Count > 0) text.Append(title).Append('\n').AppendJoin("", lines.Select(static line => $"  {line}\n"));
        }
    }

    /// <summary>A script that moves an address for one word only would do nothing at the next failover.</summary>
    private static IEnumerable<string> OfCallbacks(SettingMap settings) =>
        from callback in settings.Section("postgresql.callbacks").Entries
        where SettingReader.Text(callback.Value) is { Length: > 0 }
        select $"postgresql.callbacks.{callback.Key} receives the role 'primary', "
            + "where Patroni before version 4 passes 'master'. Make the script accept both values";

    /// <summary>What a store did for clients beside keeping the cluster's state. They miss it when the primary moves.</summary>
    private static IEnumerable<string> DutiesOf(SettingMap old)
    {
        if (IsDuty(RegisterService, old))
            yield return $"{RegisterService}: the cluster is no longer registered in Consul. "
                + "Clients need another way to find the primary (docs/connecting.md)";
        if (old["kubernetes"] is not null)
            yield return $"{RoleLabel}: pods no longer get a role label. Replace the Services that select by this label "
                + "(docs/automation.md)";
    }

    private static bool IsDuty(string path, SettingMap old) =>
        path == RoleLabel || (path == RegisterService && SettingReader.Boolean(old.Find(path)) == true);

    private static IEnumerable<string> Leaves(SettingMap map, string path = "")
    {
        foreach (SettingEntry entry in map.Entries.Where(static entry => entry.Value is not SettingNull))
        {
            string at = path.Length == 0 ? entry.Key : $"{path}.{entry.Key}";
            if (entry.Value is not SettingMap { Entries.Length: > 0 } below) yield return at;
            else foreach (string leaf in Leaves(below, at)) yield return leaf;
        }
    }

    /// <summary>Patroni's former Raft has the same name, and some of its settings go on.</summary>
    private static bool IsKept(string path, SettingMap old, SettingMap written) =>
        written.Find(path) is { } now && old.Find(path) is { } then && SettingJson.Write(now) == SettingJson.Write(then);

    /// <summary>Whether somebody has said something about a setting; notices begin with the path of the one that they are about.</summary>
    private static bool IsNamed(string path, IReadOnlyList<ConfigurationProblem> problems, IReadOnlyList<string> notices) =>
        problems.Any(problem => problem.Path.Length > 0 && (IsIn(path, problem.Path) || IsIn(problem.Path, path)))
            || notices.Any(notice => notice.StartsWith(path + " ", StringComparison.Ordinal) || notice.Split(": ") is [_, var named, _, ..] && IsIn(path, named));

    private static bool IsIn(string path, string section) =>
        path.StartsWith(section, StringComparison.Ordinal) && (path.Length == section.Length || path[section.Length] is '.' or '[');
}
