using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Patroni.Raft.Api.Documents;
using Patroni.Raft.Api.Http;

namespace Patroni.Raft.Api.Endpoints;

/// <summary><c>GET /explain?limit=N</c> (ours): who leads or why nobody does, who could take over, and the newest N changes of leadership.</summary>
internal static class ExplainEndpoints
{
    public static void MapExplain(this IEndpointRouteBuilder routes, ApiContext api)
    {
        var document = new ExplainDocument(api);
        routes.MapGet("/explain", (RequestDelegate)(context => EventsEndpoints.TryRead(context.Request, "limit", 1, out long limit)
            ? Reply.Json(context, document.Build(limit))
            : Reply.Text(context, 400, "limit must be a whole number from 0.")));
    }
}
