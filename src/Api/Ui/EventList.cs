using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Api.Documents;
using Patroni.Raft.StateMachine.Narrative;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Api.Ui;

/// <summary>The console's event list, without the audit fields of each record.</summary>
internal static class EventList
{
    private const int Capacity = 100;

    /// <summary>The latest events as sentences, newest first.</summary>
    public static ConsoleEventsResponse Build(ClusterState state, bool isProven = false) => new(
        [.. state.Events.TakeLast(Capacity).Reverse().Select(record => isProven ? record : PublicRecords.Of(record))
            .Select(static record => new ConsoleEvent(record.Id, record.UnixMs, record.Rule, EventSentences.Of(record.Event)))],
        state.EventCount);
}
