using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Patroni.Raft.Api.Documents;
using Patroni.Raft.Api.Http;

namespace Patroni.Raft.Api.Endpoints;

/// <summary>Documents about the node and the cluster; all from the last snapshot.</summary>
internal static class StatusEndpoints
{
    public static void MapStatus(this IEndpointRouteBuilder routes, ApiContext api) =>
        routes.MapGet("/patroni", (RequestDelegate)(context => Reply.Json(context, 200, api.View.Status)));

    public static void MapCluster(this IEndpointRouteBuilder routes, ApiContext api)
    {
        routes.MapGet("/cluster", (RequestDelegate)(context => Reply.Json(context, 200, api.View.Cluster)));
        routes.MapGet("/history", (RequestDelegate)(context => Reply.Json(context, 200, api.View.History)));
    }

    public static void MapState(this IEndpointRouteBuilder routes, ApiContext api) =>
        routes.MapGet("/state", (RequestDelegate)(context =>
        {
            StatusView view = api.View;
            return Reply.Json(context, StateDocument.Build(view.State, view.Snapshot.Site));
        }));

    public static void MapMetrics(this IEndpointRouteBuilder routes, ApiContext api) =>
        routes.MapGet("/metrics", (RequestDelegate)(context =>
        {
            (byte[] ofSnapshot, byte[] timed) = api.Metrics();
            return Reply.Bytes(context, 200, MetricsDocument.ContentType, timed, ofSnapshot);
        }));
}
