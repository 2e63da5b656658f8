using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Slots;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

public sealed class ReplicationCapacityTests
{
    private static readonly NodeName Leader = new("node0");

    [Theory]
    [InlineData(9, "{}", false, false)]
    [InlineData(10, "{}", true, false)]
    [InlineData(11, "{}", true, true)]
    [InlineData(29, """{"postgresql":{"parameters":{"max_wal_senders":30}}}""", false, true)]
    [InlineData(29, """{"postgresql":{"use_slots":false,"parameters":{"max_wal_senders":30}}}""", false, false)]
    [InlineData(29, """{"postgresql":{"parameters":{"max_wal_senders":30,"max_replication_slots":29}}}""", false, false)]
    public void Leader_names_each_limit_that_is_too_low(int replicas, string config, bool senders, bool slots)
    {
        MemberProblem? problem = ReplicationCapacity.Problem(Cluster(replicas, config), Leader);
        Assert.Equal(senders || slots ? ProblemCodes.ReplicationCapacity : null, problem?.Code);
        Assert.Equal(senders, problem?.Message.Contains("max_wal_senders", StringComparison.Ordinal) == true);
        Assert.Equal(slots, problem?.Message.Contains("max_replication_slots", StringComparison.Ordinal) == true);
    }

    [Fact]
    public void Replica_reports_nothing() => Assert.Null(ReplicationCapacity.Problem(Cluster(20, "{}"), new("node1")));

    [Fact]
    public void Members_with_nostream_do_not_count() =>
        Assert.Null(ReplicationCapacity.Problem(Cluster(20, "{}", """{"nostream":true}"""), Leader));

    private static ClusterState Cluster(int replicas, string config, string tags = "{}") => ClusterState.Empty with
    {
        Config = new(config, 1),
        Leadership = new Led(new LeaderLease(Leader, default, 10_000, 1, default, false, false, default, [], ImmutableSortedSet<NodeName>.Empty),
            null!, true),
        Members = Enumerable.Range(0, replicas + 1)
            .Select(i => new Member(new($"node{i}"), MemberPresence.Alive, new() { TagsJson = tags }, 1, default))
            .ToImmutableSortedDictionary(static member => member.Name, static member => member),
    };
}
