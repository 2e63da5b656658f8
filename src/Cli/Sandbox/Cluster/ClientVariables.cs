namespace Patroni.Raft.Cli.Sandbox.Cluster;

/// <summary>The environment that connects clients to a sandbox.</summary>
internal static class ClientVariables
{
    /// <summary>libpq prefers these variables to the sandbox's, so they could send a test to another database.</summary>
    public static IReadOnlyList<string> Removed { get; } = ["PGHOSTADDR", "PGSERVICE", "PGREQUIRESSL", "PGCHANNELBINDING", "PGSSLNEGOTIATION"];

    public static OrderedDictionary<string, string> Of(SandboxCluster cluster, bool isSingleHost = false)
    {
        string Each(Func<SandboxNode, string> part) => string.Join(',', cluster.Nodes.Select(part));
        string hosts = string.Join(',', cluster.ClientPorts.Select(static port => $"127.0.0.1:{port}")), password = cluster.Password;
        OrderedDictionary<string, string> variables = new()
        {
            ["DATABASE_URL"] = $"postgresql://postgres:{password}@{hosts}/postgres?target_session_attrs=read-write&connect_timeout=2",
            ["PGHOST"] = Each(static _ => "127.0.0.1"),
            ["PGPORT"] = string.Join(',', cluster.ClientPorts),
            ["PGUSER"] = "postgres",
            ["PGPASSWORD"] = password,
            ["PGDATABASE"] = "postgres",
            ["PGTARGETSESSIONATTRS"] = "read-write",
            ["PGCONNECT_TIMEOUT"] = "2",
            ["PGSSLMODE"] = "disable",
            ["SANDBOX_PRIMARY_URL"] = $"postgresql://postgres:{password}@{cluster.PrimaryAddress}/postgres?sslmode=disable",
            ["SANDBOX_PRIMARY_HOST"] = $"{cluster.PrimaryAddress.Address}",
            ["SANDBOX_PRIMARY_PORT"] = $"{cluster.PrimaryAddress.Port}",
            ["SANDBOX_HOSTS"] = hosts,
            ["SANDBOX_API_URLS"] = Each(static node => node.ApiUrl),
            ["SANDBOX_API_USER"] = SandboxCluster.ApiUser,
            ["SANDBOX_API_PASSWORD"] = password,
            ["PATRONICTL_CONFIG_FILE"] = cluster.Plan.Directory.ClusterFile,
        };
        if (!isSingleHost) return variables;
        variables["DATABASE_URL"] = variables["SANDBOX_PRIMARY_URL"];
        variables["PGHOST"] = variables["SANDBOX_PRIMARY_HOST"];
        variables["PGPORT"] = variables["SANDBOX_PRIMARY_PORT"];
        return variables;
    }
}
