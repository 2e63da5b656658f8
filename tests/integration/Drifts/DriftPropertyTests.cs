using System.Text.RegularExpressions;
using Patroni.Raft.IntegrationTests.Setup;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Drifts;

/// <summary>The promise of docs/rehearsals.md, for the drifts of catalog.txt. README.md describes the variables.</summary>
public sealed class DriftPropertyTests
{
    private const int SampleSize = 3;
    private static readonly int Seed = int.Parse(Variable("DRIFT_SEED") ?? Variable("TEST_SAMPLE") ?? "1");
    private static readonly string? Journal = Variable("DRIFT_JOURNAL");

    [Fact]
    public async Task Drift_is_reported_with_a_next_step_or_harms_no_later_event()
    {
        Queue<List<DriftCase>> pending = new(Choose());
        List<string> failures = [];
        // One cluster serves all cases, until a failure leaves it in an unknown state.
        while (pending.Count > 0)
        {
            (List<DriftCase>? current, DriftCluster? cluster) = (null, null);
            try
            {
                await SetupCluster.RunAsync(async setup =>
                {
                    cluster = new(setup);
                    await cluster.StartAsync();
                    while (pending.TryDequeue(out current))
                    {
                        string outcome = await new DriftOracle(cluster, current).RunAsync();
                        foreach (DriftCase one in current) Record($"passed {one}: {outcome}");
                    }
                });
            }
            catch (InvalidOperationException error) when (current is not null)
            {
                failures.Add($"FAILED {string.Join('|', current)} with DRIFT_SEED={Seed}: {error.Message}\nLast seen: {cluster!.Seen?.ToJsonString()}");
                Record(failures[^1]);
            }
            finally
            {
                cluster?.Dispose();
            }
        }
        Assert.True(failures.Count == 0, string.Join('\n', failures));
    }

    private static IEnumerable<List<DriftCase>> Choose()
    {
        var random = new Random(Seed);
        DriftCase[] cases = [.. from drift in Drift.ReadCatalog() from place in drift.Places select new DriftCase(drift, place, random.Next())];
        random.Shuffle(cases);
        cases = Variable("DRIFTS") is { } pattern ? Array.FindAll(cases, one => Regex.IsMatch($"{one}", pattern)) : cases[..SampleSize];
        Assert.NotEmpty(cases);
        int[] shard = Array.ConvertAll((Variable("DRIFT_SHARD") ?? "1/1").Split('/'), int.Parse);
        string done = File.Exists(Journal) ? File.ReadAllText(Journal) : "";
        return DriftCase.Group(cases).Where((group, index) => index % shard[1] == shard[0] - 1
            && !group.All(one => done.Contains($"passed {one}:", StringComparison.Ordinal)));
    }

    private static string? Variable(string name) => Environment.GetEnvironmentVariable(name);

    /// <summary>tee appends safely while other shards write to the same file.</summary>
    private static void Record(string line)
    {
        if (Journal is not null) Shell.Run($"{DateTime.UtcNow:HH:mm:ss} {line}\n", "tee", ["-a", Journal]);
    }
}
