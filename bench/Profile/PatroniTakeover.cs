using System.Text.Json.Nodes;

namespace Patroni.Raft.Bench.Profile;

/// <summary>The timings of Patroni's dynamic configuration, in seconds.</summary>
internal sealed record PatroniTiming(string Title, int Ttl, int LoopWait, int RetryTimeout)
{
    public static PatroniTiming Defaults { get; } = new("Patroni, defaults", 30, 10, 10);

    /// <summary>The lowest values that Patroni accepts.</summary>
    public static PatroniTiming Fastest { get; } = new("Patroni, fastest", 20, 1, 3);

    public JsonObject Json => new() { ["ttl"] = Ttl, ["loop_wait"] = LoopWait, ["retry_timeout"] = RetryTimeout };
}

/// <summary>Replaces the agents of a cluster by Patroni in quorum mode, with one etcd member on each node.</summary>
internal sealed class PatroniTakeover(GuideCluster cluster)
{
    private const string Parameters = """
        SELECT json_object_agg(name, setting)::text FROM pg_file_settings
        WHERE applied AND name ~ '^(ssl|archive_|shared_|log|max_wal_size|max_parallel|effective_|unix_socket)|work_mem'
        """;

    private readonly Dictionary<HarnessNode, int> etcd = [];

    public IEnumerable<int> ProcessIds => [.. etcd.Values, .. cluster.Nodes.Select(static node => node.AgentId)];

    public async Task StartAsync(PatroniTiming timing)
    {
        foreach (HarnessNode node in cluster.Nodes)
            await File.WriteAllTextAsync(FileOf(node), (await ConfigurationAsync(node, timing)).ToJsonString());
        HarnessNode primary = await cluster.StopAsync();
        foreach (HarnessNode node in cluster.Nodes)
        {
            // Of the arguments "run FILE --name NAME", Patroni takes only the file.
            node.Executable = ["sh", "-c", "exec \"$0\" \"$2\"", cluster.Workplace.Patroni];
            node.ClusterFile = FileOf(node);
            StartEtcd(node);
        }
        primary.Start();
        await Wait.UntilAsync("Patroni's primary", primary.IsPrimaryAsync);
        foreach (HarnessNode node in cluster.Nodes) node.Start();
        await cluster.HealthyAsync();
    }

    /// <summary>Does nothing while the member runs.</summary>
    public void StartEtcd(HarnessNode node)
    {
        if (etcd.TryGetValue(node, out int running) && Processes.IsAlive(running)) return;
        static string Peer(HarnessNode member) => $"http://{member.Address}:2380";
        string client = $"http://{node.Address}:2379";
        etcd[node] = cluster.Hosts.Launch(node, node.Name + ".etcd", cluster.Workplace.Etcd,
            $"--name={node.Name}", $"--data-dir={node.Directory}/etcd",
            $"--initial-cluster={string.Join(',', cluster.Nodes.Select(static one => $"{one.Name}={Peer(one)}"))}",
            $"--listen-peer-urls={Peer(node)}", $"--initial-advertise-peer-urls={Peer(node)}",
            $"--listen-client-urls={client}", $"--advertise-client-urls={client}");
    }

    private static string FileOf(HarnessNode node) => Path.Combine(node.Directory, "patroni.yml");

    private async Task<JsonNode> ConfigurationAsync(HarnessNode node, PatroniTiming timing)
    {
        JsonNode parameters = JsonNode.Parse(await node.SqlAsync<string>(Parameters))!;
        JsonNode logins = JsonNode.Parse(await File.ReadAllTextAsync(node.ClusterFile))!["postgresql"]!["authentication"]!;
        foreach ((_, JsonNode? login) in logins.AsObject())
            login!.Merge(new JsonObject { ["sslmode"] = "verify-full", ["sslrootcert"] = cluster.Authority });
        string members = string.Join(',', cluster.Nodes.OrderBy(one => one != node).Select(static one => $"{one.Address}:2379"));
        string restore = ((string)parameters["archive_command"]!).Replace("-push", "-get %f", StringComparison.Ordinal);
        JsonNode settings = JsonNode.Parse($$"""
            {
              "scope": "{{ProductionProfile.Scope}}", "name": "{{node.Name}}", "etcd3": { "hosts": "{{members}}" },
              "restapi": {
                "listen": "{{node.Address}}:8008", "connect_address": "{{node.Address}}:8008",
                "certfile": "{{parameters["ssl_cert_file"]}}", "cafile": "{{cluster.Authority}}"
              },
              "ctl": { "cacert": "{{cluster.Authority}}" },
              "bootstrap": { "dcs": { "synchronous_mode": "quorum", "postgresql": { "use_pg_rewind": true } } },
              "postgresql": {
                "listen": "{{node.Address}}:5432", "connect_address": "{{node.Address}}:5432",
                "data_dir": "{{node.DataDirectory}}", "bin_dir": "{{cluster.Workplace.PostgresBin}}",
                "pgpass": "{{node.Directory}}/patroni.pgpass",
                "parameters": {{parameters.ToJsonString()}}, "authentication": {{logins.ToJsonString()}}
              }
            }
            """)!;
        settings["bootstrap"]!["dcs"]!.Merge(timing.Json);
        settings["postgresql"]!["recovery_conf"] = new JsonObject { ["restore_command"] = restore };
        return settings;
    }
}
