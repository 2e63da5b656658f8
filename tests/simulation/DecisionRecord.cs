using Patroni.Raft.StateMachine.Node;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Simulation;

/// <summary>Counts how often each decision rule fires in one run. A rule that decides several turns of a node in a row fires once.</summary>
internal sealed class DecisionRecord
{
    private readonly Dictionary<NodeName, NodeRule> last = [];
    private readonly Dictionary<string, int> counts = [];

    /// <summary>The counts by rule id.</summary>
    public IReadOnlyDictionary<string, int> Counts => counts;

    public void Add(NodeName node, NodeOutput output)
    {
        NodeRule rule = output.Decision!.Rule;
        if (last.GetValueOrDefault(node) == rule) return;
        last[node] = rule;
        counts[rule.Id] = counts.GetValueOrDefault(rule.Id) + 1;
    }

    /// <summary>One row for each rule: the number of runs that reached it, and how often it fired in all.</summary>
    public static string Table(IEnumerable<IReadOnlyDictionary<string, int>> runs) => $"{"rule",-36} {"seeds",5} {"times",7}\n" + string.Concat(
        runs.SelectMany(static run => run).GroupBy(static count => count.Key).OrderBy(static rule => rule.Key, StringComparer.Ordinal)
            .Select(static rule => $"{rule.Key,-36} {rule.Count(),5} {rule.Sum(static count => count.Value),7}\n"));
}
