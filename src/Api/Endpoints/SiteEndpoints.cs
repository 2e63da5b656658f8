using Microsoft.AspNetCore.Http;
using Patroni.Raft.Api.Documents;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.Api.Http;
using Patroni.Raft.Postgres.Provisioning;

namespace Patroni.Raft.Api.Endpoints;

/// <summary><c>GET /site</c> (ours): whom the cluster follows, how far this node has come, and what the other side answers at this moment.</summary>
internal static class SiteEndpoints
{
    public static async Task Get(HttpContext context, ApiContext api)
    {
        RemoteAnswer? remote = api.View.State.Settings.IsStandbyCluster
            ? await api.Node.AskRemoteAsync(context.RequestAborted)
            : null;
        await Reply.Json(context, SiteDocument.Build(api.View, remote));
    }
}
