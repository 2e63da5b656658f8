using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>A data directory that two hosts have mounted is used by one: the other sees a sign of life that moves, and begins nothing.</summary>
public sealed class DirectoryOwnershipTests
{
    private static readonly NodeName Self = new("a");
    private static readonly PresentData Data = new(new(1), TestCluster.SystemIdentifier, new(1), false, false, new(500));

    private static OwnerBeat Sign(string boot, ulong beat, bool released = false) => new(boot, "", boot, new(boot), beat, released);

    [Fact]
    public void Nothing_may_be_begun_before_the_first_look() => Assert.False(DirectoryOwnership.Unknown.IsOwn);

    [Theory]
    [InlineData(null, false)]
    [InlineData("a", false)]
    [InlineData("b", true)]
    public void Without_a_sign_with_an_own_one_and_with_a_released_one_nobody_waits(string? boot, bool released) =>
        Assert.True(DirectoryOwnership.Unknown.Observe("a", boot is null ? null : Sign(boot, 1, released), 0).IsOwn);

    [Fact]
    public void A_sign_that_moves_is_refused_as_long_as_it_moves()
    {
        DirectoryOwnership seen = DirectoryOwnership.Unknown.Observe("a", Sign("b", 1), 0);
        Assert.Equal(DirectoryOwner.Watched, seen.Owner);
        Assert.NotNull(seen.Problem);
        Assert.Null(seen.Taken);
        for (ulong beat = 2; beat < 100; beat++)
        {
            seen = seen.Observe("a", Sign("b", beat), (long)beat * 4_900);
            Assert.Equal(DirectoryOwner.Foreign, seen.Owner);
            Assert.Contains("node b on host b", seen.Problem, StringComparison.Ordinal);
        }
    }

    [Fact]
    public void A_sign_that_stands_still_is_taken_over_after_the_bound_and_not_before()
    {
        DirectoryOwnership seen = DirectoryOwnership.Unknown.Observe("a", Sign("b", 1), 0);
        seen = seen.Observe("a", Sign("b", 1), DirectoryOwnership.StandstillMs - 1);
        Assert.False(seen.IsOwn);
        seen = seen.Observe("a", Sign("b", 1), DirectoryOwnership.StandstillMs);
        Assert.True(seen.IsOwn);
        Assert.Equal("b", seen.TakenFrom?.Host);
    }

    [Theory]
    [InlineData(1, true)]
    [InlineData(2, false)]
    public void Only_a_new_heartbeat_of_the_former_owner_undoes_a_takeover(ulong beat, bool isOwn)
    {
        DirectoryOwnership taken = DirectoryOwnership.Unknown.Observe("a", Sign("b", 1), 0).Observe("a", Sign("b", 1), DirectoryOwnership.StandstillMs);
        Assert.Equal(isOwn, taken.Observe("a", Sign("b", beat), DirectoryOwnership.StandstillMs + 1).IsOwn);
    }

    [Fact]
    public void A_sign_that_vanishes_for_a_moment_is_not_given_up()
    {
        DirectoryOwnership seen = DirectoryOwnership.Unknown.Observe("a", Sign("b", 1), 0).Observe("a", null, 1_000);
        Assert.False(seen.IsOwn);
        Assert.Equal(DirectoryOwner.Foreign, seen.Observe("a", Sign("b", 2), 2_000).Owner);
        Assert.True(seen.Observe("a", null, DirectoryOwnership.StandstillMs).IsOwn);
    }

    [Fact]
    public void A_copied_sign_that_never_moves_stops_nothing_that_runs()
    {
        DirectoryOwnership seen = DirectoryOwnership.Unknown.Observe("a", Sign("a", 1), 0);
        for (long now = 1_000; now < 20_000; now += 250)
        {
            seen = seen.Observe("a", Sign("b", 7), now);
            Assert.Null(seen.Taken);
        }
    }

    [Fact]
    public void An_owner_that_stood_still_and_finds_another_hosts_moving_sign_must_stop()
    {
        DirectoryOwnership seen = DirectoryOwnership.Unknown.Observe("a", Sign("a", 1), 0).Observe("a", Sign("b", 1), 60_000);
        Assert.False(seen.IsOwn);
        seen = seen.Observe("a", Sign("b", 2), 60_250);
        Assert.Contains("taken over", seen.Taken, StringComparison.Ordinal);
    }

    /// <summary>Looks and writes of two users in any order: at no time do both use the directory after each has looked twice since the last write.</summary>
    [Fact]
    public void Of_two_that_began_at_once_exactly_one_goes_on()
    {
        for (int seed = 0; seed < 500; seed++)
        {
            var random = new Random(seed);
            string[] boots = ["a", "b"];
            DirectoryOwnership[] users = [DirectoryOwnership.Unknown, DirectoryOwnership.Unknown];
            long[] dueMs = [random.Next(100), random.Next(100)];
            bool[] writes = [false, false];
            OwnerBeat? file = null;
            ulong beat = 0;
            for (long now = 0; now < 30_000; now++)
            {
                foreach (int user in random.Next(2) == 0 ? new[] { 0, 1 } : [1, 0])
                {
                    if (now < dueMs[user]) continue;
                    // A write follows its look some time later: the other may have written between them.
                    if (writes[user]) file = Sign(boots[user], ++beat);
                    else users[user] = users[user].Observe(boots[user], file, now);
                    writes[user] = !writes[user] && users[user].IsOwn;
                    dueMs[user] = now
                        + (writes[user] ? random.Next(50) : users[user].IsOwn ? DirectoryOwnership.BeatIntervalMs : DirectoryOwnership.WatchIntervalMs);
                }
            }
            Assert.True(users.Count(static user => user.IsOwn) == 1 && users.Count(static user => user.Taken is not null) == 1,
                $"seed {seed}: {users[0].Owner}, {users[1].Owner}");
        }
    }

    [Fact]
    public void What_runs_on_a_taken_directory_is_fenced_and_what_is_begun_cancelled()
    {
        NodeView view = new TestCluster().View(Self, new StandbyServer(new(1), new(500), new(500), null, false, []), Data)
            .WithNowMs(1000)
            .WithStateIsCurrent(false)
            .WithReport(new())
            .WithDirectoryTaken("taken");
        Assert.Empty(NodeDecisions.Decide(view).Effects);
        view = view.WithIsManaged(true);
        Assert.IsType<Fence>(Assert.Single(NodeDecisions.Decide(view).Effects));
        Assert.Contains(NodeDecisions.Decide(view.WithRunningAction(ActionKind.Clone)).Effects, static effect => effect is CancelAction);
        Assert.DoesNotContain(NodeDecisions.Decide(view.WithServer(new ServerStopped()).WithData(new UnusableData("taken"))).Effects,
            static effect => effect is RunAction or Fence);
    }
}
