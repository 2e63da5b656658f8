using System.Reflection;
using System.Text.RegularExpressions;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Api.Documents;
using Patroni.Raft.Cli.Checks;
using Patroni.Raft.StateMachine.Conditions;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Lifecycle;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.UnitTests.Api;
using Patroni.Raft.UnitTests.Configuration;
using Xunit;
using static Patroni.Raft.UnitTests.Manual.GeneratedMarkdown;
using FaultTolerance = Patroni.Raft.StateMachine.Members.FaultTolerance;
using Takeover = Patroni.Raft.StateMachine.Members.Takeover;

namespace Patroni.Raft.UnitTests.Manual;

/// <summary>The reference pages list exactly what the code has, and describe every entry.</summary>
public sealed class ReferencePageTests
{
    private const string Descriptions = "tests/unit/Manual/descriptions.txt";
    private const string Events = "docs/events.md", Rules = "docs/contributing/rules.md";

    [Fact]
    public void Docs_hold_every_key_of_the_schema() => MustBe("docs/configuration.md", "keys", ConfigurationDocument.Tables());

    [Fact]
    public async Task Every_metric_is_described()
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        (_, string text) = await api.SendAsync("GET", "/metrics");
        var metrics = Regex.Matches(text, @"# HELP (?<name>\w+) (?<help>\S.*)\n(?:# (?<values>Values.*)\n)?# TYPE \w+ (?<type>\w+)");
        Assert.Empty(Captures(text, @"# TYPE (\w+)").Except(metrics.Select(static metric => metric.Groups["name"].Value)));
        // The response does not show the labels of a metric that has no series at the moment.
        var own = new RaftMetrics("main", "node1");
        var labels = typeof(RaftMetrics).GetFields(BindingFlags.Instance | BindingFlags.NonPublic).Select(field => field.GetValue(own))
            .OfType<Prometheus.Collector>().ToDictionary(static metric => metric.Name, static metric => metric.LabelNames);
        Assert.Empty(labels.Keys.Except(Captures(text, @"# TYPE (\w+)")));
        foreach (var part in metrics.GroupBy(static metric => metric.Groups["name"].Value.StartsWith("patroni_raft_", StringComparison.Ordinal)))
        {
            var rows = from metric in part
                       let name = metric.Groups["name"].Value
                       let extra = labels.GetValueOrDefault(name) is { Length: > 0 } names ? $"Labels: {Code(names)}." : metric.Groups["values"].Value
                       select $"`{name}` | {metric.Groups["type"]} | {Cell($"{metric.Groups["help"]} {extra}")}";
            MustBe("docs/metrics.md", part.Key ? "own metrics" : "Patroni metrics", Table("Metric | Type | Meaning", rows.Order(StringComparer.Ordinal)));
        }
    }

    [Fact]
    public void Every_event_type_is_described()
    {
        var fields = StateJson.Default.ClusterEvent.PolymorphismOptions!.DerivedTypes.ToDictionary(
            static type => (string)type.TypeDiscriminator!,
            static type => Code(StateJson.Default.GetTypeInfo(type.DerivedType)!.Properties
                .Where(static property => property.Get is not null).Select(static property => property.Name)));
        MustBe(Events, "event types", Table("Type | Meaning | Fields", Described("event", fields.Keys, type => $" | {fields[type]}")));
    }

    [Fact]
    public void Every_rule_of_an_event_is_described()
    {
        var transitions = typeof(Transition).Assembly.GetTypes()
            .Where(static type => type.Namespace == typeof(Transition).Namespace && !type.IsGenericType)
            .OrderBy(static type => type.Name, StringComparer.Ordinal)
            .SelectMany(StaticValues).Select(static table => table?.GetType().GetProperty("Rows")?.GetValue(table))
            .OfType<IEnumerable<Transition>>().SelectMany(static rows => rows).ToLookup(static row => row.Rule, static row => row.Reason);
        Assert.NotEmpty(transitions);
        // Events that change no lifecycle state name their rule where they are recorded.
        var others = Directory.GetFiles(Path.Combine(RepositoryFiles.Root, "src/StateMachine/Apply"), "*.cs")
            .SelectMany(static file => Captures(Read(file), @"""([a-z]+\.[a-z-]+)""")).Where(rule => !transitions.Contains(rule));
        var lines = transitions.Select(static rule => $"`{rule.Key}` | {string.Join("<br>", rule.Distinct().Select(Sentence))}");
        MustBe(Rules, "event rules", Table("Rule | Meaning", lines.Concat(Described("rule", others)).Order(StringComparer.Ordinal)));

        static string Sentence(string reason) =>
            Cell(reason.Split(' ')[0].Contains('_') ? reason : char.ToUpperInvariant(reason[0]) + reason[1..]) + ".";
    }

    [Fact]
    public void Every_rule_of_a_leader_election_is_described() => MustBe(Rules, "election rules", Table("Rule | Meaning",
        Described("election", StaticValues(typeof(VerdictRule)).OfType<VerdictRule>().Select(static rule => rule.Id)
            .Concat(Captures(Read("src/StateMachine/Narrative/WinningRule.cs"), @"""(election\.by-[a-z-]+)""")))));

    [Fact]
    public void Every_rule_of_an_agent_is_listed()
    {
        var areas = NodeRule.All.Keys.Order(StringComparer.Ordinal).ToLookup(static id => id.Split('.')[0]);
        MustBe(Rules, "agent rules",
            Table("Prefix | Area | Rules", Described("area", areas.Select(static area => area.Key), area => $" | {Code(areas[area])}")));
    }

    [Fact]
    public void Every_problem_code_is_described()
    {
        string[] codes =
        [
            .. new[] { typeof(ProblemCodes), typeof(SecurityCodes), typeof(Takeover), typeof(FaultTolerance) }
                .SelectMany(StaticValues).OfType<string>(),
            .. NodeRule.All.Values.Where(static rule => rule.Kind == RuleKind.Trouble).Select(static rule => rule.Id),
        ];
        Assert.Equal(codes.Distinct().Order(StringComparer.Ordinal), ConditionCatalog.All.Select(static kind => kind.Code));
        MustBe("docs/problems.md", "problem codes", Table("Code | Severity | Cause | Next step",
            from kind in ConditionCatalog.All
            select $"`{kind.Code}` | {kind.Severity.ToString().ToLowerInvariant()} | {kind.Cause} | {kind.NextStep}"));
        MustBe(Rules, "effects", Table("Code | Rank | Untrusted copies | Hidden by",
            from kind in ConditionCatalog.All
            where kind.Rank != Rank.None || kind.Copies != Copies.Trusted || kind.HiddenBy != HiddenBy.Nothing
            let copies = kind.Copies switch { Copies.Damaged => "Clones", Copies.BackupsDamaged => "Backups", _ => "" }
            let rank = kind.Rank == Rank.None ? "" : $"{kind.Rank.AtLevel10}"
            select $"`{kind.Code}` | {rank} | {copies} | {Code(kind.HiddenBy.Code ?? "")}"));
    }

    [Fact]
    public void A_next_step_names_the_section_of_a_page() =>
        Assert.All(ConditionCatalog.All, static kind =>
            Assert.DoesNotMatch(@"docs/[\w-]+\.md(?!#)", kind.PlainNextStep));

    [Fact]
    public void Every_alert_is_described()
    {
        SettingMap file = ConfigurationFiles.Parse(Read("packaging/prometheus/patroni-raft.rules.yml"), "rules", [])!;
        MustBe("docs/monitoring.md", "alerts", Table("Alert | Severity | Delay | Meaning | Details",
            from section in ((SettingList)file["groups"]!).Items.Cast<SettingMap>()
            from rule in ((SettingList)section["rules"]!).Items.Cast<SettingMap>()
            orderby Text(rule, "labels.severity") switch { "critical" => 0, "warning" => 1, _ => 2 }
            select $"`{Text(rule, "alert")}` | {Text(rule, "labels.severity")} | {SettingReader.Text(rule["for"])} | "
                + $"{Text(rule, "annotations.summary")} | {Text(rule, "annotations.description")}"));

        // Templates become placeholders: {{ $labels.scope }} is SCOPE, {{ $value }} is VALUE, and a value in bytes is SIZE.
        static string Text(SettingMap rule, string path) => Cell(Regex.Replace(
            Assert.IsType<SettingScalar>(rule.Find(path)).Text.Replace("{{ $value | humanize1024 }}B", "SIZE", StringComparison.Ordinal),
            @"\{\{[^$}]*\$(?:labels\.)?(\w+)[^}]*\}\}", static template => template.Groups[1].Value.ToUpperInvariant()));
    }

    [Fact]
    public void Every_check_is_described() => MustBe("docs/monitoring.md", "checks", Table("Check | Value | Warning | Critical",
        ClusterChecks.All.Select(static check => $"`{check.Name}` | {check.Description} | {Code(check.Warning)} | {Code(check.Critical)}")));

    [Fact]
    public void Every_endpoint_is_described()
    {
        MustBe("docs/rest-api.md", "endpoints", EndpointReference.Sections(isInternal: false));
        MustBe("docs/contributing/api.md", "internal endpoints", EndpointReference.Sections(isInternal: true));
        Assert.All(EndpointReference.HealthChecks, static path => Assert.Contains($"`{path}`", Read("docs/rest-api.md")));
    }

    /// <summary>A table row for each name. Fails for a name without a description, and for a description without a name.</summary>
    private static string[] Described(string kind, IEnumerable<string> names, Func<string, string>? moreCells = null)
    {
        var texts = Regex.Matches(Read(Descriptions), $@"(?m)^{kind} (\S+): (\S.*)$")
            .ToDictionary(static line => line.Groups[1].Value, static line => line.Groups[2].Value);
        string[] all = [.. names.Distinct().Order(StringComparer.Ordinal)];
        Assert.All(all, name => Assert.True(texts.ContainsKey(name), $"Add a line '{kind} {name}: ...' to {Descriptions}."));
        Assert.Empty(texts.Keys.Except(all));
        return [.. all.Select(name => $"`{name}` | {texts[name]}{moreCells?.Invoke(name)}")];
    }

    private static IEnumerable<string> Captures(string text, string pattern) =>
        Regex.Matches(text, pattern).Select(static match => match.Groups[1].Value);

    private static IEnumerable<object?> StaticValues(Type type) =>
        type.GetFields(BindingFlags.Public | BindingFlags.Static).Select(static field => field.GetValue(null))
            .Concat(type.GetProperties(BindingFlags.Public | BindingFlags.Static).Select(static property => property.GetValue(null)));
}
