using Microsoft.AspNetCore.Http;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.Api.Http;
using Patroni.Raft.Api.Operations;

namespace Patroni.Raft.Api.Endpoints;

/// <summary><c>GET /unlogged-tables</c>: the tables that a change of the primary would empty.</summary>
internal static class UnloggedTableEndpoints
{
    public static async Task List(HttpContext context, ApiContext api)
    {
        if (await UnloggedCheck.ReadAsync(api, context.RequestAborted) is { } found) await Reply.Json(context, found);
        else await Reply.Text(context, 503, "This node has no data directory that it can read. Ask the leader.");
    }
}
