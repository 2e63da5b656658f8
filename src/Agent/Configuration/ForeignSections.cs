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
