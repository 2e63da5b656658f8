using Patroni.Raft.Api.Json;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Api.Documents;

/// <summary>What operators ordered of a member: <c>maintenance</c> and <c>fence</c> below <c>raft</c>, where there is any.</summary>
internal static class ModeDocument
{
    public static void Write(PythonJsonWriter writer, Member member)
    {
        foreach ((NodeMode mode, ModeOrder order) in member.Orders)
        {
            writer.Key(mode == NodeMode.Fence ? "fence" : "maintenance").BeginObject();
            writer.Key("since").Text(PythonTime.IsoFormat(order.SinceUnixMs));
            if (order.UntilUnixMs is { } until) writer.Key("until").Text(PythonTime.IsoFormat(until));
            if (order.By.Length > 0) writer.Key("by").Text(order.By);
            if (order.Reason.Length > 0) writer.Key("reason").Text(order.Reason);
            writer.EndObject();
        }
    }
}
