using Microsoft.AspNetCore.Http;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.Api.Http;

namespace Patroni.Raft.Api.Endpoints;

/// <summary><c>GET /explain?limit=N</c> (ours): who leads or why nobody does, who could take over, and the newest N changes of leadership.</summary>
internal static class ExplainEndpoints
{
    public static async Task Get(HttpContext context, ApiContext api)
    {
        if (!EventsEndpoints.TryRead(context.Request, "limit", 1, out long limit))
        {
            await Reply.Text(context, 400, "limit must be a whole number from 0.");
            return;
        }
        bool withRequests = limit > 0 && await api.Access.IsProvenAsync(context);
        await Reply.Json(context, api.Explanation.Build(api.View, api.Trend, api.Options.Clock.GetUtcNow(), limit, withRequests));
    }
}
