using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Patroni.Raft.Api.Documents;
using Patroni.Raft.Api.Http;
using Patroni.Raft.Postgres.Provisioning;

namespace Patroni.Raft.Api.Endpoints;

/// <summary><c>GET /site</c> (ours): whom the cluster follows, how far this node has come, and what the other side answers at this moment.</summary>
internal static class SiteEndpoints
{
    public static void MapSite(this IEndpointRouteBuilder routes, ApiContext api) => routes.MapGet("/site", (RequestDelegate)(async context =>
    {
        RemoteAnswer? remote = api.View.State.Settings.IsStandbyCluster
            ? await api.Node.AskRemoteAsync(context.RequestAborted)
            : null;
        await Reply.Json(context, SiteDocument.Build(api.View, remote));
    }));
}
