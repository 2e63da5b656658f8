using Patroni.Raft.StateMachine.Reasons;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>No decision rule goes untested.</summary>
public sealed class RuleCoverageTests
{
    /// <summary>These files only classify the rules.</summary>
    private static readonly string[] Lists = ["WaitingRuleTests.cs", "NodeRuleTests.cs"];

    private static readonly HashSet<string> Simulated = [.. Directory.GetFiles(Path.Combine(RepositoryFiles.Root, "tests", "simulation", "rules"))
        .SelectMany(File.ReadLines).Select(static row => row.Split(' ')[0])];

    [Fact]
    public void The_simulation_reaches_nine_rules_in_ten() => Assert.InRange(NodeRule.All.Keys.Count(Simulated.Contains) / (double)NodeRule.All.Count, 0.9, 1);

    [Fact]
    public void Every_rule_is_reached_by_the_simulation_or_named_by_a_unit_test()
    {
        string tests = string.Concat(Directory.GetFiles(Path.Combine(RepositoryFiles.Root, "tests", "unit", "StateMachine"), "*.cs")
            .Where(static path => !Lists.Contains(Path.GetFileName(path))).Select(File.ReadAllText));

        Assert.DoesNotContain(NodeRule.All.Keys, id => !Simulated.Contains(id) && !tests.Contains($"\"{id}\"", StringComparison.Ordinal));
    }
}
