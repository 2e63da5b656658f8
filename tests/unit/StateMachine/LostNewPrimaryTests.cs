using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.DataSafety;
using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Narrative;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>
/// Checks the election after the loss of a new primary against a naive model, which knows the commits that each
/// standby has. Timeline 1 has the commits 1 and 2, and ends there. Timeline 2 continues with the commit 3.
/// </summary>
public sealed class LostNewPrimaryTests
{
    private const int Fork = 2;
    private static readonly string[] Names = ["a", "b", "c"];
    private static readonly Dictionary<(int Standbys, int Quorum), ClusterState> Prepared = [];

    /// <summary>Each mutation hides the fact on which one condition of the rule rests.</summary>
    public enum Mutation
    {
        None,
        IncarnationIgnored,
        RevertIgnored,
        RefillIgnored,
        LaterWalIgnored,
        PositionIgnored,
        OneAnswerLess,
    }

    private enum Fate { Absent, Intact, Restarted, HasUnreplayedWal, Reverted, Refilled, Recloned }

    /// <param name="Had">The last commit that the standby has confirmed.</param>
    /// <param name="Fate">What has happened to it since.</param>
    private sealed record Standby(int Had, Fate Fate)
    {
        /// <summary>The last commit that its promotion would keep.</summary>
        public int Keeps => Fate switch
        {
            Fate.Reverted or Fate.Recloned => 1,
            Fate.HasUnreplayedWal or Fate.Refilled => Math.Min(Had, Fork),
            _ => Had,
        };
    }

    private static readonly Standby[] Kinds =
    [
        .. from had in (int[])[1, 2, 3]
           from fate in Enum.GetValues<Fate>()
           where had > Fork || fate is Fate.Absent or Fate.Intact or Fate.Restarted
           select new Standby(had, fate),
    ];

    private static IEnumerable<(int Count, Standby[] Standbys)> Worlds =>
        from count in (int[])[1, 2]
        from a in Kinds
        from b in Kinds
        from c in Kinds.Append(null)
        select (count, c is null ? new[] { a, b } : [a, b, c]);

    [Theory]
    [InlineData(Mutation.None)]
    [InlineData(Mutation.IncarnationIgnored)]
    [InlineData(Mutation.RevertIgnored)]
    [InlineData(Mutation.RefillIgnored)]
    [InlineData(Mutation.LaterWalIgnored)]
    [InlineData(Mutation.PositionIgnored)]
    [InlineData(Mutation.OneAnswerLess)]
    public void A_commit_is_lost_only_without_one_of_the_conditions(Mutation mutation)
    {
        bool Loses((int Count, Standby[] Standbys) world) =>
            Elect(world.Count, world.Standbys, mutation) is { Keeps: <= Fork } winner
            && winner.Keeps < world.Standbys.Select(static one => one.Had).OrderDescending().ElementAt(world.Count - 1);
        Assert.Equal(mutation != Mutation.None, Worlds.Any(Loses));
    }

    [Fact]
    public void Enough_unharmed_standbys_always_elect_one_of_them() => Assert.All(
        Worlds.Where(static world =>
            world.Standbys.Count(static one => one.Fate is Fate.Intact or Fate.Restarted) > world.Standbys.Length - world.Count),
        static world => Assert.NotNull(Elect(world.Count, world.Standbys, Mutation.None)));

    [Theory]
    [InlineData("""{"check_timeline":true}""", false)]
    [InlineData("{}", true)]
    public void The_winner_abandons_the_lost_timeline_unless_check_timeline_is_on(string patch, bool wins)
    {
        TestCluster cluster = Vacated(standbys: 2, quorum: 1);
        cluster.Accept(new PatchConfig(patch, 0));
        foreach (string name in Names[..2]) cluster.Accept(cluster.Stand(name, 2000) with { HasNoLaterWal = true });
        Assert.Equal(wins ? 1u : null, cluster.State.Lease?.SupersedingTimeline?.Value);
    }

    /// <summary>The standby "a" is the former primary, which has WAL after the fork.</summary>
    [Fact]
    public void WAL_after_the_fork_does_not_keep_a_member_from_confirming_the_winner()
    {
        TestCluster cluster = Vacated(standbys: 2, quorum: 1);
        cluster.Accept(cluster.Stand("a", 2500) with { HasNoLaterWal = true });
        cluster.Accept(cluster.Stand("b", 3000, timeline: 2, history: TestCluster.Fork(1, 2000)));
        Assert.Equal("b", cluster.State.Leader?.Value);
    }

