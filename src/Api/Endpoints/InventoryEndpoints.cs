using Microsoft.AspNetCore.Http;
using Patroni.Raft.Agent.Setup;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.Api.Http;
using Patroni.Raft.Postgres.Inventory;

namespace Patroni.Raft.Api.Endpoints;

/// <summary><c>GET /raft/inventory</c>: the settings that <c>join</c> and <c>doctor</c> compare between members.</summary>
internal static class InventoryEndpoints
{
    public static async Task Get(HttpContext context, ApiContext api)
    {
        if (api.Node is not ILocalNode { Postgres: { } settings })
        {
            await Reply.Text(context, 503, "This node has no PostgreSQL.");
            return;
        }
        // Replication keeps the catalogs equal, so the databases are not read.
        (InstanceInventory? inventory, string? problem) = await InventoryReader.ReadAsync(settings, TimeSpan.Zero, context.RequestAborted);
        if (inventory is null) await Reply.Text(context, 503, $"The settings were not checked: {problem}");
        else await Reply.Json(context, MemberInventory.Of(inventory, settings));
    }
}
