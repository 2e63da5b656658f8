using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Patroni.Raft.StateMachine.Conditions;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Api;

/// <summary>Prometheus itself reads a live cluster, the alerts and the panels that the product ships.</summary>
[Collection(ApiClusterCollection.Name)]
public sealed class PrometheusTests(ApiCluster api)
{
    /// <summary>The codes whose alert reads another metric. The tests of the rules cover these alerts.</summary>
    private static readonly Dictionary<string, string> OwnAlerts = new()
    {
        ["archive.gap"] = "ArchiveGap", ["availability.no-candidate"] = "NoFailoverCandidate",
        ["availability.no-eligible-member"] = "NoFailoverCandidate", ["backup.not-set-up"] = "NoBackups",
        ["certificate.trouble"] = "CertificateTrouble", ["disk.trouble"] = "DiskTrouble", ["lease.overdue"] = "NoPrimary",
        ["member.absent"] = "NodeDown", ["primary.stalled"] = "PrimaryStalled", ["quorum.lost"] = "NoQuorum",
        ["replication.not-streaming"] = "NotStreaming", ["stall.fence"] = "PrimaryStalled", ["stall.restart"] = "PrimaryStalled",
        ["stall.shutdown"] = "PrimaryStalled", ["stall.stop"] = "PrimaryStalled", ["standby.remote-silent"] = "SiteCutOff",
        ["sync.blocked"] = "CommitsBlocked",
    };

    /// <summary>Choices of the setup. The displays and <c>check cluster_conditions</c> report them, and no alert does.</summary>
    private static readonly string[] Choices =
    [
        "availability.shared-host", "availability.site-loss", "availability.too-few-nodes",
        "security.sample-api-password", "security.weak-raft-password",
    ];

    private static readonly string[] Risks =
        ["archive.replaced", "certificate.mixed", "config.differs", "sync.not-waiting", "vip.differs"];

    [Fact]
    public async Task The_alerts_ring_when_they_should()
    {
        await Shell.MustAsync("promtool", "check", "rules", PrometheusServer.Rules);
        await TestRulesAsync(Path.ChangeExtension(PrometheusServer.Rules, "test.yml"));
    }

    [Fact]
    public Task Every_code_of_the_catalog_fires_an_alert_of_its_severity() => api.RunAsync(async cluster =>
    {
        string rules = await File.ReadAllTextAsync(PrometheusServer.Rules), file = Path.Combine(cluster.Root, "codes.yml");
        Assert.All(OwnAlerts.Values, alert => Assert.Contains($"alert: PatroniRaft{alert}\n", rules, StringComparison.Ordinal));
        IEnumerable<string> input =
            from kind in ConditionCatalog.All
            from series in SeriesOf(kind)
            select $"{{series: '{series}', values: '1x40'}}";
        IEnumerable<string> expected =
            from kind in ConditionCatalog.All
            let alert = AlertOf(kind)
            where alert is not null
            select $$"""{labels: '{scope="{{kind.Code}}",alertname="PatroniRaft{{alert}}"}', value: 1}""";
        // The inhibit rules drop the warning of a code that also has a critical alert.
        const string Firing = """ALERTS{alertstate="firing",severity="critical"} or on (scope) ALERTS{alertstate="firing"}""";
        await File.WriteAllTextAsync(file, $$"""
            rule_files: [{{PrometheusServer.Rules}}]
            tests:
              - interval: 1m
                input_series: [{{string.Join(", ", input)}}]
                promql_expr_test:
                  - {expr: 'count by (scope, alertname) ({{Firing}})', eval_time: 40m, exp_samples: [{{string.Join(", ", expected)}}]}
            """);
        await TestRulesAsync(file);
    });

    [Fact]
    public Task A_live_cluster_fills_every_panel_and_rings_no_alert() => api.RunAsync(async cluster =>
    {
        await using var prometheus = new PrometheusServer(cluster.Nodes.Select(static node => node.ApiPort));
        foreach ((_, string query, bool mayBeEmpty) in PrometheusServer.Panels(TestCluster.Scope))
        {
            // ProductionMonitoringTests has a cluster that fills these panels too. Here, their queries must only be valid.
            if (mayBeEmpty) await prometheus.QueryAsync(query);
            else await prometheus.HasAsync(query);
        }
        await prometheus.EvaluatesAsync();
        await prometheus.AssertNothingCriticalHasFiredAsync();
    });

    /// <summary>The series with which agents export a code. Each code has a cluster of its own.</summary>
    private static IEnumerable<string> SeriesOf(ConditionKind kind)
    {
        string labels = $"scope=\"{kind.Code}\",name=\"n1\",code=\"{kind.Code}\"";
        yield return $"patroni_raft_condition{{{labels},status=\"problem\",level=\"{kind.Severity.ToString().ToLowerInvariant()}\"}}";
        bool isOfCluster = kind.Code.Split('.')[0] is "availability" or "path" or "security" || Risks.Contains(kind.Code)
            || kind.Code is "backup.not-set-up" or "lease.overdue" or "member.absent" or "primary.impaired";
        if (!isOfCluster) yield return $"patroni_raft_{(IsOfBackups(kind) ? "backup_" : "")}problem{{{labels}}}";
    }

    private static bool IsOfBackups(ConditionKind kind) => kind.Code.Split('.')[0] is "backup" or "verify";

    private static string? AlertOf(ConditionKind kind) => kind switch
    {
        // The released warning fires beside their own alerts, and an inhibit rule drops it.
        { Code: "archive.gap" or "quorum.lost" } => "MemberProblem",
        _ when OwnAlerts.ContainsKey(kind.Code) || Choices.Contains(kind.Code) => null,
        { Code: "primary.impaired" } => "PrimaryImpaired",
        { Code: "disk.low" } => "DiskLow",
        { Code: "path.broken" } => "ClientPathBroken",
        { Code: "path.none" } => "NoClientPath",
        { Severity: Severity.Critical } => "CriticalProblem",
        _ when IsOfBackups(kind) => "BackupProblem",
        _ when Risks.Contains(kind.Code) => "RiskySetting",
        { Severity: Severity.Warning } => "MemberProblem",
        _ => null,
    };

    private static async Task TestRulesAsync(string file)
    {
        Printed tested = await Shell.RunAsync("promtool", ["test", "rules", file], seconds: 300);
        Assert.True(tested.ExitCode == 0, tested.Output + tested.Error);
    }
}
