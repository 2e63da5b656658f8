using Patroni.Raft.StateMachine.Reasons;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>No decision rule goes untested.</summary>
public sealed class RuleCoverageTests
{
    /// <summary>These files only classify the rules.</summary>
    private static readonly string[] Lists = ["WaitingRuleTests.cs", "NodeRuleTests.cs"];

    [Fact]
    public void Every_rule_is_reached_by_the_simulation_or_named_by_a_unit_test()
    {
        HashSet<string> simulated = [.. Directory.GetFiles(Path.Combine(RepositoryFiles.Root, "tests", "simulation", "rules"))
            .SelectMany(File.ReadLines).Select(static row => row.Split(' ')[0])];
        string tests = string.Concat(Directory.GetFiles(Path.Combine(RepositoryFiles.Root, "tests", "unit", "StateMachine"), "*.cs")
            .Where(static path => !Lists.Contains(Path.GetFileName(path))).Select(File.ReadAllText));

        Assert.DoesNotContain(NodeRule.All.Keys, id => !simulated.Contains(id) && !tests.Contains($"\"{id}\"", StringComparison.Ordinal));
    }
}
