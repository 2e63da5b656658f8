using Patroni.Raft.IntegrationTests.Setup;
using Patroni.Raft.StateMachine.Values;
using Xunit;
using Xunit.Abstractions;

namespace Patroni.Raft.IntegrationTests.Drifts;

/// <summary>The promise of docs/monitoring.md, for the drifts of catalog.txt. DRIFT_SEED chooses other nodes and events.</summary>
public sealed class DriftPropertyTests(ITestOutputHelper output)
{
    private static readonly int Seed = int.Parse(Environment.GetEnvironmentVariable("DRIFT_SEED") ?? "1");

    // The seed of a case depends only on its name, so a new drift changes no other case.
    private static readonly Series<DriftCase> Drifts = new("drift",
        from drift in Drift.ReadCatalog()
        from place in drift.Places
        select new DriftCase(drift, place, (int)StableHash.Of($"{Seed} {drift.Name} {place}")));

    [Fact]
    [Series(nameof(Drifts))]
    public async Task Drift_is_reported_with_a_next_step_or_harms_no_later_event()
    {
        Queue<List<DriftCase>> pending = new(DriftCase.Group(Drifts.Chosen));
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
                        foreach (DriftCase one in current) output.WriteLine($"{one}: {outcome}");
                    }
                });
            }
            catch (ScenarioFailedException error) when (current is not null)
            {
                failures.Add($"FAILED {string.Join('|', current)} with DRIFT_SEED={Seed}: {error.Message}\nLast seen: {cluster!.Seen?.ToJsonString()}");
            }
            finally
            {
                cluster?.Dispose();
            }
        }
        Assert.True(failures.Count == 0, string.Join('\n', failures));
    }
}
