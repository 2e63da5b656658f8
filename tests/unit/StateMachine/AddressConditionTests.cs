using Patroni.Raft.StateMachine.Assessment;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.UnitTests.Api;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

public sealed class AddressConditionTests
{
    // In an address, # stands for the number of the node.
    [Theory]
    [InlineData("10.0.0.#", "127.0.0.1:8008", "10.0.0.#:5432", "node0 node1 node2")]
    [InlineData("10.0.0.#", "10.0.0.#:8008", "10.0.0.9:5432", "node0 node1 node2")]
    [InlineData("10.0.0.#", "127.0.0.1:800#", "10.0.0.#:5432", "node0, node1, node2")]
    [InlineData("10.0.0.#", "192.0.2.1:800#", "192.0.2.1:543#", "")]
    [InlineData("10.0.0.1", "127.0.0.1:800#", "127.0.0.1:543#", "")]
    [InlineData("127.0.0.#", "127.0.0.#:8008", "127.0.0.#:5432", "")]
    public void Shared_and_unreachable_addresses_are_reported(string raftHost, string api, string postgres, string expected)
    {
        ClusterState state = RecordedCluster.Create().State;
        for (int node = 0; node < 3; node++)
        {
            var name = RecordedCluster.Name(node);
            string Own(string address) => address.Replace("#", $"{node}");
            string[] server = Own(postgres).Split(':');
            MemberReport report =
                RecordedCluster.Report(node) with { ApiUrl = $"http://{Own(api)}/patroni", Host = server[0], Port = int.Parse(server[1]) };
            state = state with
            {
                Peers = state.Peers.SetItem(name, state.Peers[name] with { RaftAddress = $"{Own(raftHost)}:700{node}" }),
                Members = state.Members.SetItem(name, state.Members[name] with { Report = report }),
            };
        }

        Assert.Equal(expected, string.Join(", ", ClusterConditions.Of(state, new(0))
            .Where(static found => found.Code == ProblemCodes.WrongAddress).Select(static found => string.Join(' ', found.Members))));
    }
}
