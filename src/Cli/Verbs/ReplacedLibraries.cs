using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Verbs;

/// <summary>
/// A first value for <c>shared_preload_libraries</c> looks like an addition, but replaces the list from
/// <c>auto_tune</c> or from the base file. The diff of <c>edit-config</c> therefore begins with the list in effect.
/// </summary>
internal static class ReplacedLibraries
{
    private const string Section = "postgresql", Parameters = "parameters", Name = "shared_preload_libraries";
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(5);

    /// <summary>The configuration before the change, with the leader's libraries if the change replaces them.</summary>
    public static async Task<SettingMap> ShowInAsync(
        ApiClient api, ClusterView view, SettingMap before, SettingMap after, CancellationToken cancellation)
    {
        SettingMap parameters = before.Section(Section).Section(Parameters);
        if (parameters[Name] is not null || after.Section(Section).Section(Parameters)[Name] is not { } wanted) return before;
        if (view.Leader is not { } leader || ClusterView.Api(leader) is not { } node) return before;
        var sent = await api.TrySendAsync(node, HttpMethod.Get, "/config/overrides", null, Limit, cancellation);
        if (sent.Answer?.As<OverridesResponse>()?.BaseLibraries is not { } libraries) return before;
        if (wanted is SettingScalar { Text: var text } && text == libraries) return before;
        parameters = parameters.With(Name, new SettingScalar(libraries, SettingScalarKind.Text));
        return before.With(Section, before.Section(Section).With(Parameters, parameters));
    }
}
