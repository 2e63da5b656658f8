using System.Diagnostics;
using System.Globalization;
using System.Text.Json.Nodes;

namespace Patroni.Raft.Bench.Load;

/// <summary>pgbench through PgBouncer and HAProxy with the shipped files.</summary>
internal sealed class PooledLoad(Workplace workplace)
{
    private const int SigAlrm = 14;
    private static readonly Dictionary<string, string> NoVariables = [];
    private readonly int poolerPort = Ports.Free();
    private int runs;

    /// <summary>A cluster that pauses this pooler.</summary>
    public ClusterPlan Plan => new(Timing.PatroniLowest)
    {
        Adjust = (_, settings) =>
        {
            settings["postgresql"]!["parameters"]!["shared_buffers"] = "1GB";
            settings["pooler"] = new JsonObject { ["hosts"] = new JsonArray(Settings.Local(poolerPort)), ["username"] = "patroni", ["password"] = "bench" };
        },
    };

    /// <summary>Makes a change under load. Returns the gaps between transactions in seconds, longest first, and whether a statement failed.</summary>
    public async Task<(double[] Gaps, bool HasFailed)> MeasureAsync(ManagedCluster cluster, string row, Func<NodeAddress, Task> change)
    {
        var limit = TimeSpan.FromSeconds(Wait.Seconds);
        var primary = await cluster.WaitHealthyAsync(limit);
        var prefix = Path.Combine(cluster.Directory, $"run{runs++}-transactions");
        // Each completion in microseconds. pgbench buffers its log, so a growing file also shows that the clients are served.
        long[] Completions() => [.. Directory.GetFiles(cluster.Directory, Path.GetFileName(prefix) + ".*").SelectMany(File.ReadLines)
            .Select(static line => line.Split(' ')).Where(static columns => columns is { Length: 6 } && columns[5].Length > 0)
            .Select(static columns => (long.Parse(columns[4], CultureInfo.InvariantCulture) * 1_000_000) + long.Parse(columns[5], CultureInfo.InvariantCulture))
            .Order()];
        using Process load = Processes.Start(Path.Combine(cluster.Directory, "pgbench.log"), NoVariables, Path.Combine(workplace.PostgresBin, "pgbench"),
            "-n", "-c", "4", "-T", "3600", "-l", "--log-prefix", prefix, $"host=127.0.0.1 port={poolerPort} user=postgres password=bench dbname=app");
        try
        {
            await Wait.UntilAsync("pgbench to warm up", () => load.HasExited || Completions().Length > 2000);
            await change(primary);
            var before = Completions().Length;
            await Wait.UntilAsync("pgbench to continue", () => load.HasExited || Completions().Length > before + 500);
            if (!load.HasExited) ProcessControl.Signal(load.Id, SigAlrm);
            await load.WaitForExitAsync();
        }
        finally
        {
            load.Kill();
        }

        var times = Completions();
        double[] gaps = [.. times.Zip(times.Skip(1), static (earlier, later) => (later - earlier) / 1e6).OrderDescending().Append(0).Append(0)];
        Console.Error.WriteLine($"{DateTime.Now:HH:mm:ss.fff} {row}: pauses {gaps[0]:0.000} s and {gaps[1]:0.000} s, exit code {load.ExitCode}");
        return (gaps, load.ExitCode != 0);
    }

    /// <summary>Both programs work in the cluster's directory, so they end with the cluster.</summary>
    public async Task StartProxiesAsync(ManagedCluster cluster)
    {
        var (writePort, rolesPort, users) = (Ports.Free(), Ports.Free(), Path.Combine(cluster.Directory, "users.txt"));
        async Task StartAsync(string file, IEnumerable<(string Shipped, string Here)> changes, params string[] command)
        {
            var text = await File.ReadAllTextAsync(Path.Combine(AppContext.BaseDirectory, file));
            await File.WriteAllTextAsync(Path.Combine(cluster.Directory, file),
                changes.Aggregate(text, static (all, change) => all.Replace(change.Shipped, change.Here, StringComparison.Ordinal)));
            Processes.Start(Path.Combine(cluster.Directory, file + ".log"), NoVariables, ["env", "-C", cluster.Directory, .. command, file]).Dispose();
        }

        await StartAsync("haproxy.cfg",
        [
            ("*:5000", Settings.Local(writePort)), ("*:5001", Settings.Local(Ports.Free())), ("5002\n", $"{rolesPort}\n"),
            .. cluster.Nodes.SelectMany(static (node, i) => new[]
            {
                ($"10.0.0.{i + 1}:5432 check port 8008", $"{node.Postgres} check port {node.ApiPort}"), ($"10.0.0.{i + 1}:5432", node.Postgres),
            }),
        ], "haproxy", "-db", "-f");
        // Until its first checks, HAProxy also sends writers to the replicas.
        var log = Path.Combine(cluster.Directory, "haproxy.cfg.log");
        await Wait.UntilAsync("HAProxy to exclude the replicas", () =>
            File.Exists(log) && File.ReadLines(log).Count(static line => line.Contains("Server primary/", StringComparison.Ordinal)) >= 2);
        await File.WriteAllTextAsync(users, "\"patroni\" \"bench\"\n\"postgres\" \"bench\"\n");
        var root = Environment.GetEnvironmentVariable("PGBOUNCER_SERVER") ?? "/";
        await StartAsync("pgbouncer.ini",
        [
            ("host=10.0.0.10 port=5000 dbname=app", $"host=127.0.0.1 port={writePort} dbname=postgres"), ("/etc/pgbouncer/userlist.txt", users),
            ("listen_addr = *", "listen_addr = 127.0.0.1\nunix_socket_dir ="), ("listen_port = 6432", $"listen_port = {poolerPort}"),
        ], $"LD_LIBRARY_PATH={Path.Combine(root, "usr/lib/x86_64-linux-gnu")}", Path.Combine(root, "usr/sbin/pgbouncer"));
        await Wait.UntilAsync("PgBouncer to serve", async () => (await Shell.RunAsync(Path.Combine(workplace.PostgresBin, "psql"),
            ["-X", "-c", "SELECT 1", $"host=127.0.0.1 port={poolerPort} user=postgres password=bench dbname=app"])).ExitCode == 0);
    }
}
