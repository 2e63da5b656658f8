namespace Patroni.Raft.Cli.Sandbox.Cluster;

/// <summary>Chooses the node for a new connection to the primary port, by the health check of a load balancer.</summary>
internal static class PrimaryLookup
{
    /// <summary>PostgreSQL's port on the primary, or null.</summary>
    public static async Task<int?> FindPortAsync(IEnumerable<SandboxNode> nodes)
    {
        await foreach (Task<int?> check in Task.WhenEach(nodes.Select(CheckAsync)))
        {
            if (await check is { } port) return port;
        }
        return null;
    }

    private static async Task<int?> CheckAsync(SandboxNode node) =>
        await node.GetAsync("/primary") is null ? null : node.PostgresPort;
}
