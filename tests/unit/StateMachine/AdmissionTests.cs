using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>Who may join the Raft group without an operator.</summary>
public sealed class AdmissionTests
{
    private const string Scope = "main";
    private static readonly TestCluster Cluster = TestCluster.Led("a", "b", "c");

    private static Admission Decide(Applicant applicant, params VoterContact[] others) => AdmissionRules.Of(Cluster.State, Scope,
        [new("a:7008", 0), new("b:7008", 100), .. others.Length > 0 ? others : [new("c:7008", 200)]], applicant);

    private static Applicant New(string name) => new(Scope, TestCluster.PeerOf(name), false);

    [Fact]
    public void A_new_name_at_a_new_address_is_added() => Assert.Equal(AdmissionVerdict.Add, Decide(New("d")).Verdict);

    [Fact]
    public void Reserve_of_a_major_upgrade_may_join_again_with_the_old_data()
    {
        var state = Cluster.State with { Upgrade = new(1, 15, 17, 1, TestCluster.SystemIdentifier, new(new(1), new(9)), new(9), [], new("d"), null, "{}") };
        Assert.Equal(AdmissionVerdict.Add,
            AdmissionRules.Of(state, Scope, [new("a:7008", 0), new("b:7008", 100), new("c:7008", 200)], New("d") with { SystemIdentifier = 1 }).Verdict);
    }

    [Fact]
    public void Node_with_the_data_of_another_cluster_is_refused()
    {
        Assert.Equal("join.other-data", Decide(New("d") with { SystemIdentifier = 1 }).Rule);
        Assert.Equal(AdmissionVerdict.Add, Decide(New("d") with { SystemIdentifier = TestCluster.SystemIdentifier }).Verdict);
    }

    [Fact]
    public void One_voter_at_a_time_is_unready()
    {
        Admission unregistered = Decide(New("e"), new("c:7008", 200), new("d:7008", 10));
        Assert.Equal((AdmissionVerdict.Wait, "join.one-at-a-time"), (unregistered.Verdict, unregistered.Rule));
        foreach (long? silence in new long?[] { null, AdmissionRules.SilenceMs + 1 })
        {
            Admission silent = Decide(New("d"), new VoterContact("c:7008", silence));
            Assert.Equal((AdmissionVerdict.Wait, "join.silent-voter"), (silent.Verdict, silent.Rule));
            Assert.Contains("raft remove c", silent.Reason);
        }
    }

    /// <summary>An empty voter could elect a leader that misses what the lost log had acknowledged.</summary>
    [Fact]
    public void A_voter_whose_directory_was_lost_is_refused_and_one_that_was_just_added_waits()
    {
        Admission lost = Decide(New("c"));
        Assert.Equal((AdmissionVerdict.Refuse, "join.directory-lost"), (lost.Verdict, lost.Rule));
        Assert.Contains("raft remove c", lost.Reason);
        Admission added = Decide(New("c") with { KnowsGroup = true });
        Assert.Equal((AdmissionVerdict.Wait, "join.added"), (added.Verdict, added.Rule));
    }

    [Fact]
    public void A_taken_name_another_cluster_and_another_kind_are_refused()
    {
        Assert.Equal("node.name-taken", Decide(new(Scope, TestCluster.PeerOf("c") with { RaftAddress = "d:7008" }, false)).Rule);
        Assert.Equal("join.other-cluster", Decide(New("d") with { Scope = "other" }).Rule);
        Assert.Equal("node.kind-changed", Decide(new(Scope, TestCluster.PeerOf("c") with { Kind = PeerKind.Witness }, false)).Rule);
    }
}
