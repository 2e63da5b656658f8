using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Operations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>The restart of one member, and what the operator is told about it.</summary>
public sealed class SingleRestartTests
{
    private static readonly NodeName A = new("a"), B = new("b");

    [Theory]
    [InlineData("a b", NodeRequest.Restart, "operator.restart")]
    [InlineData("a b c", NodeRequest.Restart, "sync.leave")]
    [InlineData("a b", NodeRequest.Reinitialize, "sync.leave")]
    public void Only_standby_stays_synchronous_for_a_restart(string members, NodeRequest request, string rule)
    {
        TestCluster cluster = TestCluster.LedWith("""{"synchronous_mode":true}""", members.Split(' ')).WithOwnConnections();
        foreach (string name in members.Split(' ')[1..]) cluster.Streams(name);
        cluster.Accept(cluster.Sync(0, "b"));
        NodeView view = cluster.View(B, new StandbyServer(new(1), new(1000), new(1000), A, true, []));

        Assert.Equal(rule, NodeDecisions.Decide(view with { Request = new() { Kind = request } }).Rule.Id);
        Assert.Equal(members == "a b", OnlyStandby.Warning(cluster.State, cluster.State.Members[B]) is not null);
    }

    [Theory]
    [InlineData("max_connections", "50", "b")]
    [InlineData("max_locks_per_transaction", "50", "b")]
    [InlineData("max_prepared_transactions", "50", "b")]
    [InlineData("max_wal_senders", "50", "b")]
    [InlineData("max_worker_processes", "50", "b")]
    [InlineData("max_connections", "200", "a")]
    [InlineData("shared_buffers", "50", null)]
    public void Member_that_must_not_restart_first_has_a_warning(string parameter, string value, string? warned)
    {
        TestCluster cluster = TestCluster.Led("a", "b");
        foreach (Member member in cluster.State.Members.Values)
            cluster.Accept(new TouchMember(member.Name, member.Report with { PendingRestart = [new(parameter, "100", value)] }));

        Assert.Equal(warned, cluster.State.Members.Values
            .SingleOrDefault(member => RestartWarnings.Order(cluster.State, member) is not null)?.Name.Value);
        Assert.Equal(warned == "b", RestartWarnings.Unapplied(cluster.State.Members[B].Report) is not null);
    }
}
