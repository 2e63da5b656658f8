using System.Diagnostics;
using System.Globalization;
using System.Text.Json.Nodes;
using Patroni.Raft.Guard.Protocol;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;
using Xunit.Abstractions;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>Alone, after all others: an election waits a second for its candidate, which a test beside this one would not always get.</summary>
[CollectionDefinition(nameof(SwitchoverStormTests), DisableParallelization = true)]
public sealed class SwitchoverStormCollection;

/// <summary>
/// One switchover after another while every processor is wanted by others: what is healthy stays up. The former primary is started again as a standby right
/// after its lease was given up, and no guard may strike it for that. SWITCHOVERS (4) says how many, BURNERS (4 a processor) how loaded.
/// </summary>
[Collection(nameof(SwitchoverStormTests))]
public sealed class SwitchoverStormTests(ITestOutputHelper output)
{
    [Fact]
    public Task Switchovers_under_full_load_never_make_a_guard_fence() => TestCluster.RunAsync(ClusterOptions.Calm, async cluster =>
    {
        int rounds = Number("SWITCHOVERS", 4);
        using var burners = new Burners(Number("BURNERS", 4 * Environment.ProcessorCount));
        int failed = 0;
        TestNode first = await cluster.PrimaryAsync();
        long seen = await first.LastEventAsync();
        for (int round = 1; round <= rounds; round++)
        {
            TestNode old = await cluster.PrimaryAsync();
            TestNode target = await cluster.ReplicaAsync();
            ApiAnswer answer = await Rest.SendAsync(HttpMethod.Post, old.ApiUrl + "/switchover",
                new JsonObject { ["leader"] = old.Name, ["candidate"] = target.Name }, Wait.Seconds);
            await cluster.WholeAsync();
            // On a machine that is this busy a candidate may come too late, and the former primary is elected again: told, and tried once more.
            bool moved = answer.Status == 200;
            if (!moved)
            {
                Assert.True(await cluster.HasLapsedAsync(seen), $"a switchover failed although its candidate was not late: {answer}");
                Assert.True(++failed <= rounds, $"{failed} switchovers failed; the last: {answer}");
                round--;
            }
            JsonObject told = await Wait.ForAsync("the events", async () => (await target.GetAsync($"/events?since={seen}&limit=1000")).Json as JsonObject);
            foreach (JsonNode? record in (JsonArray)told["events"]!)
            {
                string type = (string)record!["event"]!["type"]!;
                Assert.False(type is "guard_fenced", $"switchover {round}: {record.ToJsonString()}");
            }
            seen = (long)told["last_id"]!;
            foreach (TestNode node in cluster.DataNodes)
                Assert.False(File.Exists(new GuardFiles(node.DataDirectory).Report),
                    $"switchover {round}: the guard of {node.Name} fenced");
            if (moved && (round % 10 == 0 || round == rounds)) output.WriteLine($"{round} switchovers without a fence; {failed} more did not move the primary");
            if (Environment.GetEnvironmentVariable("SWITCHOVERS_REPORT") is { Length: > 0 } report)
                await File.AppendAllTextAsync(report, $"{DateTime.UtcNow:HH:mm:ss} {round} ({failed} failed) load {File.ReadAllText("/proc/loadavg")}");
        }
    });

    private static int Number(string name, int usual) =>
        Environment.GetEnvironmentVariable(name) is { Length: > 0 } given ? int.Parse(given, CultureInfo.InvariantCulture) : usual;

    /// <summary>Processes that want a processor all the time.</summary>
    private sealed class Burners : IDisposable
    {
        private readonly List<Process> all = [];

        public Burners(int count)
        {
            for (int i = 0; i < count; i++) all.Add(Process.Start(new ProcessStartInfo("/bin/sh", ["-c", "while :; do :; done"]))!);
        }

        public void Dispose()
        {
            foreach (Process burner in all)
            {
                burner.Kill();
                burner.Dispose();
            }
        }
    }
}
