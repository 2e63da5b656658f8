using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Backups;
using Patroni.Raft.IntegrationTests.Setup;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Api;

/// <summary>A cluster from <c>init --production</c>, as Prometheus and a colleague without passwords see it.</summary>
public sealed class ProductionMonitoringTests
{
    private const string Blame = "only . of . voters|does not respond|no response|remove it|join --replace|(?m:^failed)";

    [Fact]
    public Task Monitoring_needs_no_password_and_blames_only_a_lost_host() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode primary, SetupNode standby, SetupNode witness) = (cluster["n1"], cluster["n2"], cluster["n3"]);
        string token = SetupCluster.TokenIn(await cluster.MustAsync(["init", "main", "--production", .. primary.Options]));
        await cluster.MustAsync(["join", token, .. standby.Options]);
        await cluster.MustAsync(["join", token, "--witness", .. witness.WitnessOptions]);
        await using var prometheus = new PrometheusServer([primary.ApiPort, standby.ApiPort, witness.ApiPort]);

        Assert.Matches(@"^[^\n]*\[backup\.not-set-up\]$", await cluster.WarningsAsync(primary));
        await prometheus.HasAsync(PrometheusServer.Panels("main").Single(static panel => panel.Title == "Conditions").Query);

        await cluster.SetUpAsync(primary, "--repo", Path.Combine(cluster.Root, "repository"));
        await cluster.BackupAsync(primary, "verify");
        await cluster.ListAsync(primary);
        foreach (var panel in PrometheusServer.Panels("main").Where(static panel => panel is { MayBeEmpty: true, Title: not "Conditions" }))
            await prometheus.HasAsync(panel.Query);
        await standby.IsQuorumStandbyAsync();
        await prometheus.IsSilentAsync("severity!=\"info\"");

        await LookAsync(cluster, primary, standby);
        await cluster.MustAsync("switchover", "--candidate", standby.Name, "--force", "--reason", "kernel update", "-c", primary.File);
        Assert.Matches("requested by .*: kernel update", (await cluster.MustAsync("explain", "-c", primary.File)).Output);
        Assert.DoesNotContain("kernel update", (await standby.GetAsync("/explain")).Body, StringComparison.Ordinal);
        await primary.IsQuorumStandbyAsync();
        await prometheus.AssertNothingCriticalHasFiredAsync();

        await LoseHostAsync(cluster, lost: primary, survivor: standby);
    });

    /// <summary>Follows "Read-only access" in docs/security.md.</summary>
    private static async Task LookAsync(SetupCluster cluster, SetupNode primary, SetupNode entry)
    {
        string file = Path.Combine(cluster.Root, "patronictl.yaml"), roots = Path.Combine(cluster.Root, "ca.crt");
        async Task<string> RunAsync(string command, int exitCode)
        {
            Printed printed = await cluster.TryAsync([.. command.Split(' '), "-c", file]);
            Assert.True(printed.ExitCode == exitCode, $"{command}: {printed.Output}{printed.Error}");
            Assert.DoesNotMatch(Blame, printed.Output + printed.Error);
            return printed.Output + printed.Error;
        }

        await File.WriteAllTextAsync(file, "scope: main\n");
        foreach ((string command, int exitCode) in new[] { ("doctor", 0), ("backup list", 0), ("check replication_slots", 3) })
            Assert.Contains("is not trusted", await RunAsync($"{command} -d {entry.Api}", exitCode), StringComparison.Ordinal);

        await File.WriteAllTextAsync(roots, (await cluster.MustAsync("tls", "show", "-c", primary.File)).Output);
        await File.WriteAllTextAsync(file, $"scope: main\nctl:\n  cacert: {roots}\n");
        string address = $"-d https://127.0.0.1:{entry.ApiPort}";
        foreach (string command in (string[])["list", "explain", "events", "slots", "raft status", "check replication_slots", "show-config"])
            Assert.DoesNotContain("not checked:", await RunAsync($"{command} {address}", 0), StringComparison.Ordinal);
        Assert.Contains("Recovery window: 2", await RunAsync($"backup list {address}", 0), StringComparison.Ordinal);
        Assert.Contains("this command has no credentials", await RunAsync($"doctor {address}", 0), StringComparison.Ordinal);
        Assert.Contains("401", await RunAsync($"pause {address}", 1), StringComparison.Ordinal);
    }

    /// <summary>The console shows the conditions of <c>GET /cluster</c> that have no <c>hidden_by</c>.</summary>
    private static async Task LoseHostAsync(SetupCluster cluster, SetupNode lost, SetupNode survivor)
    {
        await lost.CrashAsync();
        JsonArray conditions = await Wait.ForAsync("the absence of the lost host", async () =>
            (await survivor.GetAsync("/cluster")).Json?["raft"]?["conditions"] is JsonArray all
            && all.Any(static one => (string?)one!["code"] == "member.absent") ? all : null);
        Assert.Equal("member.absent", (string?)conditions[0]!["code"]);
        Assert.DoesNotContain(conditions, static one => (string?)one!["status"] == "not_checked" && one["hidden_by"] is null);
        Printed list = await cluster.MustAsync("list", "-c", survivor.File);
        Assert.Contains("absent", list.Output, StringComparison.Ordinal);
        Assert.DoesNotContain("firewall", list.Output + list.Error, StringComparison.Ordinal);
    }
}
