using Xunit;

namespace Patroni.Raft.Simulation;

public sealed class OperationTests
{
    private const int MostSeeds = 300;

    [Theory]
    [InlineData("Operations", "rolling-restart: scheduled inspect catch-up drain restart switchover", "reinit: remove-data clone",
        "restore: restart-primary replicas")]
    [InlineData("SiteOperations", "demote-cluster: stop-primary follow", "promote-cluster: catch-up check-remote promote")]
    [InlineData("Upgrades", "upgrade: check catch-up stop-primary pg_upgrade copy-manifest start-primary members",
        "upgrade-rollback: check-reserve stop-primary promote-reserve members", "upgrade-finish: commit members")]
    public void Every_step_survives_the_loss_of_the_client_the_Raft_leader_and_its_member(string plot, params string[] kinds)
    {
        HashSet<string> missing = [.. from kind in kinds.Select(kind => kind.Split(": "))
                                      from step in kind[1].Split(' ')
                                      from victim in Nemesis.Victims
                                      select $"{kind[0]} {step} {victim}"];
        HashSet<string> listed = [.. missing];
        for (ulong seed = 1; seed <= MostSeeds && missing.Count > 0; seed++)
        {
            SimResult result = World.Run(SimOptions.Of(seed, plot: Enum.Parse<Plot>(plot)));
            Assert.True(result.Violation is null, result.Report);
            Assert.Empty(result.Losses.Except(listed));
            missing.ExceptWith(result.Losses);
        }
        Assert.Empty(missing);
    }
}
