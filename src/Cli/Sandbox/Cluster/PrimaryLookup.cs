using System.Text.Json.Nodes;

namespace Patroni.Raft.Cli.Sandbox.Cluster;

/// <summary>Chooses the node for a new connection to the primary port, by the health check of a load balancer.</summary>
internal static class PrimaryLookup
{
    /// <summary>How long a hung node can delay a connection after another node has passed the check.</summary>
    private static readonly TimeSpan Grace = TimeSpan.FromMilliseconds(100);

    /// <summary>PostgreSQL's port on the primary, or null.</summary>
    public static async Task<int?> FindPortAsync(IEnumerable<SandboxNode> nodes)
    {
        Task<Primary?>[] checks = [.. nodes.Select(CheckAsync)];
        await foreach (Task<Primary?> check in Task.WhenEach(checks))
        {
            if (await check is not null) break;
        }
        // After a fast failover, the isolated former primary can still pass its check.
        await Task.WhenAny(Task.WhenAll(checks), Task.Delay(Grace));
        Primary?[] answers = await Task.WhenAll(checks.Where(static check => check.IsCompleted));
        return answers.OfType<Primary>().MaxBy(static primary => primary.Timeline)?.Port;
    }

    private static async Task<Primary?> CheckAsync(SandboxNode node) => await node.GetAsync("/primary") is { } body
        ? new(node.PostgresPort, (int?)JsonNode.Parse(body)?["timeline"] ?? 0) : null;

    private sealed record Primary(int Port, int Timeline);
}
