using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>Sections of Patroni that have no place here; each gets a sentence that says what to do instead.</summary>
internal static class ForeignSections
{
    public static SettingMap TakeOut(SettingMap document, ICollection<ConfigurationProblem> problems)
    {
        foreach (var entry in document.Entries)
        {
            var message = LocalConfigurationSchema.ForeignStores.Contains(entry.Key, StringComparer.Ordinal)
                ? "Patroni.Raft uses no external DCS: replace this section with 'raft' (self_addr, partner_addrs, data_dir, password)"
                : entry.Key == "citus" ? "Citus is not supported: remove this section" : null;
            if (message is not null)
            {
                problems.Add(new(entry.Key, message, ConfigurationProblemKind.NotAllowedHere, entry.KeyLine, entry.Value.Source));
                document = document.Without(entry.Key);
            }
        }

        return document;
    }
}

/// <summary>Words about settings that are accepted without effect.</summary>
internal static class LocalNotices
{
    public static void Add(SettingSchema schema, SettingMap document, ICollection<string> notices)
    {
        // The rules of the dynamic configuration speak of their part themselves.
        foreach (var notice in SettingNotices.WithoutEffect(schema, document)
            .Where(static notice => !notice.StartsWith("bootstrap.dcs.", StringComparison.Ordinal)))
        {
            notices.Add(notice);
        }

        foreach (var entry in document.Section("postgresql.parameters").Entries)
        {
            var name = entry.Key.ToLowerInvariant();
            if (PostgresqlSchema.AgentParameters.Contains(name))
            {
                notices.Add($"postgresql.parameters.{entry.Key} is set by the agent; the local value is ignored");
            }
            else if (PostgresqlSchema.IsKeptWal(name))
            {
                notices.Add($"postgresql.parameters.{entry.Key} applies to this node only while the dynamic configuration sets neither wal_keep_size nor wal_keep_segments");
            }
            else if (PostgresqlSchema.ControlledParameters.Any(p => p.Key == name))
            {
                notices.Add($"postgresql.parameters.{entry.Key} must be equal on all nodes: set it in the dynamic configuration; the local value is ignored");
            }
        }

        foreach (var notice in PostgresqlSchema.RoleNotices(document.Section("postgresql"))
            .Concat(PostgresqlSchema.RecoveryNotices(document.Section("postgresql"))))
        {
            notices.Add(notice);
        }

        if (document.Find("postgresql.use_slots") is not null)
        {
            notices.Add("postgresql.use_slots must be equal on all nodes: set it in the dynamic configuration; the local value is ignored");
        }
    }
}
