using Xunit;
using Xunit.Abstractions;

namespace Patroni.Raft.PropertyTests.Synchronous;

/// <summary>The order of steps of synchronous replication against a model that tries everything.</summary>
public sealed class SyncPlanProperties(ITestOutputHelper output)
{
    [Theory]
    [InlineData(4, 1, false, false, 3)]
    [InlineData(3, 2, false, true, 3)]
    [InlineData(4, 2, false, false, 2)]
    [InlineData(3, 1, true, true, 3)]
    [InlineData(4, 1, true, false, 2)]
    [InlineData(4, 2, true, false, 2)]
    public void No_order_of_steps_commits_and_elections_loses_a_commit(int standbys, int count, bool isQuorum, bool isStrict, int mostValues)
    {
        var model = new PlanModel(standbys, count, isQuorum, isStrict, mostValues);
        string? lost = model.Explore();
        output.WriteLine($"{model.States} states");
        Assert.Null(lost);
        Assert.Null(model.FindEndless());
    }
}
