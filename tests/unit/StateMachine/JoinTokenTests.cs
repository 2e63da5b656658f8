using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

public sealed class JoinTokenTests
{
    private readonly TestCluster cluster = TestCluster.Led("a").Upgraded();

    [Fact]
    public void Token_admits_its_number_of_machines_and_each_of_them_again()
    {
        cluster.Accept(new IssueJoinToken("hash", 60, 2));
        cluster.Accept(Use("hash", "first"));
        cluster.Accept(Use("hash", "first"));
        cluster.Accept(Use("hash", "second"));
        cluster.Refuse(OutcomeCode.RequestConflict, Use("hash", "third"));
        cluster.Accept(Use("hash", "first"));
        cluster.Refuse(OutcomeCode.Invalid, Use("other", "first"));

        // A repeated request does not renew the token.
        cluster.Accept(new IssueJoinToken("hash", 60, 2));
        cluster.Refuse(OutcomeCode.RequestConflict, Use("hash", "third"));
    }

    [Fact]
    public void Expired_token_admits_nobody_and_leaves_the_state()
    {
        cluster.Accept(new IssueJoinToken("hash", 60, 2));
        cluster.Accept(Use("hash", "first"));
        cluster.ClockMs += 60_000;
        cluster.Refuse(OutcomeCode.TooOld, Use("hash", "first"));
        cluster.Refuse(OutcomeCode.TooOld, Use("hash", "second"));
        cluster.Accept(new IssueJoinToken("next", 60, 1));
        Assert.Equal("next", Assert.Single(cluster.State.JoinTokens!.Value).Hash);
    }

    [Fact]
    public void Tokens_are_bounded()
    {
        cluster.Refuse(OutcomeCode.Invalid, new IssueJoinToken("hash", 0, 1));
        cluster.Refuse(OutcomeCode.Invalid, new IssueJoinToken("hash", IssuedToken.LongestSeconds + 1, 1));
        cluster.Refuse(OutcomeCode.Invalid, new IssueJoinToken("hash", 60, IssuedToken.MostUses + 1));
        for (int i = 0; i <= IssuedToken.Capacity; i++) cluster.Accept(new IssueJoinToken($"{i}", 60, 1));
        Assert.Equal(IssuedToken.Capacity, cluster.State.JoinTokens!.Value.Length);
        cluster.Refuse(OutcomeCode.Invalid, Use("0", "claim"));
    }

    [Theory]
    [InlineData(1, 0, false)]
    [InlineData(2, 0, false)]
    [InlineData(1, 1, false)]
    [InlineData(1, 2, false)]
    [InlineData(2, 1, true)]
    [InlineData(3, 0, true)]
    public void Cluster_survives_a_failure_with_three_voters_of_which_two_have_data(int data, int witnesses, bool survives)
    {
        TestCluster registered = TestCluster.Registered([.. Enumerable.Range(0, data).Select(i => $"d{i}")]);
        for (int i = 0; i < witnesses; i++) registered.Accept(new RegisterPeer(TestCluster.PeerOf($"w{i}") with { Kind = PeerKind.Witness }));
        Assert.Equal(survives, FaultTolerance.WhyNone(registered.State, data + witnesses) is null);
    }

    private static UseJoinToken Use(string hash, string claim) => new(hash, claim, new("b"));
}
