namespace Patroni.Raft.StateMachine.Configuration;

/// <summary>
/// Gives a PostgreSQL parameter one key in a change of the configuration. PostgreSQL ignores the case of a name, but a
/// document does not. This runs before a change is proposed, so <c>Apply</c> reads every stored log as before.
/// </summary>
public static class ParameterSpelling
{
    private const string Postgresql = "postgresql";

    private static readonly StringComparer AnyCase = StringComparer.OrdinalIgnoreCase;

    private static readonly string[] Sections =
        ["parameters", "recovery_conf", .. PostgresqlSchema.Roles.Select(static role => $"parameters_{role}")];

    /// <summary>A patch that sets or removes a stored parameter, however the two spell its name.</summary>
    public static SettingMap InPatch(SettingMap patch, SettingMap stored) => Rewrite(patch, stored, static (written, held) =>
    {
        SettingEntry winner = written.Reverse().OrderBy(static entry => entry.Value is SettingNull).First();
        string key = KeyOf(winner, held);
        return
        [
            winner with { Key = key },
            .. held.Where(entry => entry.Key != key).Select(static entry => entry with { Value = new SettingNull() }),
        ];
    });

    /// <summary>A whole document in which a new or changed parameter replaces its other spellings.</summary>
    public static SettingMap InDocument(SettingMap document, SettingMap stored) => Rewrite(document, stored, static (written, held) =>
    {
        ILookup<string, string?> before = held.ToLookup(static entry => entry.Key, static entry => SettingReader.Text(entry.Value));
        SettingEntry[] changed =
            [.. written.Where(entry => entry.Value is not SettingNull && !before[entry.Key].Contains(SettingReader.Text(entry.Value)))];
        return changed is [.., var winner] ? [winner with { Key = KeyOf(winner, written) }] : written;
    });

    /// <summary>The schema checks the parameters that the agent controls only under their lower-case names.</summary>
    private static string KeyOf(SettingEntry entry, SettingEntry[] spellings) =>
        PostgresqlSchema.ControlledParameters.Select(static known => known.Key)
            .Concat(spellings.Select(static other => other.Key))
            .FirstOrDefault(key => AnyCase.Equals(key, entry.Key), entry.Key);

    /// <summary>Returns the same instance if no key changes.</summary>
    private static SettingMap Rewrite(
        SettingMap change, SettingMap stored, Func<SettingEntry[], SettingEntry[], SettingEntry[]> resolve)
    {
        foreach (string name in Sections)
        {
            SettingMap section = change.Section($"{Postgresql}.{name}");
            ILookup<string, SettingEntry> held =
                stored.Section($"{Postgresql}.{name}").Entries.ToLookup(static entry => entry.Key, AnyCase);
            SettingEntry[] resolved =
            [
                .. section.Entries.GroupBy(static entry => entry.Key, AnyCase)
                    .SelectMany(spellings => resolve([.. spellings], [.. held[spellings.Key]])),
            ];
            if (resolved.ToHashSet().SetEquals(section.Entries)) continue;
            change = change.With(Postgresql, change.Section(Postgresql).With(name, section with { Entries = [.. resolved] }));
        }
        return change;
    }
}
