using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>Whether a change of the dynamic configuration would lock this node's agent, or the replicas, out of PostgreSQL.</summary>
public static class ConfigurationLockout
{
    /// <summary>
    /// Why the change is refused, or null. Only a changed list is judged, and logical slots that need another: everything else can be changed whatever the
    /// list in force is.
    /// </summary>
    /// <param name="node">How this node logs in.</param>
    /// <param name="configJson">The configuration that the change leads to.</param>
    /// <param name="before">The state before it.</param>
    public static string? WhyRefused(NodeConfiguration node, string configJson, ClusterState before)
    {
        if (node.Postgresql is null || DynamicConfiguration.Parse(configJson).Configuration is not { } after) return null;
        if (node.RestApi.RequiresTls && TurnsOffTls(after) && !TurnsOffTls(before.Settings))
            return "postgresql.parameters.ssl: the cluster requires TLS. Run 'patroni-raft tls enable --allow-plain' first";
        SettingInputs inputs = SettingInputs.Of(node, before) with { Dynamic = after };
        int version = before.Members.Values.Select(static member => member.Report.ServerVersion / 10_000).DefaultIfEmpty().Max();
        int dataNodes = before.Peers.Values.Count(static peer => peer.Kind == PeerKind.Data);
        foreach (string key in new[] { "pg_hba", "pg_hba_primary", "pg_hba_replica", "pg_hba_standby_leader" })
        {
            if (SettingReader.Texts(after.Postgresql.Document[key]) is not { Count: > 0 } list) continue;
            if (SettingReader.Texts(before.Settings.Postgresql.Document[key]) is { } old && old.SequenceEqual(list)) continue;
            // The list itself, also when a file of this node takes precedence over it here: other nodes have none.
            PostgresSettings settings = SettingsResolver.Resolve(inputs, AgentSettings.AsConfigured(node, after) with
            { PgHba = [.. list], AsPrimary = RoleSettings.None, AsReplica = RoleSettings.None, AsStandbyLeader = null });
            string? reason = HbaLockout.WhyLockedOut(settings, version)
                // Replicas stream from a replica only where they are told to.
                ?? (dataNodes > 1 && key != "pg_hba_replica" ? HbaLockout.WhyNoReplication(settings) : null)
                ?? (dataNodes > 1 && key is "pg_hba" or "pg_hba_primary" && after.CopiesLogicalSlots ? HbaLockout.WhyNoCopies(settings, version) : null);
            string? named = reason?.Replace("postgresql.pg_hba", "postgresql." + key, StringComparison.Ordinal);
            if (named is not null && node.RestApi.RequiresTls && list.Any(static line => line.Contains("hostnossl", StringComparison.Ordinal)))
                named += ". The cluster requires TLS, so hostnossl lines admit no client. Change them to host";
            if (named is not null) return $"{named}; the configuration is left as it is";
        }
        foreach (string key in new[] { "pg_ident", "pg_ident_primary", "pg_ident_replica", "pg_ident_standby_leader" })
        {
            if (SettingReader.Texts(after.Postgresql.Document[key]) is not { Count: > 0 } list) continue;
            if (SettingReader.Texts(before.Settings.Postgresql.Document[key]) is { } old && old.SequenceEqual(list)) continue;
            if (HbaLockout.WhyNoMaps(list) is { } reason) return $"postgresql.{key}: {reason}; the configuration is left as it is";
        }
        return after.CopiesLogicalSlots && !before.Settings.CopiesLogicalSlots && dataNodes > 1
            && HbaLockout.WhyNoCopies(SettingsResolver.Resolve(inputs).In(isReplica: false), version) is { } uncopied
            ? $"{uncopied}; the configuration is left as it is"
            : null;
    }

    private static bool TurnsOffTls(DynamicConfiguration settings) =>
        SettingReader.Boolean(settings.Postgresql.Document.Find("parameters.ssl")) == false;
}
