using Patroni.Raft.Api.Contracts;
using Patroni.Raft.StateMachine.Narrative;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Api.Ui;

/// <summary>The console's event list. It needs no credentials, so it leaves out the audit fields of each record.</summary>
internal static class EventList
{
    private const int Capacity = 100;

    /// <summary>The latest events as sentences, newest first.</summary>
    public static ConsoleEventsResponse Build(ClusterState state) => new(
        [.. state.Events.TakeLast(Capacity).Reverse()
            .Select(static record => new ConsoleEvent(record.Id, record.UnixMs, record.Rule, EventSentences.Of(record.Event)))],
        state.EventCount);
}
