using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Setup;
using Patroni.Raft.Api.Endpoints;
using Patroni.Raft.Postgres;
using Xunit;

namespace Patroni.Raft.UnitTests.Api;

/// <summary>The checks of <c>doctor</c> on a machine that hangs.</summary>
public sealed class InspectionTests
{
    [Fact]
    public async Task A_hung_check_becomes_a_failure()
    {
        var hung = new TaskCompletionSource<NodeConfiguration>();
        (_, Finding[] findings) = await InspectionEndpoints.CheckInTimeAsync(new HungNode(hung.Task), false, TimeSpan.FromMilliseconds(10), default);
        hung.SetCanceled();
        Assert.True(findings is [{ Check: "machine", Status: Finding.Failed }]);
    }

    private sealed class HungNode(Task<NodeConfiguration> read) : ILocalNode
    {
        public NodeConfiguration Configuration => read.Result;

        public PostgresSettings? Postgres => null;
    }
}
