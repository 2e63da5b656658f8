using Patroni.Raft.Agent.Setup;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using static Patroni.Raft.Agent.Setup.Finding;

namespace Patroni.Raft.Cli.Setup;

/// <summary>A port of a node.</summary>
internal sealed record NodePort(string Node, string Service, string Address)
{
    public const string Postgres = "PostgreSQL";
}

/// <summary>The checks between nodes that <c>join</c> and <c>doctor</c> share: ports, clocks and versions.</summary>
internal static class MemberChecks
{
    public const string Ports = "ports";
    private const long ClockToleranceMs = 2000;

    public static Uri Api(NodeAddresses member) => MemberUri.Of(member.Name, member.ApiUrl) ?? new("http://invalid");

    /// <summary>The ports of other nodes that a node must reach. A witness needs no PostgreSQL port.</summary>
    public static NodePort[] TargetsOf(NodeAddresses from, IEnumerable<NodeAddresses> nodes) =>
    [
        .. nodes.Where(node => node != from).SelectMany(PortsOf).Where(port => !from.Witness || port.Service != NodePort.Postgres),
    ];

    public static IEnumerable<NodePort> PortsOf(NodeAddresses node) =>
    [
        new(node.Name, "Raft", node.RaftAddress),
        new(node.Name, "REST API", $"{Api(node).Host}:{Api(node).Port}"),
        .. node.PostgresAddress is { } address ? [new NodePort(node.Name, NodePort.Postgres, address)] : Array.Empty<NodePort>(),
    ];

    /// <summary>The results of one node's probes.</summary>
    public static IEnumerable<Finding> OfProbes(string from, IEnumerable<NodePort> targets, IReadOnlyDictionary<string, string> unreachable) =>
        targets.Where(port => unreachable.ContainsKey(port.Address))
            .Select(port => new Finding(Ports, Failed,
                $"cannot connect to the {port.Service} port of {port.Node}, {port.Address}: {unreachable[port.Address]}; "
                + "check the firewall and the listen address", from))
            .DefaultIfEmpty(new(Ports, Ok, "reaches the ports of the other nodes", from));

    /// <summary>Compares the members with this machine's clock, and with each other.</summary>
    /// <param name="members">The members that answered.</param>
    /// <param name="joining">The version and the architecture of a machine that is not a member yet.</param>
    public static IEnumerable<Finding> OfDifferences(IReadOnlyList<Inspected> members, (string Name, string Version, string Architecture)? joining = null)
    {
        foreach (Inspected member in members)
        {
            string? problem = Math.Abs(member.ClockOffsetMs) <= ClockToleranceMs ? null
                : $"the clock is {Math.Abs(member.ClockOffsetMs) / 1000} s {(member.ClockOffsetMs > 0 ? "ahead of" : "behind")} this machine's, "
                    + "which shifts schedules and the expiry of tokens; synchronize the clocks";
            yield return Of("clock", "the clock agrees with this machine's", Warning, problem) with { Node = member.Report!.Name };
        }
        List<(string Name, string Version, string Architecture)> nodes =
            [.. members.Select(static member => (member.Report!.Name, member.Report.Version, member.Report.Architecture))];
        if (joining is { } own) nodes.Add(own);
        yield return Same("agent-version", "version of patroni-raft", nodes.Select(static node => (node.Name, node.Version)));
        yield return Same("architecture", "processor architecture", nodes.Select(static node => (node.Name, node.Architecture)));
    }

    /// <summary>A warning unless all nodes have the same value.</summary>
    public static Finding Same(string check, string subject, IEnumerable<(string Node, string Value)> nodes)
    {
        string[] groups = [.. nodes.GroupBy(static node => node.Value, static node => node.Node).Select(static same => $"{same.Key} on {string.Join(", ", same)}")];
        return Of(check, $"all nodes have the same {subject}", Warning, groups.Length <= 1 ? null : $"the {subject} differs: {string.Join("; ", groups)}");
    }

    /// <summary>One line for each result. Nodes with the same result share a line.</summary>
    public static IEnumerable<string> Lines(IEnumerable<Finding> findings) => findings
        .GroupBy(static finding => finding with { Node = null }, static finding => finding.Node)
        .OrderBy(static same => Array.IndexOf([Ok, Warning, Failed], same.Key.Status))
        .Select(static same => $"{same.Key.ShownStatus(),-8} {same.Key.Check,-24} "
            + (string.Join(", ", same.OfType<string>().Distinct()) is { Length: > 0 } nodes ? $"{nodes}: " : "") + same.Key.Message);
}
