using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster.Harness;

/// <summary>A PostgreSQL that people made and started, and its way into a cluster.</summary>
internal static class PostgresByHand
{
    /// <summary>Makes a data directory and starts PostgreSQL in it, as a person would.</summary>
    public static async Task RunAsync(TestCluster cluster, TestNode node)
    {
        Directory.CreateDirectory(node.Directory);
        await ToolAsync(cluster, "initdb", "-D", node.DataDirectory, "-U", "postgres", "-A", "trust", "-k", "-N", "--locale=C", "-E", "UTF8");
        await File.AppendAllTextAsync(Path.Combine(node.DataDirectory, "postgresql.conf"),
            $"port = {node.PostgresPort}\nlisten_addresses = '127.0.0.1'\nunix_socket_directories = '{cluster.Root}'\nshared_buffers = "
                + $"'16MB'\nmax_connections = 50\ncluster_name = 'sales'\n");
        await ToolAsync(cluster, "pg_ctl", "-D", node.DataDirectory, "-l", Path.Combine(node.Directory, "by-hand.log"), "-w", "start");
        await node.SqlAsync($"CREATE ROLE {TestCluster.ReplicationUser} LOGIN REPLICATION PASSWORD 'replicator-of-test'");
    }

    /// <summary>The configuration that the product writes for a running PostgreSQL.</summary>
    public static async Task<string> GenerateAsync(TestCluster cluster, TestNode node)
    {
        string file = Path.Combine(cluster.Root, "generated.yml");
        Printed written = await Product.RunAsync(cluster.Root,
            ["--generate-config", file, "--dsn", $"host=127.0.0.1 port={node.PostgresPort} user=postgres password={TestCluster.SuperuserPassword}"]);
        Assert.True(written.ExitCode == 0, written.Error);
        return file;
    }

    /// <summary>The generated file serves every node; what differs, and what a human has to write, is said beside it.</summary>
    public static void Start(TestCluster cluster, TestNode node, string file, params string[] more)
    {
        string[] set =
        [
            $"name={node.Name}", $"restapi.listen=127.0.0.1:{node.ApiPort}", $"restapi.connect_address=127.0.0.1:{node.ApiPort}",
            $"raft.self_addr={node.RaftAddress}", $"raft.data_dir={node.RaftDirectory}",
            $"raft.partner_addrs=[{string.Join(',', cluster.Nodes.Where(other => other != node).Select(other => other.RaftAddress))}]",
            $"postgresql.listen=127.0.0.1:{node.PostgresPort}", $"postgresql.connect_address=127.0.0.1:{node.PostgresPort}",
            $"postgresql.data_dir={node.DataDirectory}",
            $"postgresql.pgpass={Path.Combine(node.Directory, "pgpass")}", "postgresql.authentication.replication.password=replicator-of-test", .. more,
        ];
        node.Start(file, [.. set.SelectMany(value => new[] { "--set", value })]);
    }

    /// <summary>Runs a program of PostgreSQL to its end.</summary>
    public static async Task ToolAsync(TestCluster cluster, string program, params string[] arguments)
    {
        // Its output goes to a file: the postmaster inherits it, and would keep a pipe open.
        Printed result = await Product.RunProgramAsync(cluster.Root, "/bin/sh",
            Shell.Logged(Path.Combine(cluster.Root, "tools.log"), [Path.Combine(cluster.PostgresBinaries, program), .. arguments]));
        Assert.True(result.ExitCode == 0, await File.ReadAllTextAsync(Path.Combine(cluster.Root, "tools.log")));
    }
}
