using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Backups;
using Patroni.Raft.IntegrationTests.Setup;

namespace Patroni.Raft.IntegrationTests.Drifts;

/// <summary>Three nodes from <c>init --production</c> and <c>join</c>, with backups, a tablespace and an extension.</summary>
internal sealed class DriftCluster(SetupCluster setup) : IDisposable
{
    public DriftHost[] Hosts { get; } = [.. Enumerable.Range(1, 3).Select(number => new DriftHost(setup.Root, setup[$"n{number}"]))];

    /// <summary>The last answer to <c>GET /cluster</c>.</summary>
    public JsonNode? Seen { get; private set; }

    /// <summary>The connection string of an application that finds the primary and verifies its certificate.</summary>
    public string Application => $"Host={string.Join(',', Hosts.Select(static host => $"127.0.0.1:{host.Node.Port}"))};"
        + "Target Session Attributes=primary;Host Recheck Seconds=1;Pooling=false;Cancellation Timeout=-1;Database=app;"
        + $"Username=app;Password=app;SSL Mode=VerifyFull;Root Certificate={setup.Root}/ca.crt;GSS Encryption Mode=Disable";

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
    }

    /// <summary>The problems and the checks without a result, as "MEMBER CODE: MESSAGE".</summary>
    public async Task<string[]> ReportsAsync()
    {
        Seen = await Wait.ForAsync("the members", async () => (await Hosts[0].Node.GetAsync("/cluster")).Json is { } json
            && json["members"] is JsonArray ? json : null);
        return [.. MemberReports.In(Seen)];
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

    public void Dispose() => Array.ForEach(Hosts, static host => host.Dispose());
}
