using System.Net;
using Patroni.Raft.IntegrationTests.Setup;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Backups;

/// <summary>The clusters of the backup tests are watched for two primaries.</summary>
public sealed class SecondPrimaryTests
{
    /// <summary>The watch asks each claimant three times for one finding.</summary>
    private const int Answers = 10;

    [Fact]
    public async Task A_planted_second_primary_fails_a_scenario_that_otherwise_passes()
    {
        bool hasPassed = false;
        var failure = await Assert.ThrowsAsync<ScenarioFailedException>(() => SetupCluster.RunAsync(async cluster =>
        {
            (SetupNode a, SetupNode planted) = (cluster["a"], cluster["planted"]);
            await cluster.MustAsync(["init", "main", "--production", .. a.Options]);
            await cluster.SetUpAsync(a, "--repo", Path.Combine(cluster.Root, "repository"));

            // No agent makes this mistake, so a plain server answers for a member of the same cluster.
            using var api = new HttpListener { Prefixes = { planted.Api + "/" } };
            api.Start();
            File.Copy(a.File, planted.File);
            for (int answer = 0; answer < Answers; answer++)
                (await api.GetContextAsync().WaitAsync(TimeSpan.FromSeconds(Wait.Seconds))).Response.Close();
            hasPassed = true;
        }));

        Assert.True(hasPassed, failure.Message);
        Assert.Matches("two primaries at .* (a and planted|planted and a)", failure.Message);
    }
}
