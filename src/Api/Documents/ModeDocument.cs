using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Api.Json;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Api.Documents;

/// <summary>What operators ordered of a member: <c>maintenance</c> and <c>fence</c> below <c>raft</c>, where there is any.</summary>
internal static class ModeDocument
{
    public static ModeInfo? Build(ModeOrder? order) => order is null ? null : new(
        Since: PythonTime.IsoFormat(order.SinceUnixMs),
        Until: order.UntilUnixMs is { } until ? PythonTime.IsoFormat(until) : null,
        By: Omitted.IfEmpty(order.By),
        Reason: Omitted.IfEmpty(order.Reason));
}
