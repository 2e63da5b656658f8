using Xunit;

namespace Patroni.Raft.ChaosTests.HostLoss;

/// <summary>A production cluster survives the loss of one host during planned work.</summary>
[Collection("one cluster at a time")]
public sealed class HostLossTests
{
    private static readonly Series<(int Members, string Name, Func<HostLossCases, Task> Run)> Losses = new("host-loss",
    [
        (3, "AllHostsShutDown", static one => one.AllHostsShutDownAsync()),
        (3, "NoStandbyFollows", static one => one.NewPrimaryIsLostBeforeAStandbyFollowsAsync()),
        (3, "SuccessorIsStopped", static one => one.SuccessorIsStoppedDuringItsPromotionAsync()),
        (3, "SilentHost", static one => one.SwitchoverBesideASilentHostAsync()),
        (3, "Firewall", static one => one.PrimaryIsLostBehindAFirewallAsync()),
        (3, "StoppedCluster", static one => one.PrimaryIsLostWhileTheClusterIsStoppedAsync()),
        (3, "CatalogLocked", static one => one.Impaired.PrimaryIsLostWithALockAsync()),
        (3, "CatalogLockedAtStart", static one => one.Impaired.AllHostsAreLostWithALockAsync()),
        (3, "LoginRefused", static one => one.Impaired.StandbyRejectsItsAgentAsync()),
        (2, "LoginRefusedWithWitness", static one => one.Impaired.StandbyRejectsItsAgentAsync()),
        (2, "Restarts", static one => one.RestartsKeepTheOnlyStandbyAsync()),
        (2, "AllHostsShutDownWithWitness", static one => one.AllHostsShutDownAsync()),
        (2, "FirstCommit", static one => one.NewPrimaryIsLostAfterItsFirstCommitAsync()),
        (2, "Interruption", static one => one.PrimaryHasNoNetworkForAMomentAsync()),
        (2, "RollingReboot", static one => one.RollingRebootAsync()),
    ], static one => one.Name);

    private readonly Report report = new();

    /// <summary>The cases of one size share a cluster. CHAOS_TRIALS replaces them by that many seeded trials.</summary>
    [Fact]
    [Series(nameof(Losses))]
    public async Task One_host_can_be_lost()
    {
        if (Settings.Has("CHAOS_TRIALS"))
        {
            int members = Settings.Text("CHAOS_LAYOUT", "data") == "witness" ? 2 : (int)Settings.Number("CHAOS_NODES", 3);
            await ProductionCluster.RunAsync(members, RunTrialsAsync);
            return;
        }
        foreach (var group in Losses.Chosen.GroupBy(static one => one.Members))
        {
            await ProductionCluster.RunAsync(group.Key, async production =>
            {
                foreach ((_, string name, Func<HostLossCases, Task> run) in group)
                {
                    var cases = new HostLossCases(production, await production.SettleAsync());
                    report.Say($"{DateTime.UtcNow:HH:mm:ss} {name}");
                    await run(cases);
                }
                await production.SettleAsync();
            });
        }
    }

    private async Task RunTrialsAsync(ProductionCluster production)
    {
        var random = new Random((int)Settings.Number("CHAOS_SEED", 1));
        // With three voters, the machine that is renewed is already the one host that may be lost.
        Work[] possible = [.. Enum.GetValues<Work>()
            .Where(work => production.Cluster.Nodes.Count > 3 || work is not (Work.Replacement or Work.RemovalAndJoin))];
        Work[] round = Settings.Chosen(possible, static work => work.ToString());
        List<string> failures = [];
        for (int i = 0; i < Settings.Number("CHAOS_TRIALS", 0); i++)
        {
            if (i % round.Length == 0) random.Shuffle(round);
            var trial = new HostLossTrial(production, await production.SettleAsync(), new(random.Next()));
            (string result, List<string> findings) = await trial.RunAsync(round[i % round.Length]);
            report.Say($"{DateTime.UtcNow:HH:mm:ss} trial {i + 1}: {result}"
                + string.Concat(findings.Select(static finding => $"\n  FINDING {finding}")));
            failures.AddRange(findings);
        }
        Assert.True(failures.Count == 0, report.ToString());
    }
}
