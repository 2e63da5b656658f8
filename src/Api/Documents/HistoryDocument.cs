using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Api.Json;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Api.Documents;

/// <summary><c>GET /history</c>: timeline left, position, reason, time, new leader.</summary>
internal static class HistoryDocument
{
    public static IReadOnlyList<HistoryRow> Build(ClusterState state) =>
    [
        .. state.History.Select(static entry => new HistoryRow(entry.Timeline.Value, entry.SwitchLsn.Value, entry.Reason,
            entry.UnixMs == 0 ? null : PythonTime.IsoFormat(entry.UnixMs), entry.NewLeader.Value)),
    ];
}
