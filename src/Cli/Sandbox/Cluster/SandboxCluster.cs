using System.Net;
using System.Net.Http.Headers;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using Patroni.Raft.Cli.Sandbox.Clients;
using Patroni.Raft.Cli.Sandbox.Relay;
using Patroni.Raft.Postgres.Queries;
using Patroni.Raft.Raft;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Cli.Sandbox.Cluster;

/// <summary>What all clusters of one sandbox have in common.</summary>
internal sealed record ClusterPlan(SandboxDirectory Directory, SandboxSettings Settings, string BinDirectory, string Transport)
{
    public required ClientAccess Access { get; init; }

    public Action<string>? Warn { get; init; }
}

/// <summary>A three-node cluster on loopback ports. Disposing the cluster kills its processes and deletes its files.</summary>
internal sealed class SandboxCluster : IDisposable
{
    public const string ApiUser = "admin";

    private readonly HttpClient http = new(new SocketsHttpHandler { UseProxy = false });

    /// <param name="plan">The settings.</param>
    /// <param name="relaysAllClients">Whether multi-host clients also connect through <see cref="Clients"/>.</param>
    /// <exception cref="IOException">The primary port is not available.</exception>
    public SandboxCluster(ClusterPlan plan, bool relaysAllClients = false)
    {
        Plan = plan;
        Password = plan.Access.Password ?? RandomNumberGenerator.GetHexString(24, lowercase: true);
        // First, so that no node reserves a fixed port.
        PrimaryAddress = Clients.Add(plan.Access.Address, "a primary", () => PrimaryLookup.FindPortAsync(Nodes!));
        Network = new(plan.Directory);
        Nodes = [.. SandboxDirectory.NodeNames.Select((name, i) =>
            new SandboxNode(name, plan.Directory, Network, http, Password) { Site = plan.Settings.Sites?[i] })];
        ClientPorts = [.. Nodes.Select(node => relaysAllClients
            ? Clients.Add(new(IPAddress.Loopback, 0), node.Name, () => Task.FromResult<int?>(node.PostgresPort)).Port
            : node.PostgresPort)];
    }

    public ClusterPlan Plan { get; }

    public RelayNetwork Network { get; }

    public ClientRelay Clients { get; } = new();

    /// <summary>The port that follows the primary.</summary>
    public IPEndPoint PrimaryAddress { get; }

    /// <summary>The loopback port of each node for multi-host clients.</summary>
    public IReadOnlyList<int> ClientPorts { get; }

    public IReadOnlyList<SandboxNode> Nodes { get; }

    /// <summary>For PostgreSQL and the REST API.</summary>
    public string Password { get; }

    /// <summary>How long a bootstrap, a failover or a recovery may take on a slow machine.</summary>
    public TimeSpan Patience => TimeSpan.FromSeconds(120) + 3 * Plan.Settings.Ttl;

    /// <summary>Bootstraps the cluster, and returns the primary once the cluster is healthy.</summary>
    /// <param name="isRelayed">Whether the nodes communicate through <see cref="Network"/>.</param>
    /// <param name="cancellation">Ends the wait.</param>
    /// <exception cref="IOException">The cluster did not start.</exception>
    public async Task<SandboxNode> StartAsync(bool isRelayed, CancellationToken cancellation)
    {
        Plan.Directory.CreateCluster();
        string document = Document(isRelayed).ToJsonString(new() { WriteIndented = true });
        Plan.Directory.Account.Act(() => File.WriteAllText(Plan.Directory.ClusterFile, document));
        foreach (SandboxNode node in Nodes) node.StartAgent();
        try
        {
            SandboxNode primary = await Poll.ForAsync("a primary with two streaming standbys", Patience, () => Nodes.FirstOrDefault(static node => !node.HasAgent) is { } dead
                ? throw new IOException($"The agent of {dead.Name} exited during the bootstrap. Its log ends with:\n{dead.LogTail()}")
                : HealthyPrimaryAsync(), cancellation);
            await ReportIgnoredParametersAsync(primary, cancellation);
            Clients.Open();
            return primary;
        }
        catch (TimeoutException e)
        {
            throw new IOException($"{e.Message} {LogTails()}", e);
        }
    }

    /// <summary>Waits for a healthy cluster, and restarts exited agents as a service manager would.</summary>
    /// <exception cref="TimeoutException">The cluster did not recover.</exception>
    public Task<SandboxNode> RecoverAsync(CancellationToken cancellation) => Poll.ForAsync("a primary with two streaming standbys", Patience, () =>
    {
        foreach (SandboxNode node in Nodes.Where(static node => !node.HasAgent)) node.StartAgent();
        return HealthyPrimaryAsync();
    }, cancellation);

    /// <summary>The only node that reports itself as primary, or null.</summary>
    public async Task<SandboxNode?> PrimaryAsync(SandboxNode? except = null)
    {
        SandboxNode[] asked = [.. Nodes.Where(node => node != except)];
        bool[] passes = await Task.WhenAll(asked.Select(static node => node.IsPrimaryAsync()));
        return asked.Where((_, i) => passes[i]).ToList() is [var only] ? only : null;
    }

