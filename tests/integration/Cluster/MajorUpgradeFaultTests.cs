using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;
using Xunit.Abstractions;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>
/// Kills a host, an agent or pg_upgrade in each step of a major upgrade, in synchronous mode and under write load. The cluster must
/// accept writes while the victim is down, and end on one version with every acknowledged commit.
/// </summary>
public abstract class MajorUpgradeFaults(ITestOutputHelper output)
{
    private static readonly string[] Steps = ["check", "stop-primary", "pg_upgrade", "copy-manifest", "start-primary"];
    private const int From = 15, To = 17;

    private protected static Series<(string Victim, string Step)> FaultsOf(params string[] victims) => new("upgrade-fault",
        from victim in victims from step in victim.EndsWith("pg_upgrade") ? ["pg_upgrade"] : Steps select (victim, step),
        static fault => $"{fault.Victim.Replace(' ', '-')}/{fault.Step}");

    private protected async Task StrikeEveryStepAsync(Series<(string Victim, string Step)> faults)
    {
        await using TestCluster cluster = await UpgradedCluster.CreateAsync(new() { Ttl = 8, RetryTimeout = 3 }, From, To, $"postgresql/{From}/main");
        cluster.Document["bootstrap"]!["dcs"]!["synchronous_mode"] = true;
        cluster.Document["bootstrap"]!["dcs"]!["synchronous_node_count"] = 2;
        cluster.Document["postgresql"]!["basebackup"] = new JsonArray(new JsonObject { ["checkpoint"] = "fast" });
        cluster.Document["postgresql"]!["pg_ctl_timeout"] = 30;
        cluster.WriteFile();
        await cluster.FormAndRunAsync(async () =>
        {
            foreach ((string victim, string step) in faults.Chosen) await StrikeAsync(cluster, victim, step);
            Assert.Empty(cluster.Leftovers());
        });
    }

    private async Task StrikeAsync(TestCluster cluster, string victim, string step)
    {
        await Wait.UntilAsync("two synchronous standbys", async () => (await cluster.WhereAsync(static node => node.PassesAsync("/sync"))).Length == 2);
        TestNode primary = await cluster.PrimaryAsync(), standby = cluster.Nodes.First(node => node != primary),
            reserve = cluster.Nodes.Last(node => node != primary);
        TestNode target = victim switch { "standby" => standby, "reserve" => reserve, _ => primary }, witness = target == reserve ? standby : reserve;
        await using Writer writer = await Writer.StartAsync(cluster);
        await primary.SqlAsync("DROP TABLE IF EXISTS fleeting; CREATE UNLOGGED TABLE fleeting AS SELECT 1");
        var request = new JsonObject { ["kind"] = "upgrade", ["parameters"] = new JsonObject { ["to"] = To, ["reserve"] = reserve.Name } };
        long id = (long)(await Wait.ForAsync("the upgrade to start", async () =>
            await Rest.SendAsync(HttpMethod.Post, witness.ApiUrl + "/operations", request) is { Status: 202 } answer ? answer.Json
                : null))["operation"]!["id"]!;
        async Task<JsonNode?> OperationAsync() => (await witness.GetAsync($"/operations/{id}")).Json;
        // A step may be over before it is seen. The fault then hits a later one.
        await Wait.UntilAsync($"the step {step}", async () => await OperationAsync() is { } now
            && ((string?)now["status"] != "running" || (string?)now["step"] == "members"
                || Array.IndexOf(Steps, (string?)now["step"]) >= Array.IndexOf(Steps, step)));

        if (victim.EndsWith("pg_upgrade"))
        {
            // The old server then runs for pg_upgrade, and must get a clean shutdown.
            await Wait.UntilAsync("pg_upgrade to start the old server", () => ProcessControl.PostmasterOf(primary.DataDirectory) is not null);
            foreach (int process in ProcessControl.WorkingIn(primary.DataDirectory + ".upgrade"))
                ProcessControl.Signal(process, victim == "pg_upgrade" ? ProcessControl.SigKill : ProcessControl.SigStop);
        }
        else if (victim == "agent")
        {
            target.KillAgent();
            target.Start();
        }
        else CrashHost(cluster, target);

        JsonNode ended = await Wait.ForAsync("the end of the upgrade", async () =>
            await OperationAsync() is { } now && (string?)now["status"] != "running" ? now : null);
        output.WriteLine($"{victim} in {step}: {ended["status"]} in {ended["step"]}: {ended["result"]}");
        await writer.MoreAsync(5);
        target.Start();
        bool isCommitted = (string?)ended["step"] is "start-primary" or "members";
        if (isCommitted)
        {
            await Wait.UntilAsync("a primary and a standby of the new version", async () => await cluster.FindPrimaryAsync() is not null
                && (await cluster.WhereAsync(static async node => await node.MajorAsync() == To && await node.StreamsAsync())).Length == 1);
            await writer.StopAsync();
            Assert.Equal(writer.AcknowledgedRows.Count, await (await cluster.PrimaryAsync())
                .SqlAsync<long>($"SELECT count(*) FROM written WHERE id IN ({string.Join(',', writer.AcknowledgedRows)})"));
            Assert.Null(await reserve.MajorAsync());
            await Wait.UntilAsync("the reserve to be ready", async () => (await cluster.CommandAsync("upgrade", "rollback", "--check")).ExitCode == 0);
            // A crashed reserve counts as alive until its ttl ends, which may be before its new agent reports. The rollback then changes nothing.
            Printed rollback = await Wait.ForAsync("the reserve's agent to report", async () => await cluster.UpgradeAsync(null, "rollback") is var printed
                && printed.Error.Contains($"the agent of the reserve {reserve.Name} is not reporting", StringComparison.Ordinal) ? null : printed);
            Assert.True(rollback.ExitCode == 0, rollback.ToString());
            await cluster.UpgradeAsync(0, "finish");
        }
        else await cluster.VerifyAsync(writer);
        await cluster.AllRunAsync(From);
        if (victim.EndsWith("pg_upgrade")) Assert.Equal(1, await primary.SqlAsync<long>("SELECT count(*) FROM fleeting"));
        await Wait.UntilAsync("the working directories to be deleted", () => cluster.Leftovers().Length == 0);
    }

    /// <summary>The servers of pg_upgrade work in other directories, and the data directory may move at this moment.</summary>
    private static void CrashHost(TestCluster cluster, TestNode node)
    {
        node.Crash();
        foreach (string directory in new[] { node.DataDirectory + ".upgrade", node.DataDirectory + ".upgrade/data" }) ProcessControl.KillAllIn(directory);
        cluster.FindData();
        node.Crash();
    }
}

public sealed class MajorUpgradePrimaryFaultTests(ITestOutputHelper output) : MajorUpgradeFaults(output)
{
    private static readonly Series<(string, string)> Faults = FaultsOf("pg_upgrade", "hung pg_upgrade", "agent", "primary");

    [Fact]
    [Series(nameof(Faults))]
    public Task Upgrade_survives_the_loss_of_the_primary_its_agent_and_pg_upgrade() => StrikeEveryStepAsync(Faults);
}

public sealed class MajorUpgradeStandbyFaultTests(ITestOutputHelper output) : MajorUpgradeFaults(output)
{
    private static readonly Series<(string, string)> Faults = FaultsOf("standby", "reserve");

    [Fact]
    [Series(nameof(Faults))]
    public Task Upgrade_survives_the_loss_of_each_standby() => StrikeEveryStepAsync(Faults);
}
