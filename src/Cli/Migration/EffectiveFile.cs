using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Migration;

/// <summary>
/// Rewrites a Patroni file as the agent understands it. The agent behaves the same, and <c>doctor</c> finds no ignored
/// setting, which only an edit on every node could remove. Pure.
/// </summary>
internal static class EffectiveFile
{
    /// <param name="written">The settings of the file.</param>
    /// <param name="read">The result of loading that file, which is valid.</param>
    public static SettingMap Of(SettingMap written, ConfigurationResult read)
    {
        HashSet<string> mistakes =
        [
            .. from warning in read.Warnings
               where warning.Kind == ConfigurationProblemKind.Ignored && !warning.Path.StartsWith("bootstrap.dcs.", StringComparison.Ordinal)
               select warning.Path,
        ];
        return (SettingMap)WithEffect(Corrected(written, read.Configuration!.Document, "", mistakes), static whole => (SettingMap)whole)!;
    }

    /// <summary>Replaces each mistake with the value that the agent uses for it, if there is any.</summary>
    private static SettingMap Corrected(SettingMap written, SettingMap used, string prefix, HashSet<string> mistakes)
    {
        foreach (string key in written.Entries.Concat(used.Entries).Select(static entry => entry.Key).Distinct())
        {
            // A repeated key already has its last value.
            if (mistakes.Contains(prefix + key) && (written[key]?.Replaces is null || used[key] is null))
                written = used[key] is { } value ? written.With(key, value) : written.Without(key);
            else if (written[key] is SettingMap below)
                written = written.With(key, Corrected(below, used[key] as SettingMap ?? SettingMap.Empty, $"{prefix}{key}.", mistakes));
        }
        return written;
    }

    /// <summary>The part of a value that has an effect, or null. Each setting is judged in a file of its own.</summary>
    /// <param name="value">The value.</param>
    /// <param name="alone">Builds a file that has only the given value, in this value's place.</param>
    private static SettingValue? WithEffect(SettingValue value, Func<SettingValue, SettingMap> alone)
    {
        bool HasNotice(SettingValue part) => LocalNotices.Of(LocalConfigurationSchema.Root, alone(part)).Any();
        if (!HasNotice(value)) return value;
        switch (value)
        {
            case SettingScalar scalar:
                // The notices about a password concern its spelling, and a quoted password has none.
                SettingScalar quoted = new(scalar.Text, SettingScalarKind.Text);
                return HasNotice(quoted) ? null : quoted;
            case SettingList list when !HasNotice(new SettingList([])):
                return list.Items.RemoveAll(item => HasNotice(new SettingList([item]))) is [_, ..] items ? new SettingList(items) : null;
            case SettingMap map when !HasNotice(SettingMap.Empty):
                foreach (SettingEntry entry in map.Entries)
                {
                    SettingValue? kept = WithEffect(entry.Value, part => alone(SettingMap.Empty.With(entry.Key, part)));
                    map = kept is null ? map.Without(entry.Key) : map.With(entry.Key, kept);
                }
                return map.Entries.IsEmpty ? null : map;
            default:
                return null;
        }
    }
}
