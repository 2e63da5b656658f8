using Patroni.Raft.ChaosTests.Cluster;
using Xunit;

namespace Patroni.Raft.ChaosTests.PowerCuts;

/// <summary>
/// A major upgrade. A cut before its commit cancels it, and the repeated command makes all writes again. Each attempt,
/// and <c>upgrade finish</c>, is therefore a stage with its own cut.
/// </summary>
internal sealed class UpgradeProcedure(Trial trial)
{
    private const int MostAttemptsWithCut = 8;
    private readonly SweepCluster cluster = trial.Cluster;
    private readonly string programs = Settings.Text("CHAOS_NEW_BIN_DIR", "");
    private string major = "";

    public async Task RunAsync()
    {
        major = (await Shell.MustAsync(Path.Combine(programs, "postgres"), "--version")).Split(' ')[2].Split('.')[0];
        for (int attempt = 1; !await TryUpgradeAsync(attempt); attempt++)
        {
            cluster.Reserve = null;
            await cluster.VerifyAsync();
        }

        ChaosNode primary = await cluster.SettleAsync(), reserve = cluster.Reserve!;
        ChaosNode standby = cluster.Members.First(node => node != primary && node != reserve);
        trial.Watch(("finish-primary", primary), ("finish-standby", standby), ("finish-reserve", reserve));
        await trial.CommandAsync(
            () => cluster.RunAsync(primary, "upgrade", "finish", "--force"), () => IsUpgradedAsync(reserve));
        cluster.Reserve = null;
        await trial.EndAsync();
        foreach (ChaosNode node in cluster.Members)
            await Wait.UntilAsync($"version {major} on {node.Name}", () => IsUpgradedAsync(node));
    }

    private async Task<bool> TryUpgradeAsync(int attempt)
    {
        (ChaosNode primary, ChaosNode standby, ChaosNode reserve) = await Procedure.RolesAsync(trial);
        cluster.Reserve = reserve;
        // A cluster can take only one cut after the commit, so each run tries a late cut in its second attempt.
        trial.Watch(
            attempt > MostAttemptsWithCut ? [] : [("primary", primary), ("standby", standby), ("reserve", reserve)],
            takesLatestCut: attempt == 2);
        Printed printed = await cluster.RunAsync(
            primary, "upgrade", "--to", major, "--bin-dir", programs, "--reserve", reserve.Name, "--force");
        Assert.True(printed.ExitCode == 0 || trial.WasCut, $"The command failed without a power cut: {printed}");
        bool isUpgraded = await IsUpgradedAsync(await trial.EndAsync());
        Assert.True(isUpgraded || printed.ExitCode != 0, $"The command succeeded without an upgrade: {printed}");
        return isUpgraded;
    }

    private async Task<bool> IsUpgradedAsync(ChaosNode node) =>
        (await node.TrySqlAsync("SHOW server_version_num") as string)?[..2] == major;
}
