using System.Text.Json;
using Patroni.Raft.StateMachine.Narrative;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Cli.Output;

/// <summary>An event as one line.</summary>
public static class EventLines
{
    /// <summary>Time, number, sentence and rule, and who asked for it.</summary>
    public static string Text(EventRecord record) =>
        $"{TimeText.UtcWithMilliseconds(record.UnixMs)} #{record.Id} {EventSentences.Of(record.Event).ReplaceLineEndings(" ")} "
            + $"[{record.Rule}]{(record.By is { } by ? $" requested by {by.Describe()}" : "")}";

    /// <summary>One JSON object, as <c>GET /events</c> has it.</summary>
    public static string Json(EventRecord record) => JsonSerializer.Serialize(record, StateJson.Told.EventRecord);
}
