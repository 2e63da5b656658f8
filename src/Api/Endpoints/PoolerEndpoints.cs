using Microsoft.AspNetCore.Http;
using Patroni.Raft.Agent.Poolers;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Api.Documents;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.Api.Http;

namespace Patroni.Raft.Api.Endpoints;

/// <summary><c>GET /poolers</c> (ours): whether this node can log in to its poolers at this moment.</summary>
internal static class PoolerEndpoints
{
    public static async Task Check(HttpContext context, ApiContext api)
    {
        PoolerCheck[] poolers = api.Node is IPoolerCheck node ? await node.CheckPoolersAsync(context.RequestAborted) : [];
        await Reply.Json(context, new PoolersResponse([.. poolers.Select(static pooler =>
            new PoolerInfo(pooler.Name, pooler.State.ToString().ToLowerInvariant(), Omitted.IfEmpty(pooler.Reason)))]));
    }
}
