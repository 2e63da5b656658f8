using Patroni.Raft.ChaosTests.Cluster;
using Xunit;

namespace Patroni.Raft.ChaosTests.HostLoss;

/// <summary>Moments at which the loss of one host is most dangerous. Each case begins on a healthy cluster.</summary>
internal sealed class HostLossCases(ProductionCluster production, ChaosNode primary)
{
    private readonly ChaosCluster cluster = production.Cluster;
    private readonly ChaosNode standby = production.Cluster.DataNodes.First(node => node != primary);

    public ImpairedStandbyCases Impaired => new(production, primary);

    /// <summary>The standbys stop first, and the primary stops while they leave the synchronous set.</summary>
    public async Task AllHostsShutDownAsync()
    {
        Task[] others = [.. cluster.Nodes.Except([primary]).Select(ProductionCluster.StopAsync)];
        await Wait.UntilAsync("the standby to announce its stop", async () => !standby.AgentRuns
            || (await primary.GetAsync("/cluster")).Body.Contains("\"nosync\": true", StringComparison.Ordinal));
        await Task.WhenAll([.. others, ProductionCluster.StopAsync(primary)]);
        production.Lose(primary);
        Array.ForEach(production.Present, production.Start);
        await production.ServesAsync();
    }

    public async Task NewPrimaryIsLostBeforeAStandbyFollowsAsync()
    {
        cluster.Network.RefusePostgres(standby.Number);
        Task switchover = primary.AskForSwitchoverAsync(standby, Wait.Seconds);
        await Wait.UntilAsync($"{standby.Name} to be the primary", standby.IsPrimaryAsync);
        production.Lose(standby);
        await production.ServesAsync();
        await switchover;
    }

    public async Task SuccessorIsStoppedDuringItsPromotionAsync()
    {
        string wal = Path.Combine(standby.DataDirectory, "pg_wal");
        int logged = File.ReadAllText(standby.Log).Length;
        var promoting = new TaskCompletionSource();
        using var histories = new FileSystemWatcher(wal, "*.history") { EnableRaisingEvents = true };
        histories.Renamed += (_, _) =>
        {
            standby.SignalAgent(ProcessControl.SigTerm);
            promoting.TrySetResult();
        };
        Task switchover = primary.AskForSwitchoverAsync(standby, Wait.Seconds);
        await promoting.Task.WaitAsync(TimeSpan.FromSeconds(Wait.Seconds));
        histories.EnableRaisingEvents = false;
        await standby.AgentExitAsync();
        await production.ServesAsync();
        await switchover;
        await production.SettleAsync();
        Assert.DoesNotContain("cloning from", File.ReadAllText(standby.Log)[logged..], StringComparison.Ordinal);
    }

    public async Task SwitchoverBesideASilentHostAsync()
    {
        production.Lose(cluster.DataNodes.Except([primary, standby]).First());
        await primary.SqlAsync("SELECT pg_logical_emit_message(true, 'fill', repeat('x', 1000000)) FROM generate_series(1, 12)");
        await ReplicaCheck.CatchUpAsync(primary, [standby], Wait.Seconds);
        ApiAnswer answer = await primary.AskForSwitchoverAsync(standby, Wait.Seconds);
        await production.ServesAsync();
        Assert.True(await standby.IsPrimaryAsync(), $"the switchover failed: {answer}");
    }

    /// <summary>One firewall rule cuts both standbys from the primary's port, and the clients keep writing.</summary>
    public async Task PrimaryIsLostBehindAFirewallAsync()
    {
        await production.TakeSetChangesAsync();
        cluster.Network.RefusePostgres(primary.Number);
        await Wait.UntilAsync("a standby to take over", async () => await cluster.FindPrimaryAsync() is { } found && found != primary);
        production.Lose(primary);
        await production.ServesAsync();
        Assert.DoesNotContain(await production.TakeSetChangesAsync(), static change => !change.Protects);
    }

    /// <summary>With a witness, the only possible standby is the former primary.</summary>
    public async Task NewPrimaryIsLostAfterItsFirstCommitAsync()
    {
        Task switchover = primary.AskForSwitchoverAsync(standby, Wait.Seconds);
        await Wait.UntilAsync($"a commit on {standby.Name}",
            async () => await standby.TrySqlAsync("INSERT INTO served DEFAULT VALUES RETURNING true") is true);
        production.Lose(standby);
        await production.ServesAsync();
        await switchover;
    }

    public async Task PrimaryIsLostWhileTheClusterIsStoppedAsync()
    {
        await MustAsync("stop-cluster", "--force");
        production.Lose(primary);
        Task<TimeSpan?> outage = production.OutageAsync(ProductionCluster.BoundAfterStart);
        await MustAsync("start-cluster", "--timeout", "150");
        Assert.NotNull(await outage);
    }

    /// <summary>No commit is left on the primary alone, so its host could be lost at any moment.</summary>
    public async Task RestartsKeepTheOnlyStandbyAsync()
    {
        await production.TakeSetChangesAsync();
        Printed restart = await MustAsync("restart", ProductionProfile.Scope, standby.Name, "--force");
        Assert.Contains("commits wait", restart.ToString(), StringComparison.Ordinal);
        await production.SettleAsync();
        await MustAsync("restart", ProductionProfile.Scope, primary.Name, "--force");
        await production.SettleAsync();
        Assert.DoesNotContain(await production.TakeSetChangesAsync(), static change => !change.Protects);
    }

    public async Task PrimaryHasNoNetworkForAMomentAsync()
    {
        await production.TakeSetChangesAsync();
        cluster.Network.Unplug(primary.Number);
        await Task.Delay(TimeSpan.FromSeconds(4));
        cluster.Network.Plug(primary.Number);
        Assert.Same(primary, await production.SettleAsync());
        Assert.DoesNotContain(await production.TakeSetChangesAsync(), static change => !change.Protects);
    }

    /// <summary>The primary stops as soon as the API of the rebooted standby answers, and stays away.</summary>
    public async Task RollingRebootAsync()
    {
        await ProductionCluster.StopAsync(standby);
        await production.ServesAsync();
        production.Start(standby);
        await Wait.UntilAsync($"the API of {standby.Name}", async () => (await standby.GetAsync("/liveness")).Status != 0);
        await ProductionCluster.StopAsync(primary);
        production.Lose(primary);
        await production.ServesAsync();
    }

    private async Task<Printed> MustAsync(params string[] arguments)
    {
        Printed printed = await production.CommandAsync(standby, arguments);
        Assert.True(printed.ExitCode == 0, printed.ToString());
        return printed;
    }
}
