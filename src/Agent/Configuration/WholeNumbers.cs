using System.Globalization;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>
/// Rewrites a whole number with a decimal point, such as the 120.0 that a template computes, where a setting takes an integer.
/// This happens when a file is read, so the Raft log gets a value that agents of every version accept.
/// </summary>
internal static class WholeNumbers
{
    /// <summary>The document with such values rewritten. The same instance if there are none.</summary>
    public static SettingMap In(SettingSchema schema, SettingMap document)
    {
        SettingEntry[] entries = [.. document.Entries.Select(entry => entry with { Value = Of(schema.Known(entry.Key), entry.Value) })];
        return entries.Zip(document.Entries).All(static pair => ReferenceEquals(pair.First.Value, pair.Second.Value))
            ? document
            : document with { Entries = [.. entries] };
    }

    private static SettingValue Of(SettingSchema? schema, SettingValue value) => (schema, value) switch
    {
        (not null, SettingMap map) => In(schema, map),
        ({ Type: SettingType.Integer }, SettingScalar scalar)
            when SettingReader.Integer(scalar) is null && SettingReader.Number(scalar) is { } number && decimal.IsInteger(number) =>
            scalar with { Text = number.ToString("0", CultureInfo.InvariantCulture) },
        _ => value,
    };
}
