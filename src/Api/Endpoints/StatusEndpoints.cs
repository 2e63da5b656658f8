using Microsoft.AspNetCore.Http;
using Patroni.Raft.Api.Documents;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.Api.Http;

namespace Patroni.Raft.Api.Endpoints;

/// <summary>Documents about the node and the cluster; all from the last snapshot.</summary>
internal static class StatusEndpoints
{
    public static Task Node(HttpContext context, ApiContext api) => Reply.Json(context, 200, api.View.Status);

    public static async Task Cluster(HttpContext context, ApiContext api)
    {
        StatusView view = await api.CurrentViewAsync(context.RequestAborted);
        bool isProven = view.State.Operation is not null && await api.Access.IsProvenAsync(context);
        await Reply.Json(context, 200, isProven ? ClusterDocument.ToBytes(ClusterDocument.Build(view.Snapshot, isProven)) : view.Cluster);
    }

    public static Task History(HttpContext context, ApiContext api) => Reply.Json(context, 200, api.View.History);

    public static async Task State(HttpContext context, ApiContext api)
    {
        StatusView view = await api.CurrentViewAsync(context.RequestAborted);
        await Reply.Json(context, StateDocument.Build(view.State, view.Snapshot.Site, await api.Access.IsProvenAsync(context)));
    }

    public static Task Metrics(HttpContext context, ApiContext api)
    {
        (byte[] ofSnapshot, byte[] timed) = api.Metrics();
        return Reply.Bytes(context, 200, MetricsDocument.ContentType, timed, ofSnapshot);
    }
}
