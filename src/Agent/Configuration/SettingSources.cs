using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>Names the layer of the <see cref="SettingsResolver"/> that has decided each parameter and <c>pg_hba</c> rule. Pure.</summary>
internal sealed class SettingSources(SettingInputs inputs, ServerFiles files)
{
    private readonly LocalPostgres local = inputs.Node.Postgresql!;
    private readonly PostgresSettings configured = AgentSettings.AsConfigured(inputs.Node, inputs.Dynamic);

    private EffectivePostgres Merged => field ??= EffectivePostgres.Merge(inputs.Node.Scope, local, inputs.Dynamic.Postgresql);

    /// <summary>The parameters that are not at PostgreSQL's default. The path is the name of the parameter.</summary>
    public IEnumerable<EffectiveSetting> Parameters()
    {
        IReadOnlyDictionary<string, LayeredValue> values = ServerLayers.Resolve(configured, files);
        Dictionary<string, string> changedBy = new(StringComparer.OrdinalIgnoreCase);
        foreach ((string layer, PostgresSettings settings) in SettingsResolver.Stages(inputs, configured))
        {
            IReadOnlyDictionary<string, LayeredValue> next = ServerLayers.Resolve(settings, files);
            foreach ((string name, LayeredValue value) in next)
                if (values.GetValueOrDefault(name) != value) changedBy[name] = layer;
            values = next;
        }

        foreach ((string name, (string value, ServerLayer place)) in values)
        {
            (SettingOrigin origin, string note) = place switch
            {
                ServerLayer.Tuning => (SettingOrigin.Agent, "auto_tune"),
                ServerLayer.OwnFile => (SettingOrigin.File, files.User.OwnFile),
                ServerLayer.AlterSystem => (SettingOrigin.File, "ALTER SYSTEM"),
                ServerLayer.Runtime => (SettingOrigin.Agent, ""),
                _ => changedBy.TryGetValue(name, out string? layer) ? (SettingOrigin.Agent, layer) : OfConfiguration(name, value),
            };
            if (place == ServerLayer.Configured && files.Written is { } written && written.GetValueOrDefault(name) != value)
                note = $"{note}, not written to postgresql.conf".TrimStart(',', ' ');
            yield return new(name.ToLowerInvariant(), value, origin, note);
        }
    }

    /// <summary>The rules in their order. The path is the number of the rule.</summary>
    public IEnumerable<EffectiveSetting> Rules()
    {
        PostgresSettings inRole = configured.In(files.IsStandby);
        string key = RoleKey("pg_hba") ?? "pg_hba";
        List<EffectiveSetting> rules = [.. inRole.PgHba.Select(line => new EffectiveSetting("", line, OriginOf(key), key))];
        foreach ((string layer, PostgresSettings settings) in SettingsResolver.Stages(inputs, configured))
        {
            rules = [.. settings.In(files.IsStandby).PgHba.Select(line =>
                rules.Find(rule => rule.Value == line) ?? new("", line, SettingOrigin.Agent, layer))];
        }

        // The file decides. It differs if the agent does not write it or has refused the list, and after an edit by hand.
        if (!files.HbaLines.IsEmpty)
        {
            rules = [.. files.HbaLines.Select(line =>
                rules.Find(rule => rule.Value == line) ?? new("", line.Trim(), SettingOrigin.File, "hba_file"))];
        }
        return rules.Where(static rule => rule.Value.Trim() is [not '#', ..])
            .Select(static (rule, index) => rule with { Path = $"{index + 1}" });
    }

    private (SettingOrigin, string) OfConfiguration(string name, string value)
    {
        if (configured.RecoveryConf.ContainsKey(name)) return (OriginOf("recovery_conf"), "recovery_conf");
        RoleSettings role = files.IsStandby ? configured.AsReplica : configured.AsPrimary;
        if (role.Parameters.GetValueOrDefault(name) == value && RoleKey("parameters") is { } key) return (OriginOf(key), key);
        return (Merged.Parameters.GetValueOrDefault(name)?.Origin ?? SettingOrigin.Agent, "");
    }

    private string? RoleKey(string section) =>
        $"{section}_{(files.IsStandby ? "replica" : "primary")}" is var key && Merged.Document[key] is not null ? key : null;

    private SettingOrigin OriginOf(string key) => local.Document[key] is null or SettingNull ? SettingOrigin.Dynamic : SettingOrigin.Local;
}
