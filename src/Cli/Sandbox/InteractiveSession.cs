using System.Diagnostics;
using Patroni.Raft.Cli.Sandbox.Cluster;
using Patroni.Raft.Cli.Sandbox.Reports;

namespace Patroni.Raft.Cli.Sandbox;

/// <summary>Keeps one cluster running until the user stops the sandbox, and provides the tools of the tutorial.</summary>
internal static class InteractiveSession
{
    public static async Task RunAsync(ClusterPlan plan, Terminal terminal, CancellationToken cancellation)
    {
        terminal.Error.WriteLine($"Starting {string.Join(", ", SandboxDirectory.NodeNames)} ...");
        var watch = Stopwatch.StartNew();
        using var cluster = new SandboxCluster(plan);
        SandboxNode primary = await cluster.StartAsync(isRelayed: false, cancellation);
        WriteTools(cluster);
        terminal.Output.WriteLine($"""
            Bootstrapped a three-node cluster in {watch.Elapsed.TotalSeconds:F1} s. The primary is {primary.Name}.

            Console:   {primary.ApiUrl}/ui/   (available on every node)
            REST API:  {string.Join("  ", cluster.Nodes.Select(static node => $"{node.Name} {node.ApiUrl}"))}
            Sign in:   {SandboxCluster.ApiUser}, password {cluster.Password}   for changes in the console or with curl -u
            Database:  {ClientVariables.Of(cluster)["DATABASE_URL"]}
            Primary:   {ClientVariables.Of(cluster)["SANDBOX_PRIMARY_URL"]}   (one port that follows the primary)
            Log files: {plan.Directory.Cluster}/*.log

            Run this line in each new terminal. It sets PATH, DATABASE_URL, SANDBOX_PRIMARY_URL and the libpq variables:

              . {plan.Directory.Own}/activate

            Then try these commands:

              patroni-raft watch                 # live view of members, replication lag, lease, quorum and events
              writer                             # writes to the current primary and reports interruptions
              crash-node {primary.Name}                   # kills the primary; a replica is promoted when the lease expires
              patroni-raft explain               # cause and duration of the failover, and possible data loss
              patroni-raft switchover --force    # planned change of the primary
              psql                               # connects to the current primary

            After a failover, the sandbox restarts the crashed node as a replica. Press Ctrl-C here to remove the cluster.
            """);
        await RestartCrashedAsync(cluster, terminal, cancellation);
    }

    /// <summary>A real host takes longer to boot than its lease lasts. A node that returned sooner would simply stay the primary.</summary>
    private static async Task RestartCrashedAsync(SandboxCluster cluster, Terminal terminal, CancellationToken cancellation)
    {
        Dictionary<SandboxNode, Stopwatch> down = [];
        while (true)
        {
            SandboxNode[] dead = [.. cluster.Nodes.Where(static node => !node.HasAgent)];
            await Task.Delay(TimeSpan.FromMilliseconds(500), cancellation);
            foreach (SandboxNode node in dead)
            {
                if (down.TryAdd(node, Stopwatch.StartNew()))
                {
                    terminal.Error.WriteLine($"{node.Name} is down. The sandbox will restart {node.Name} when another node is the primary, "
                        + "or after twice the ttl.");
                }
                else if (await cluster.PrimaryAsync() is not null || down[node].Elapsed > 2 * cluster.Plan.Settings.Ttl)
                {
                    terminal.Error.WriteLine($"Restarting {node.Name}.");
                    down.Remove(node);
                    node.StartAgent();
                }
            }
        }
    }

    private static void WriteTools(SandboxCluster cluster)
    {
        string bin = cluster.Plan.Directory.Own;
        static string Quoted(params IEnumerable<string> words) => ReportFormats.ShellCommand(words);
        void Write(string name, string text)
        {
            File.WriteAllText($"{bin}/{name}", text);
            File.SetUnixFileMode($"{bin}/{name}", UnixFileMode.UserRead | UnixFileMode.UserExecute);
        }

        // The managed build needs to find its runtime in other terminals too.
        string[] prefix = Environment.GetEnvironmentVariable("DOTNET_ROOT") is { } root ? ["env", $"DOTNET_ROOT={root}"] : [];
        string self = Quoted([.. prefix, .. SandboxHelper.Self]);
        using var writer = new StreamReader(typeof(InteractiveSession).Assembly.GetManifestResourceStream("writer.sh")!);
        Write("writer", writer.ReadToEnd());
        Write("patroni-raft", $"#!/bin/sh\nexec {self} \"$@\"\n");
        Write("crash-node", $"#!/bin/sh\nexec {self} {SandboxHelper.Verb} crash {cluster.Plan.Directory.Path} \"$@\"\n");
        Write("activate", $"export PATH={Quoted($"{bin}:{cluster.Plan.BinDirectory}")}:\"$PATH\"\nunset {string.Join(' ', ClientVariables.Removed)}\n"
            + string.Concat(ClientVariables.Of(cluster).Select(static pair => $"export {pair.Key}={Quoted(pair.Value)}\n")));
    }
}
