using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>A switchover to a candidate whose agent answers later than all other members.</summary>
[Collection(SharedClusterCollection.Name)]
public sealed class SlowCandidateTests(SharedCluster shared)
{
    [Fact]
    public Task Named_candidate_wins_although_it_answers_last() => shared.RunAsync(async cluster =>
    {
        await using Writer writer = await Writer.StartAsync(cluster);
        await cluster.MoveAsync(async (old, candidate) =>
        {
            long events = await old.LastEventAsync();
            Task<ApiAnswer> asked;
            candidate.SignalAgent(ProcessControl.SigStop);
            try
            {
                asked = old.AskForSwitchoverAsync(candidate, Wait.Seconds);
                long openedSeconds = await old.EventTimeAsync(events, "vacancy_opened") / 1000;
                await Wait.UntilAsync("the usual wait of an election to be over", async () =>
                    (long?)(await old.GetAsync("/patroni")).Json?["dcs_last_seen"] >= openedSeconds + 3);
            }
            finally
            {
                candidate.SignalAgent(ProcessControl.SigCont);
            }

            Assert.Equal(200, (await asked).Status);
            Assert.Same(candidate, await cluster.PrimaryAsync());
        });
        await cluster.VerifyAsync(writer);
    });
}
