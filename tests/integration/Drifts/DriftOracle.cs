using System.Diagnostics;
using System.Text.RegularExpressions;
using Patroni.Raft.IntegrationTests.Backups;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Drifts;

/// <summary>Applies a group of drifts, judges the cluster's reaction, and leaves the cluster without problems.</summary>
internal sealed class DriftOracle(DriftCluster cluster, List<DriftCase> cases)
{
    private const int PromiseMs = 60_000, OutagePromiseMs = 90_000, UsualOutageMs = 20_000, BusyOutageMs = 90_000;
    private static readonly string[] Events = ["restart", "switchover", "loss"];
    private readonly List<string> notes = [];
    private readonly Random random = new(cases[0].Seed);

    /// <summary>Returns what happened.</summary>
    public async Task<string> RunAsync()
    {
        DriftHost primary = await cluster.WholeAsync(isGreen: true);
        DriftHost[] standbys = [.. cluster.Hosts.Where(host => host != primary)];
        random.Shuffle(standbys);
        DriftHost[] HostsOf(DriftCase one) => one.Place switch
        {
            "primary" or "cluster" => [primary],
            "standby" => [standbys[0]],
            "all" => [primary, .. standbys],
            _ => throw new FormatException($"{one} has an unknown place"),
        };
        IEnumerable<(DriftHost Host, string Step)> Steps(string key) =>
            from one in cases from host in HostsOf(one) from step in one.Drift.Steps(key) select (host, step);

        foreach ((DriftHost host, string step) in Steps("do")) await host.RunAsync(step);
        var watch = Stopwatch.StartNew();
        foreach (DriftCase one in cases)
            foreach (string pattern in one.Drift.Lines["reports"]) await ReportedAsync(pattern.Replace("$NAME", HostsOf(one)[0].Name), standbys[1]);
        foreach ((DriftHost host, string condition) in Steps("repaired")) await host.UntilAsync(condition);
        SpeedLimit.Check("the report or the repair", watch.ElapsedMilliseconds, PromiseMs, busyLimit: 100_000);

        // Whatever else is reported, applications either work or their outage is critical.
        await Wait.UntilAsync("an application's login, or the report of its outage",
            async () => await cluster.ReportsOutageAsync() || await cluster.ApplicationLogsInAsync());
        SpeedLimit.Check("the login or the report of the outage", watch.ElapsedMilliseconds, OutagePromiseMs, busyLimit: 115_000);

        // Only reported drifts share a group.
        Drift drift = cases[0].Drift;
        bool isReported = drift.Lines.Contains("reports");
        notes.Add($"{(isReported ? "reported" : drift.Lines.Contains("repaired") ? "repaired" : "harmless")} after {watch.Elapsed.TotalSeconds:0} s");
        foreach ((DriftHost host, string condition) in Steps("holds")) await host.UntilAsync(condition);

        if (!drift.Lines.Contains("do")) await StaysGreenAsync();
        if (!isReported)
        {
            foreach (string name in drift.Lines["event"].Prepend(Events[random.Next(Events.Length)]).Reverse().Distinct())
                await SurvivesAsync(name, HostsOf(cases[0])[0]);
            // A change that replicates is undone on the new primary.
            if (cases[0].Place == "cluster") primary = await cluster.WholeAsync(isGreen: false);
        }
        foreach ((DriftHost host, string step) in Steps("undo")) await host.RunAsync(step);
        DriftHost last = await cluster.WholeAsync(isGreen: true);
        await Wait.UntilAsync("an application's login", cluster.ApplicationLogsInAsync);
        await last.UntilAsync("app 'TRUNCATE written'");
        return string.Join("; ", last == primary ? notes : notes.Append("another primary"));
    }

    private async Task ReportedAsync(string pattern, DriftHost observer)
    {
        string report = await Wait.ForAsync($"a report like '{pattern}'",
            async () => (await cluster.ReportsAsync()).FirstOrDefault(line => Regex.IsMatch(line, pattern)));
        await observer.UntilAsync($"cli list 2>&1 | grep -F {report.Split(':')[0].Split(' ')[^1]}");
    }

    private Task StaysGreenAsync()
    {
        var watch = Stopwatch.StartNew();
        return Wait.UntilAsync("the promised time to pass", async () =>
        {
            Assert.Empty(await cluster.ReportsAsync());
            return watch.ElapsedMilliseconds > PromiseMs;
        });
    }

    /// <summary>After the event, every node has all acknowledged rows without a re-clone, and the primary archives.</summary>
    private async Task SurvivesAsync(string name, DriftHost affected)
    {
        DriftHost primary = await cluster.WholeAsync(isGreen: false);
        await primary.RunAsync("app 'TRUNCATE written'");
        foreach (DriftHost host in cluster.Hosts) await host.RunAsync("remember_data");
        await using var writer = new Writer([cluster.Application], TimeSpan.FromMilliseconds(50));
        await writer.MoreAsync(3);
        if (name == "loss")
        {
            await primary.RunAsync("diverge");
            await primary.Node.CrashAsync();
            await writer.MoreAsync(3);
            primary.Start();
        }
        else
        {
            DriftHost candidate = cluster.Hosts.Prepend(affected).First(host => host != primary);
            await affected.RunAsync(name == "restart" ? "restart" : $"cli switchover --candidate {candidate.Name} --force");
        }
        await writer.MoreAsync(3);
        await writer.StopAsync();
        SpeedLimit.Check($"the outage of the {name}", writer.LongestGap.TotalMilliseconds, UsualOutageMs, BusyOutageMs);
        notes.Add($"{name} with an outage of {writer.LongestGap.TotalSeconds:0.0} s");

        primary = await cluster.WholeAsync(isGreen: false);
        string count = $"SELECT count(*) FROM written WHERE id IN ({string.Join(',', writer.AcknowledgedRows)})";
        foreach (DriftHost host in cluster.Hosts) await host.UntilAsync($"[ $(app '{count}') = {writer.Acknowledged} ]");
        foreach (DriftHost host in cluster.Hosts) await host.RunAsync("is_not_recloned");
        await primary.UntilAsync($"ls $ROOT/storage/archive/main/*/*/{await primary.Node.ArchiveRowAsync()}-*");
    }
}
