using System.Text.Json.Nodes;
using Npgsql;
using Patroni.Raft.IntegrationTests.Backups;
using Patroni.Raft.IntegrationTests.Setup;

namespace Patroni.Raft.IntegrationTests.Drifts;

/// <summary>Three nodes from <c>init --production</c> and <c>join</c>, with a proxy, backups, a tablespace and an extension.</summary>
internal sealed class DriftCluster(SetupCluster setup) : IDisposable
{
    /// <summary>The critical codes that tell the operator why applications cannot log in.</summary>
    private static readonly string[] Outages = ["path.none", "postgres.logins-fail", "primary.no-connections", "primary.stalled"];

    private readonly ProxyMachine proxy = new(setup);
    private string unpooled = "";

    public DriftHost[] Hosts { get; } = [.. Enumerable.Range(1, 3).Select(number => new DriftHost(setup.Root, setup[$"n{number}"]))];

    /// <summary>The last answer to <c>GET /cluster</c>.</summary>
    public JsonNode? Seen { get; private set; }

    /// <summary>The connection string that <c>dsn --pooled</c> advertises to applications, with their credentials.</summary>
    public string Application { get; private set; } = "";

    public async Task StartAsync()
    {
        DriftHost first = Hosts[0];
        await first.SetUpAsync("init main --production");
        await Wait.UntilAsync("the first primary", async () => (await first.Node.GetAsync("/primary")).Status == 200);
        await first.UntilAsync("cli list");
        await first.RunAsync("prepare_database");
        foreach (DriftHost host in Hosts.Skip(1))
        {
            await host.SetUpAsync($"join {await setup.TokenAsync(first.Node)}");
            await Wait.UntilAsync($"{host.Name} to stream", host.Node.StreamsAsync);
        }
        await setup.SetUpAsync(first.Node, "--repo", $"{setup.Root}/repository", "--force");
        await proxy.SetUpAsync([await setup.TokenAsync(first.Node), .. proxy.Options]);
        (Application, unpooled) = (await AdvertisedAsync("--pooled"), await AdvertisedAsync());

        // An address is monitored only after it has worked. No application has used PgBouncer yet, so this session is the agents'.
        await first.UntilAsync("""[ $(sql "SELECT count(*) FROM pg_stat_activity WHERE usename ~ '^patroni_raft_proxy_' AND state = 'idle'") != 0 ]""");
    }

    /// <summary>Whether an application can log in at both advertised addresses. Only the second needs a new backend.</summary>
    public async Task<bool> ApplicationLogsInAsync()
    {
        try
        {
            foreach (string address in new[] { unpooled, Application })
            {
                await using var connection = new NpgsqlConnection(address);
                await connection.OpenAsync();
                await using var query = new NpgsqlCommand("SELECT pg_is_in_recovery()", connection);
                if (await query.ExecuteScalarAsync() is not false) return false;
            }
            return true;
        }
        catch (NpgsqlException)
        {
            return false;
        }
    }

    /// <summary>Whether the cluster shows a critical condition that says that applications cannot log in.</summary>
    public async Task<bool> ReportsOutageAsync()
    {
        await ReportsAsync();
        return Conditions().Any(static one => (string?)one["status"] == "problem" && Outages.Contains((string?)one["code"]));
    }

    /// <summary>The problems and the checks without a result, as "MEMBER CODE: MESSAGE". An address has the member "cluster".</summary>
    public async Task<string[]> ReportsAsync()
    {
        Seen = await Wait.ForAsync("the members", async () => (await Hosts[0].Node.GetAsync("/cluster")).Json is { } json
            && json["members"] is JsonArray ? json : null);
        return
        [
            .. MemberReports.In(Seen),
            .. Conditions().Select(static one => $"cluster {one["code"]}: {one["message"]}")
                .Where(static line => line.StartsWith("cluster path.", StringComparison.Ordinal)),
        ];
    }

    /// <summary>Waits until both standbys are in the quorum, and returns the primary.</summary>
    public Task<DriftHost> WholeAsync(bool isGreen) => Wait.ForAsync(isGreen ? "a whole cluster without problems" : "a whole cluster", async () =>
    {
        if (await ReportsAsync() is [_, ..] && isGreen) return null;
        ILookup<string, string> names = Seen!["members"]!.AsArray()
            .ToLookup(static member => $"{member!["role"]} {member["state"]}", static member => $"{member!["name"]}");
        if (names["quorum_standby streaming"].Count() != 2 || names["leader running"].FirstOrDefault() is not { } leader) return null;
        foreach (DriftHost host in Hosts)
            if ((await host.Node.GetAsync(host.Name == leader ? "/primary" : "/replica")).Status != 200) return null;
        return Hosts.Single(host => host.Name == leader);
    });

    public void Dispose()
    {
        proxy.Dispose();
        Array.ForEach(Hosts, static host => host.Dispose());
    }

    private IEnumerable<JsonNode> Conditions() => (Seen!["raft"]?["conditions"]?.AsArray() ?? []).OfType<JsonNode>();

    private async Task<string> AdvertisedAsync(params string[] options) =>
        (await setup.MustAsync(["dsn", "--driver", "npgsql", .. options, "-c", Hosts[0].Node.File])).Output.Trim()
        + $";Root Certificate={setup.Root}/ca.crt;Database=app;Username=app;Password=app;Pooling=false;GSS Encryption Mode=Disable";
}
