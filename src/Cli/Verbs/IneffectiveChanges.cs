using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Verbs;

/// <summary>Names the members on which a change of the dynamic configuration has no effect.</summary>
internal static class IneffectiveChanges
{
    private const string Section = "postgresql";
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(10);

    public static async Task<IEnumerable<string>> FindAsync(
        ApiClient api, ClusterView view, SettingMap before, SettingMap after, CancellationToken cancellation)
    {
        HashSet<string> changed = new(Changed(Section, before.Section(Section), after.Section(Section)), StringComparer.OrdinalIgnoreCase);
        if (changed.Count == 0) return [];
        OverridesResponse?[] answers = await Task.WhenAll(view.Members.Select(async member => ClusterView.Api(member) is not { } node ? null
            : (await api.TrySendAsync(node, HttpMethod.Get, "/config/overrides", null, Limit, cancellation)).Answer?.As<OverridesResponse>()));
        return from pair in view.Members.Zip(answers)
               from found in pair.Second?.Overrides ?? []
               where changed.Contains(found.Key)
               group pair.First.Name by found into members
               select $"{members.Key.Key} has no effect on {string.Join(", ", members)}, because {members.Key.Cause}.";
    }

    /// <summary>The paths of the changed values, and of the maps that contain them.</summary>
    private static IEnumerable<string> Changed(string path, SettingMap before, SettingMap after) =>
        from key in before.Entries.Concat(after.Entries).Select(static entry => entry.Key).Distinct()
        where SettingJson.Write(before[key] ?? new SettingNull()) != SettingJson.Write(after[key] ?? new SettingNull())
        let below = Changed($"{path}.{key}", before[key] as SettingMap ?? SettingMap.Empty, after[key] as SettingMap ?? SettingMap.Empty)
        from changed in below.Prepend($"{path}.{key}")
        select changed;
}
