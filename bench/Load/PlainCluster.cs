using System.Globalization;

namespace Patroni.Raft.Bench.Load;

/// <summary>
/// PostgreSQL without a manager, as the floor of each outage. The benchmark performs the steps itself, and needs no time
/// to detect a failure, to elect a primary or to prevent a split brain.
/// </summary>
internal sealed class PlainCluster(Workplace workplace, ClusterPlan plan) : ManagedCluster(workplace, "prbn", plan)
{
    protected override IEnumerable<string> AgentCommand(NodeAddress node) =>
    [
        Tool("postgres"), "-D", node.DataDirectory, "-p", Port(node), "-k", node.Directory, "-c", $"cluster_name={node.Name}",
    ];

    public async Task BootstrapAsync()
    {
        var primary = Nodes[0];
        await Shell.MustAsync(Tool("initdb"), "-D", primary.DataDirectory, "-U", "postgres", "-A", "trust", "-k", "-E", "UTF8", "--locale=C");
        var settings = Settings.Common(primary, Plan, Workplace.PostgresBin);
        Plan.Adjust?.Invoke(primary, settings);
        await File.AppendAllLinesAsync(Path.Combine(primary.DataDirectory, "postgresql.conf"),
            settings["bootstrap"]!["dcs"]!["postgresql"]!["parameters"]!.AsObject().Concat(settings["postgresql"]!["parameters"]!.AsObject())
                .Select(static parameter => $"{parameter.Key} = '{parameter.Value}'")
                // In place of replication slots.
                .Append("wal_keep_size = '1GB'"));
        StartAgent(primary);
        await Wait.UntilAsync("the primary to start", async () => await Sql.ErrorOfAsync(primary.SqlAsync("SELECT 1")) is null);
        foreach (var node in Nodes.Skip(1))
        {
            await Shell.MustAsync(Tool("pg_basebackup"), "-D", node.DataDirectory, "-d", Conninfo(primary), "-c", "fast");
            StartStandby(node, primary);
        }
    }

    /// <summary>Stops the primary cleanly, and promotes the candidate.</summary>
    public async Task SwitchAsync(NodeAddress primary, NodeAddress candidate)
    {
        await using var session = await candidate.OpenAsync();
        await primary.SqlAsync("CHECKPOINT");
        await StopAgentAsync(primary, ProcessControl.SigInt);
        await session.SqlAsync("SELECT pg_promote(false)");
    }

    /// <summary>Makes all other nodes follow the new primary. The former primary is stopped.</summary>
    public async Task RejoinAsync(NodeAddress former, NodeAddress primary)
    {
        foreach (var node in Nodes.Where(node => node != former && node != primary)) await SetAsync(node, "primary_conninfo", Conninfo(primary));
        StartStandby(former, primary);
    }

    private void StartStandby(NodeAddress node, NodeAddress primary)
    {
        File.WriteAllText(Path.Combine(node.DataDirectory, "postgresql.auto.conf"), $"primary_conninfo = '{Conninfo(primary)}'\n");
        File.WriteAllText(Path.Combine(node.DataDirectory, "standby.signal"), "");
        StartAgent(node);
    }

    private static async Task SetAsync(NodeAddress node, string name, string value)
    {
        await using var session = await node.OpenAsync();
        await session.SqlAsync($"ALTER SYSTEM SET {name} = '{value}'");
        await session.SqlAsync("SELECT pg_reload_conf()");
    }

    private string Tool(string name) => Path.Combine(Workplace.PostgresBin, name);

    private static string Port(NodeAddress node) => node.PostgresPort.ToString(CultureInfo.InvariantCulture);

    /// <summary>For libpq.</summary>
    public static string Conninfo(NodeAddress node) => $"host={node.Host} port={Port(node)} user=postgres dbname=postgres";
}
