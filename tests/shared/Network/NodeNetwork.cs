using System.Globalization;

namespace Patroni.Raft.Tests.Shared;

/// <summary>
/// A bridge with one network namespace per node. Clients live beside the bridge and reach every node whatever is cut between the nodes: a
/// primary that the others lost while clients still write to it is the dangerous case. Filters stand at the receiving node, so that packets
/// vanish as on a wire and senders see no error.
/// </summary>
internal sealed class NodeNetwork : IDisposable
{
    public const int RaftPort = 7008;
    private static int networks;
    // Clusters of several tests live side by side.
    // The number is one byte of an address, and a sweep creates more clusters than that, one after the other.
    private readonly int number = ((Interlocked.Increment(ref networks) - 1) % 250) + 1;
    private readonly int nodes;
    private readonly Lock gate = new();
    private readonly HashSet<(int From, int To)> cut = [];
    private readonly HashSet<(int From, int To)> logCut = [];
    private readonly Dictionary<int, int> lossPercent = [];
    private readonly List<(int Node, string Rule)> postgresRules = [];
    private NodeNetwork? ignored;

    public NodeNetwork(int nodes)
    {
        if (Environment.GetEnvironmentVariable("PATRONI_RAFT_NAMESPACES") != "1")
            throw new InvalidOperationException(
                "These tests need network and mount namespaces of their own: run them by ./test -p chaos, or see tests/chaos/README.md.");
        this.nodes = nodes;
        Shell.Run("ip", "link", "add", Bridge, "address", BridgeMac, "type", "bridge");
        Shell.Run("ip", "address", "add", $"{ClientAddress}/24", "dev", Bridge);
        Shell.Run("ip", "address", "add", $"{CrowdAddress}/24", "dev", Bridge);
        Shell.Run("ip", "address", "add", $"fd77:{number}::254/64", "dev", Bridge, "nodad");
        Shell.Run("ip", "link", "set", Bridge, "up");
        for (int node = 1; node <= nodes; node++) Connect(node);
        HasDelay = Shell.Can("nsenter", Inside(1, "/usr/sbin/tc", "qdisc", "replace", "dev", "eth0", "root", "netem", "delay", "1ms"));
        Heal();
    }

    /// <summary>Beside which the clients live.</summary>
    public string Bridge => $"bridge{number}";

    /// <summary>This end of the line to another site, when there is one (<see cref="SiteLink"/>).</summary>
    public string Line => $"line{number}";

    /// <summary>Given, so that it does not change when something is connected to the bridge.</summary>
    private string BridgeMac => string.Create(CultureInfo.InvariantCulture, $"02:77:00:00:00:{number:x2}");

    /// <summary>Whether this kernel can delay packets (netem); where it cannot, slow links are narrow ones whose queue is the delay.</summary>
    public bool HasDelay { get; }

    /// <summary>Another address beside the bridge, for clients that misbehave: a limit per address must not meet the honest ones.</summary>
    public string CrowdAddress => $"10.77.{number}.253";

    /// <summary>The address of the clients and proxies.</summary>
    public string ClientAddress => $"10.77.{number}.254";

    public string Address(int node) => $"10.77.{number}.{node}";

    public string Mac(int node) => string.Create(CultureInfo.InvariantCulture, $"02:77:00:01:{number:x2}:{node:x2}");

    /// <summary>Addresses that follow the primary, with the length of their subnets.</summary>
    public IReadOnlyList<string> PrimaryAddresses => [$"10.77.{number}.200/24", $"fd77:{number}::200/64"];

    /// <summary>The files of the nodes' network namespaces, in the order of their numbers.</summary>
    public IReadOnlyList<string> Namespaces => [.. Enumerable.Range(1, nodes).Select(node => $"/run/netns/{Name(node)}")];

    /// <summary>The identity of a node's network namespace, as in /proc/ID/ns/net: what runs in it belongs to the node.</summary>
    public static string NamespaceOf(int processId) => new FileInfo($"/proc/{processId}/ns/net").LinkTarget ?? "";

    /// <summary>The arguments of nsenter that run a command at a node; the command keeps the process id.</summary>
    public string[] Inside(int node, params string[] command) => [$"--net=/run/netns/{Name(node)}", "--", .. command];

    /// <summary>Whether one node can connect to a port of another.</summary>
    public bool Reaches(int from, int to, int port) => Reaches(from, Address(to), port);

    /// <summary>Whether a node can connect to an address, perhaps of another site.</summary>
    public bool Reaches(int from, string address, int port) =>
        Shell.Can("nsenter", Inside(from, "timeout", "2", "bash", "-c", $"exec 3<>/dev/tcp/{address}/{port}"));

    /// <summary>Lets no packet of one node reach another.</summary>
    public void Cut(int from, int to)
    {
        lock (gate)
        {
            cut.Add((from, to));
            Filter(to);
        }
    }

    /// <summary>Takes a node off the bridge, so that neither nodes nor clients hear of it.</summary>
    public void Unplug(int node) => Shell.Run("ip", "link", "set", Link(node), "nomaster");

    public void Plug(int node) => Shell.Run("ip", "link", "set", Link(node), "master", Bridge);

    /// <summary>Lets no packet of one node's log reach another: neither its requests nor its answers.</summary>
    public void CutLog(int from, int to)
    {
        lock (gate)
        {
            logCut.Add((from, to));
            Filter(to);
        }
    }

    /// <summary>Lets no packet of another site reach any node here; null ends that, and nothing else does.</summary>
    public void Ignore(NodeNetwork? site)
    {
        lock (gate)
        {
            ignored = site;
            for (int node = 1; node <= nodes; node++) Filter(node);
        }
    }

