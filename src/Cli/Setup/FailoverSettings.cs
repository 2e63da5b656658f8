using Patroni.Raft.Agent.Setup;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Postgres.Inventory;

namespace Patroni.Raft.Cli.Setup;

/// <summary>Compares the inventories of standbys with that of the leader, for <c>join</c> and <c>doctor</c>.</summary>
internal static class FailoverSettings
{
    private const string Check = "failover-settings";
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(30);

    /// <summary>Prints the differences of a node that has just joined.</summary>
    public static async Task ReportAsync(SignedClient client, string name, Terminal terminal, CancellationToken cancellation)
    {
        ClusterView view = await client.Cluster.ReadAsync(cancellation);
        Finding[] findings = await CompareAsync(client.Api, view.Leader, view.Members.Where(member => member.Name == name), cancellation);
        foreach (string line in MemberChecks.Lines(findings)) terminal.Output.WriteLine(line);
    }

    public static async Task<Finding[]> CompareAsync(ApiClient api, ClusterMember? leader, IEnumerable<ClusterMember> members, CancellationToken cancellation)
    {
        ClusterMember[] standbys = [.. members.Where(member => member.Name != leader?.Name)];
        if (leader is null || standbys.Length == 0) return [];
        var read = await Task.WhenAll(standbys.Prepend(leader).Select(member => ReadAsync(api, member, cancellation)));
        IEnumerable<Finding> Compare(InstanceInventory? inventory, string failure) => read[0].Inventory is not { } expected || inventory is null
            ? [new(Check, Finding.Warning, $"not compared: {(inventory is null ? failure : read[0].Failure)}") { Checked = false }]
            : InventoryComparison.Differences(expected, inventory).Select(line => new Finding(Check, Finding.Warning, $"compared with {leader.Name}, {line}"))
                .DefaultIfEmpty(new(Check, Finding.Ok, "a failover would change no setting"));
        return [.. read[1..].SelectMany((own, index) => Compare(own.Inventory, own.Failure).Select(found => found with { Node = standbys[index].Name }))];
    }

    private static async Task<(InstanceInventory? Inventory, string Failure)> ReadAsync(ApiClient api, ClusterMember member, CancellationToken cancellation)
    {
        if (ClusterView.Api(member) is not { } node) return (null, $"{member.Name} has no REST API address");
        (ApiAnswer? answer, string failure) = await api.TrySendAsync(node, HttpMethod.Get, "/raft/inventory", null, Limit, cancellation);
        if (answer is null) return (null, failure);
        return (answer.As<InstanceInventory>(), answer.IsSuccess ? RequestFailure.VersionAdvice : Inspector.Describe(node, answer));
    }
}