    /// <summary>Without a reading of its files, "a" may have confirmed WAL of timeline 2 that it has not replayed.</summary>
    [Theory]
    [InlineData(true, LossKind.NothingAcknowledged)]
    [InlineData(false, LossKind.Possible)]
    public void Explain_counts_a_standby_on_the_parent_timeline_only_with_evidence(bool hasNoLaterWal, LossKind expected)
    {
        TestCluster cluster = Vacated(standbys: 2, quorum: 1);
        cluster.Accept(cluster.Stand("a", 2000) with { HasNoLaterWal = hasNoLaterWal });
        cluster.Accept(cluster.Stand("b", 3000, timeline: 2, history: TestCluster.Fork(1, 2000)));
        cluster.Promote(timeline: 3, parent: 2, fork: 3000);
        Assert.Equal(expected, Loss(cluster).Kind);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void Explain_reports_no_loss_if_the_abandoned_timeline_had_no_confirmed_commit(int quorum)
    {
        TestCluster cluster = Vacated(standbys: 2, quorum);
        foreach (string name in Names[..2]) cluster.Accept(cluster.Stand(name, 2000) with { HasNoLaterWal = true });
        Assert.Equal(LossKind.NotApplicable, Loss(cluster).Kind);
        PromoteFromParent(cluster);
        Assert.Equal(LossKind.NothingAcknowledged, Loss(cluster).Kind);
        Assert.Contains("timeline 2", Loss(cluster).Sentence);
    }

    [Theory]
    [InlineData(0, false, true)]
    [InlineData(1, false, true)]
    [InlineData(1, true, false)]
    public void Explain_admits_a_loss_if_an_operator_abandons_the_timeline_without_evidence(int quorum, bool ofWinner, bool ofOther)
    {
        TestCluster cluster = Vacated(standbys: 2, quorum);
        cluster.Accept(cluster.Stand("a", 2000) with { HasNoLaterWal = ofOther });
        cluster.Accept(new RequestHandover(HandoverKind.Failover, null, new("b"), null, null) { AcceptsDataLoss = true });
        cluster.Accept(cluster.Stand("b", 2000) with { HasNoLaterWal = ofWinner });
        PromoteFromParent(cluster);
        Assert.Equal(("b", LossKind.Possible), (cluster.State.Leader?.Value, Loss(cluster).Kind));
    }

    /// <summary>Both promotions fork at 2000. The first has left WAL of "a" behind, and the second the WAL of "p".</summary>
    [Fact]
    public void Explain_shows_discarded_WAL_in_the_change_that_left_it_behind()
    {
        TestCluster cluster = Vacated(standbys: 2, quorum: 1);
        foreach (string name in Names[..2]) cluster.Accept(cluster.Stand(name, name == "a" ? 1950u : 2000) with { HasNoLaterWal = true });
        PromoteFromParent(cluster);
        foreach (string name in (string[])["p", "a"])
            cluster.Accept(new ReportDiscardedWal(new(name), new(1, new(1), new(2000), new(2500), 1, 1, 1, "", "", "")));
        Assert.Equal(["p", "a"],
            LeadershipStories.Tell(cluster.State.Events).Take(2).Select(static story => Assert.Single(story.Discarded).Node.Value));
    }

    /// <summary>A second copy of the partial file would differ, and the archive would refuse it for ever.</summary>
    [Fact]
    public void A_winner_archives_no_partial_segment_after_an_unrecorded_promotion()
    {
        TestCluster cluster = TestCluster.Led("a", "b", "c").Upgraded();
        string? PartialOfWinner(string winner)
        {
            cluster.Release(VacancyReason.Failover, candidate: winner);
            cluster.Accept(cluster.Stand(winner, 1000));
            cluster.Renew(0);
            NodeObservation world = cluster.View(new(winner)).Observed;
            world = world with { Postgres = world.Postgres with { SegmentBytes = 1 << 24 } };
            return TimelineRules.Promotion(world, cluster.Lease.Epoch, new(new(1), new(0x3000100))).ArchivedPartial;
        }

        Assert.Null(PartialOfWinner("b"));
        Assert.Equal("000000010000000000000003", PartialOfWinner("c"));
    }

    [Theory]
    [InlineData(true, null, null)]
    [InlineData(false, "Input/output error", null)]
    [InlineData(false, null, "b")]
    public void A_standby_that_may_have_unreachable_later_WAL_confirms_no_candidate(bool hasLater, string? failure, string? winner)
    {
        TestCluster cluster = Vacated(standbys: 2, quorum: 1);
        Answer(cluster, "a", new(new(1), new(2000), null) { HasLaterTimeline = hasLater, Failure = failure });
        cluster.Accept(cluster.Stand("b", 2100, timeline: 2, history: TestCluster.Fork(1, 2000)));
        Assert.Equal(winner, cluster.State.Leader?.Value);
    }

    [Fact]
    public void WAL_behind_an_incomplete_segment_of_the_lost_timeline_counts()
    {
        TestCluster cluster = Vacated(standbys: 2, quorum: 1);
        Answer(cluster, "a", new(new(1), new(1500), null) { HiddenEnd = new(2000) });
        cluster.Accept(cluster.Stand("b", 1800) with { HasNoLaterWal = true });
        Assert.Equal("a", cluster.State.Leader?.Value);
    }

    /// <summary>Lets a disconnected standby on timeline 1 answer the election after this reading of its files.</summary>
    private static void Answer(TestCluster cluster, string name, ReadableWal wal)
    {
        var view = cluster.View(new(name), new StandbyServer(new(1), new(wal.End.Value), new(wal.End.Value), null, false, []));
        view = view.WithReading(new(wal, wal.End, view.NowMs, view.NowMs, view.NowMs));
        cluster.Accept(Assert.IsType<Propose>(Assert.Single(NodeDecisions.Decide(view).Effects)).Command);
    }

    private static void PromoteFromParent(TestCluster cluster)
    {
        cluster.Renew(0);
        cluster.Accept(new ReportPromoted(cluster.Lease.Epoch, cluster.Lease.Holder, new(3), new(1), new(2000))
        { History = [TestCluster.Fork(1, 2000)] });
    }

    private static LossVerdict Loss(TestCluster cluster) => LeadershipStories.Tell(cluster.State.Events)[0].Loss;

    private static TestCluster Vacated(int standbys, int quorum)
    {
        TestCluster cluster = TestCluster.LedWith("""{"synchronous_mode":"quorum"}""", [.. Names[..standbys], "p"]).Upgraded();
        cluster.Release(VacancyReason.Switchover, shutdownLsn: 1900, candidate: "p");
        cluster.Accept(cluster.Stand("p", 2000));
        cluster.Promote(timeline: 2, parent: 1, fork: 2000);
        cluster.Accept(cluster.Sync(quorum, Names[..standbys]));
        cluster.Expire();
        cluster.Silence("p");
        return cluster;
    }

    private static Standby? Elect(int count, Standby[] standbys, Mutation mutation)
    {
        int quorum = Math.Max(0, standbys.Length - count - (mutation == Mutation.OneAnswerLess ? 1 : 0));
        if (!Prepared.TryGetValue((standbys.Length, quorum), out ClusterState? state))
            state = Prepared[(standbys.Length, quorum)] = Vacated(standbys.Length, quorum).State;
        Vacancy vacancy = state.Vacancy!;
        foreach (Stand stand in Names.Zip(standbys).Where(static one => one.Second.Fate != Fate.Absent)
            .Select(one => StandOf(one.First, one.Second, mutation)))
            vacancy = vacancy with { Stands = vacancy.Stands.Add(stand.Node, stand) };
        return ElectionRules.Judge(state, vacancy).Winner is { } winner
            ? standbys[Array.IndexOf(Names, winner.Node.Value)]
            : null;
    }

    /// <summary>After a restart, a standby with unreplayed WAL looks like one that ends at the fork.</summary>
    private static Stand StandOf(string name, Standby standby, Mutation mutation)
    {
        bool hasFollowed = standby.Keeps > Fork;
        ulong end = 1000u * (ulong)(mutation == Mutation.PositionIgnored && !hasFollowed ? Fork : standby.Keeps);
        bool isRecloned = standby.Fate == Fate.Recloned && mutation != Mutation.IncarnationIgnored;
        return new(default, new(name), isRecloned ? new(2) : TestCluster.Data(name),
            new(hasFollowed ? 2u : 1), new(end), new(end), 1,
            hasFollowed ? [TestCluster.Fork(1, 2000)] : [], 0)
        {
            HasNoLaterWal = !hasFollowed && (standby.Fate != Fate.HasUnreplayedWal || mutation == Mutation.LaterWalIgnored),
            Continuity = standby.Fate switch
            {
                Fate.Reverted when mutation != Mutation.RevertIgnored => DataContinuity.Reverted,
                Fate.Refilled when mutation != Mutation.RefillIgnored => DataContinuity.Refilled,
                Fate.Intact => DataContinuity.Continuous,
                _ => DataContinuity.Restarted,
            },
        };
    }
}
