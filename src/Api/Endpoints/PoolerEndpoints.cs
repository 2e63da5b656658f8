using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Patroni.Raft.Agent.Poolers;
using Patroni.Raft.Api.Http;
using Patroni.Raft.Api.Json;

namespace Patroni.Raft.Api.Endpoints;

/// <summary><c>GET /poolers</c> (ours): whether this node can log in to its poolers at this moment.</summary>
internal static class PoolerEndpoints
{
    public static void MapPoolers(this IEndpointRouteBuilder routes, ApiContext api) => routes.MapGet("/poolers", (RequestDelegate)(async context =>
    {
        PoolerCheck[] poolers = api.Node is IPoolerCheck node ? await node.CheckPoolersAsync(context.RequestAborted) : [];
        await Reply.Json(context, 200, PythonJsonWriter.ToBytes(poolers, Write));
    }));

    private static void Write(PythonJsonWriter writer, PoolerCheck[] poolers)
    {
        writer.BeginObject().Key("poolers").BeginArray();
        foreach (PoolerCheck pooler in poolers)
        {
            writer.BeginObject().Key("name").Text(pooler.Name).Key("state").Text(pooler.State.ToString().ToLowerInvariant());
            if (pooler.Reason.Length > 0) writer.Key("reason").Text(pooler.Reason);
            writer.EndObject();
        }
        writer.EndArray().EndObject();
    }
}