    /// <summary>Drops this part of all packets that a node gets from others.</summary>
    public void Lose(int node, int percent)
    {
        lock (gate)
        {
            lossPercent[node] = percent;
            Filter(node);
        }
    }

    /// <summary>Lets each other node receive that many more bytes from a node's PostgreSQL, and drops the rest.</summary>
    public void CutPostgresAfter(int node, long bytes)
    {
        foreach (int other in Enumerable.Range(1, nodes).Where(other => other != node))
            AddPostgresRule(other, $"ip saddr {Address(node)} tcp sport 5432 quota over {bytes} bytes drop");
    }

    /// <summary>Resets the connections of the other nodes to a node's PostgreSQL, and refuses new ones.</summary>
    public void RefusePostgres(int node) =>
        AddPostgresRule(node, $"iifname eth0 ip saddr {Address(1)}-{Address(nodes)} tcp dport 5432 reject with tcp reset");

    /// <summary>A firewall at the node stops everything that arrives at one of its ports, from clients too.</summary>
    public void BlockPort(int node, int port, bool rejects = false) =>
        AddPostgresRule(node, $"iifname eth0 tcp dport {port} {(rejects ? "reject with tcp reset" : "drop")}");

    /// <summary>Makes what a node sends slow: delayed where the kernel can, else through a narrow pipe.</summary>
    public void Slow(int node) => Shell.Run("nsenter", Inside(node, HasDelay
        ? ["/usr/sbin/tc", "qdisc", "replace", "dev", "eth0", "root", "netem", "delay", "150ms", "75ms"]
        : ["/usr/sbin/tc", "qdisc", "replace", "dev", "eth0", "root", "tbf", "rate", "400kbit", "burst", "8kb", "latency", "400ms"]));

    /// <summary>Limits the rate at which a node sends, to all receivers together.</summary>
    public void Limit(int node, int megabits) => Shell.Run("nsenter", Inside(node,
        "/usr/sbin/tc", "qdisc", "replace", "dev", "eth0", "root", "tbf", "rate", $"{megabits}mbit", "burst", "128kb", "latency", "50ms"));

    /// <summary>Ends every cut, loss and delay.</summary>
    public void Heal()
    {
        lock (gate)
        {
            cut.Clear();
            logCut.Clear();
            lossPercent.Clear();
            postgresRules.Clear();
            for (int node = 1; node <= nodes; node++)
            {
                Filter(node);
                Shell.Can("nsenter", Inside(node, "/usr/sbin/tc", "qdisc", "delete", "dev", "eth0", "root"));
            }
        }
    }

    public void Dispose()
    {
        for (int node = 1; node <= nodes; node++) Shell.Can("ip", "netns", "delete", Name(node));
        for (int node = 1; node <= nodes; node++) Shell.Can("ip", "link", "delete", Link(node));
        Shell.Can("ip", "link", "delete", Bridge);
    }

    private string Name(int node) => $"net{number}-node{node}";

    private string Link(int node) => $"link{number}-{node}";

    private void Connect(int node)
    {
        string name = Name(node), outside = Link(node);
        Shell.Run("ip", "netns", "add", name);
        Shell.Run("ip", "link", "add", outside, "type", "veth", "peer", "name", "eth0", "address", Mac(node), "netns", name);
        Shell.Run("ip", "link", "set", outside, "master", Bridge, "up");
        // Wide enough for the nodes of another site, which may be connected later.
        Shell.Run("ip", "-n", name, "address", "add", $"{Address(node)}/16", "dev", "eth0");
        Shell.Run("ip", "-n", name, "address", "add", $"fd77:{number}::{node}/64", "dev", "eth0", "nodad");
        Shell.Run("ip", "-n", name, "link", "set", "eth0", "up");
        // Known, not asked for: over the line to another site its bridge would answer as well.
        foreach (string client in new[] { ClientAddress, CrowdAddress }) Shell.Run("ip", "-n", name, "neighbor", "replace", client, "lladdr", BridgeMac, "dev", "eth0", "nud", "permanent");
        Shell.Run("ip", "-n", name, "link", "set", "lo", "up");
    }

    private void AddPostgresRule(int node, string rule)
    {
        lock (gate)
        {
            postgresRules.Add((node, rule));
            Filter(node);
        }
    }

    /// <summary>Replaces a node's filter as a whole, in one transaction of the kernel.</summary>
    private void Filter(int node)
    {
        List<string> rules = [.. postgresRules.Where(entry => entry.Node == node).Select(static entry => entry.Rule)];
        foreach ((int from, int to) in cut.Order())
            if (to == node) rules.Add($"ip saddr {Address(from)} drop");
        if (ignored is { } site) rules.Add($"ip saddr {site.Address(0)}/24 drop");
        foreach ((int from, int to) in logCut.Order())
        {
            if (to != node) continue;
            rules.Add($"ip saddr {Address(from)} tcp dport {RaftPort} drop");
            rules.Add($"ip saddr {Address(from)} tcp sport {RaftPort} drop");
        }
        if (lossPercent.TryGetValue(node, out int percent))
            rules.Add($"ip saddr {Address(1)}-{Address(nodes)} numgen random mod 100 < {percent} drop");
        string table =
            $"table inet chaos\ndelete table inet chaos\ntable inet chaos {{\nchain input {{\ntype filter hook input priority "
                + $"0;\n{string.Join('\n', rules)}\n}}\n}}\n";
        Shell.Run(table, "nsenter", Inside(node, "/usr/sbin/nft", "-f", "-"));
    }
}
