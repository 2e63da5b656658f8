using Patroni.Raft.StateMachine.Sites;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

public sealed class SilenceTrackerTests
{
    private static readonly SilenceTracker Silent = new(10_000);

    [Fact]
    public void A_cut_link_is_known_as_soon_as_another_voter_reaches_the_silent_one()
    {
        SilenceTracker opening = Silent.After(10_000, isReachedByOthers: false);
        Assert.False(opening.IsCutLink(10_500));
        Assert.True(opening.After(11_000, isReachedByOthers: true).IsCutLink(11_010));
    }

    [Fact]
    public void The_end_of_an_interruption_is_no_cut_link_unless_one_link_stays_cut()
    {
        SilenceTracker healing = Silent.After(12_000, isReachedByOthers: false).After(14_000, isReachedByOthers: true);
        Assert.False(healing.IsCutLink(14_010));
        Assert.True(healing.After(19_000, isReachedByOthers: true).IsCutLink(19_010));
    }
}
