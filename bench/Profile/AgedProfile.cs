using Patroni.Raft.Bench.Repository;

namespace Patroni.Raft.Bench.Profile;

/// <summary>The production profile with the timing of <c>init</c> and without slowness, whose WAL continues a past.</summary>
internal sealed class AgedProfile : IAsyncDisposable
{
    private readonly string name;

    /// <param name="workplace">The programs.</param>
    /// <param name="past">The caller stores it in a repository.</param>
    /// <param name="name">The name under which the logs are saved.</param>
    public AgedProfile(Workplace workplace, SyntheticPast past, string name)
    {
        this.name = name;
        Hosts = new(workplace);
        string initdb = past.WriteInitdb(workplace.PostgresBin, Hosts.Root, Hosts.Nodes[0].DataDirectory);
        Options = new() { Network = Hosts.Network, FirstNode = $$"""{ "postgresql": { "bin_name": { "initdb": "{{initdb}}" } } }""" };
        Profile = new(Hosts, Options);
    }

    public ProfileHosts Hosts { get; }

    public ProfileOptions Options { get; }

    public ProductionProfile Profile { get; }

    public async Task StartAsync()
    {
        await Profile.StartAsync();
        SlowCalls.DelayWalReads(Profile.ReadReplica, 0);
    }

    /// <summary>Runs a command of the product on a node's host, and returns its output.</summary>
    public Task<string> RunAsync(HarnessNode node, params string[] arguments) =>
        new InitAndJoin(Hosts, Options).RunAsync(node, ["-c", node.ClusterFile, .. arguments]);

    public async ValueTask DisposeAsync()
    {
        Hosts.SaveLogs(name);
        await Profile.DisposeAsync();
        Hosts.Dispose();
    }
}
