using System.Text.RegularExpressions;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.CommandLine;

/// <summary><c>docs/standby-cluster.md</c>: bash runs its commands in their order, against two clusters.</summary>
public sealed partial class SiteDocumentTests
{
    [Fact]
    public Task Every_command_does_what_the_page_says() => TestCluster.RunAsync(new() { Scope = "first", DataNodes = 2 }, async first =>
    {
        await using var second = new TestCluster(SecondSite.Options(SecondSite.Behind(first), nodes: 2));
        using var product = new ProductOnPath("patronictl", "patroni-raft");
        File.Copy(first.File, Path.Combine(product.Directory, "first.yml"));
        File.Copy(second.File, Path.Combine(product.Directory, "second.yml"));
        await second.RunAsync(async () =>
        {
            foreach (TestNode node in second.Nodes) node.Start();
            await second.FollowsAsync();
            TestNode leader = await second.StandbyLeaderAsync();
            var variables = new Dictionary<string, string> { ["HOSTS"] = "127.0.0.1", ["PORT"] = $"{leader.PostgresPort}" };
            IReadOnlyList<RunbookStep> steps = Runbook.Read(await File.ReadAllTextAsync(RunbookRunner.PathOf("standby-cluster.md")));
            Assert.True(steps.Count > 4);
            foreach (RunbookStep step in steps)
            {
                (int code, string output, string? difference) = await RunbookRunner.StepAsync(step, product, variables);
                Assert.True(code == 0, $"standby-cluster.md:{step.Line}: '{step.Command}' ended with {code}: {output}");
                if (difference is not null) Assert.Fail($"standby-cluster.md:{step.Line}: {difference}\nall of it:\n{output}");
                // The operator copies the token from the output of demote-cluster.
                if (Token().Match(output) is { Success: true } token) variables.TryAdd("TOKEN", token.Groups[1].Value);
            }
        });
    });

    [GeneratedRegex(@"--token (\d+:\d+:[0-9A-F]+/[0-9A-F]+)")]
    private static partial Regex Token();
}