    /// <summary>Requests a switchover to any standby. Returns the reason for a refusal, or null.</summary>
    public async Task<string?> SwitchOverAsync(SandboxNode primary, CancellationToken cancellation)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, primary.ApiUrl + "/switchover");
        request.Content = new StringContent($$"""{"leader": "{{primary.Name}}"}""", Encoding.UTF8, "application/json");
        request.Headers.Authorization =
            new AuthenticationHeaderValue("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes($"{ApiUser}:{Password}")));
        try
        {
            using HttpResponseMessage response = await http.SendAsync(request, cancellation);
            return response.IsSuccessStatusCode ? null : (await response.Content.ReadAsStringAsync(cancellation)).Trim();
        }
        catch (Exception e) when (e is HttpRequestException or OperationCanceledException && !cancellation.IsCancellationRequested)
        {
            return ErrorText.Of(e);
        }
    }

    /// <summary>The nodes in the same site. Without <c>--sites</c>, each node is a site of its own.</summary>
    public SandboxNode[] SiteOf(SandboxNode node) => [.. Nodes.Where(other => other == node || (node.Site is not null && other.Site == node.Site))];

    public string LogTails() => $"The agents' logs end with:\n{string.Join('\n', Nodes.Select(static node => node.LogTail()))}";

    /// <summary>Copies the logs of the agents and of PostgreSQL.</summary>
    public void SaveLogs(string target)
    {
        Directory.CreateDirectory(target);
        foreach (SandboxNode node in Nodes)
        {
            foreach ((string log, string name) in new[] { (node.AgentLog, $"{node.Name}.log"), (node.PostgresLog, $"{node.Name}-postgresql.log") })
            {
                using FileStream? source = Plan.Directory.Account.Act(() => File.Exists(log) ? File.OpenRead(log) : null);
                using FileStream copy = File.Create(Path.Combine(target, name));
                source?.CopyTo(copy);
            }
        }
    }

    public void Dispose()
    {
        Plan.Directory.RemoveCluster();
        Clients.Dispose();
        Network.Dispose();
        http.Dispose();
        foreach (SandboxNode node in Nodes) node.Dispose();
    }

    /// <summary>Only the installed PostgreSQL knows which of the user's parameters it refuses.</summary>
    private async Task ReportIgnoredParametersAsync(SandboxNode node, CancellationToken cancellation)
    {
        string status = await Poll.ForAsync("the primary's status", Patience, () => node.GetAsync("/patroni"), cancellation);
        foreach (JsonNode? problem in JsonNode.Parse(status)?["raft"]?["problems"]?.AsArray() ?? [])
        {
            if ((string?)problem?["code"] == ProblemCodes.Configuration) Plan.Warn?.Invoke($"{problem["message"]}");
        }
    }

    private async Task<SandboxNode?> HealthyPrimaryAsync()
    {
        if (await PrimaryAsync() is not { } primary || await primary.GetAsync("/cluster") is not { } body) return null;
        JsonNode[] members = [.. JsonNode.Parse(body)?["members"]?.AsArray().OfType<JsonNode>() ?? []];
        bool isHealthy = members.Count(static member => (string?)member["state"] == "streaming") == Nodes.Count - 1
            && members.DistinctBy(static member => (int?)member["timeline"]).Count() == 1
            && members.Count(static member => (string?)member["role"] is "sync_standby" or "quorum_standby") >= SynchronousStandbys(primary);
        if (!isHealthy) return null;
        // Directly after a fault, the agents may still report the earlier state.
        await using var connection = new WorkloadConnection(primary.ConnectionString("postgres"));
        try
        {
            object[] row = (await connection.QueryAsync("SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming' AND usename = 'replicator'"))!;
            return (long)row[0] >= Nodes.Count - 1 ? primary : null;
        }
        catch (Exception e) when (WorkloadConnection.IsExpected(e))
        {
            return null;
        }
    }

    private int SynchronousStandbys(SandboxNode primary)
    {
        DynamicConfiguration settings = Plan.Settings.Dynamic;
        SiteChoice sites = primary.Site is null ? default : new(settings.Sites.CrossSite, primary.Site);
        List<SandboxNode> allowed = [.. Nodes.Where(node => node != primary && sites.Allows(node.Site))];
        int count = Math.Min(settings.SynchronousNodeCount, allowed.Count);
        return settings.SynchronousMode switch
        {
            SynchronousMode.Off => 0,
            SynchronousMode.Quorum => Math.Max(count, sites.Split(allowed, static node => node.Site, settings).Preferred.Count),
            _ => count,
        };
    }

    private JsonObject Document(bool isRelayed)
    {
        JsonObject Login(string user) => new() { ["username"] = user, ["password"] = Password };
        return new()
        {
            ["scope"] = "sandbox",
            ["restapi"] = new JsonObject { ["authentication"] = Login(ApiUser) },
            ["raft"] = new JsonObject { ["password"] = RaftPassword.Generate(), ["transport"] = Plan.Transport },
            // A frozen node must not reset the machine.
            ["watchdog"] = new JsonObject { ["mode"] = "off" },
            ["bootstrap"] = new JsonObject
            {
                ["dcs"] = JsonNode.Parse(SettingJson.Write(Plan.Settings.Dynamic.Document)),
                ["initdb"] = JsonNode.Parse("""[{"encoding": "UTF8"}, {"locale": "C"}, "data-checksums"]"""),
            },
            ["postgresql"] = new JsonObject
            {
                ["bin_dir"] = Plan.BinDirectory,
                ["authentication"] = new JsonObject { ["superuser"] = Login("postgres"), ["replication"] = Login("replicator"), ["rewind"] = Login("rewind") },
            },
            ["nodes"] = new JsonObject(Nodes.Select(node => KeyValuePair.Create(node.Name, (JsonNode?)node.Section(isRelayed)))),
        };
    }
}
