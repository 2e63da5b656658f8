using Microsoft.AspNetCore.Http;
using Patroni.Raft.Agent;
using Patroni.Raft.Agent.Node;
using Patroni.Raft.Api.Documents;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.Api.Http;

namespace Patroni.Raft.Api.Endpoints;

/// <summary><c>GET /slots</c> and <c>DELETE /slots/NAME</c> (ours): the replication slots of this node.</summary>
internal static class SlotEndpoints
{
    public static Task List(HttpContext context, ApiContext api) => Reply.Json(context, SlotsDocument.Build(api.View.Snapshot));

    public static async Task Drop(HttpContext context, ApiContext api)
    {
        string name = (string)context.Request.RouteValues["slot"]!;
        NodeSnapshot snapshot = api.View.Snapshot;
        if (snapshot.Slots.FirstOrDefault(duty => duty.Name == name && duty.Present is not null) is not { } duty)
        {
            await Reply.Text(context, 404, $"{snapshot.Self} has no replication slot '{name}'.");
            return;
        }
        if (duty.WhyNotDropped is { } reason)
        {
            await Reply.Text(context, 409, $"The replication slot {name} of {snapshot.Self} {reason}");
            return;
        }
        OperationResult result = await api.Node.DropSlotAsync(name, context.RequestAborted);
        await Reply.Text(context, result.Succeeded ? 200 : 503, result.Message);
    }
}
