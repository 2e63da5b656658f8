using System.Text.RegularExpressions;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Operations;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Api.Documents;

/// <summary>
/// Events and operations for a client that may not write: without the requester, and with <see cref="SettingMask"/>.
/// The masks are applied when a record is read, so they also cover the records of earlier versions.
/// </summary>
internal static partial class PublicRecords
{
    public static EventRecord Of(EventRecord record) => WithMasks(record) with { By = null };

    public static Operation Of(Operation operation) => operation with
    {
        By = null,
        Parameters = operation.Kind == DemotionParameters.Kind
            ? SettingMask.OfJson(operation.Parameters, "standby_cluster")
            : operation.Parameters,
    };

    /// <summary>Keeps the requester.</summary>
    public static EventRecord WithMasks(EventRecord record) => record.Event is not ConfigChanged change ? record : record with
    {
        Event = change with
        {
            Json = SettingMask.OfJson(change.Json),
            Changes = change.Changes is { } lines ? [.. lines.Select(OfLine)] : null,
        },
    };

    /// <summary>The event stores a change as a line of text, in which a long value is cut and cannot be parsed.</summary>
    private static string OfLine(string line)
    {
        if (LineWithValues().Match(line) is not { Success: true } parts) return line;
        Group values = parts.Groups["values"];
        string masked = SettingJson.ParseObject($$"""{"values":[{{values.Value}}]}""", [])?["values"] is SettingList list
            ? string.Join(", ", list.Items.Select(value => SettingJson.Write(SettingMask.Of(parts.Groups["path"].Value, value))))
            : SettingMask.Text;
        return line[..values.Index] + masked;
    }

    [GeneratedRegex(@"^(?<path>.*?)( = |: (\d+ removed, )?added )(?<values>.*)\z", RegexOptions.Singleline)]
    private static partial Regex LineWithValues();
}
