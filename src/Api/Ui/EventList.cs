using Patroni.Raft.Api.Json;
using Patroni.Raft.StateMachine.Events;
using Patroni.Raft.StateMachine.Narrative;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Api.Ui;

/// <summary>The console's event list. It needs no credentials, so it leaves out the audit fields of each record.</summary>
internal static class EventList
{
    private const int Capacity = 100;

    /// <summary>Writes the latest events as sentences, newest first.</summary>
    public static void Write(PythonJsonWriter writer, ClusterState state)
    {
        writer.BeginObject().Key("events").BeginArray();
        foreach (EventRecord record in state.Events.TakeLast(Capacity).Reverse())
        {
            writer.BeginObject();
            writer.Key("id").Number(record.Id);
            writer.Key("unix_ms").Number(record.UnixMs);
            writer.Key("rule").Text(record.Rule);
            writer.Key("sentence").Text(EventSentences.Of(record.Event));
            writer.EndObject();
        }
        writer.EndArray();
        writer.Key("last_id").Number(state.EventCount);
        writer.EndObject();
    }
}
