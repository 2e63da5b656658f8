using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Simulation;

/// <summary><c>synchronized_standby_slots</c> of one instance: the file, and what its processes have of it.</summary>
internal sealed class AwaitedModel(World world)
{
    private ImmutableSortedSet<string> file = SlotNames.None;

    public ImmutableSortedSet<string> InForce { get; private set; } = SlotNames.None;

    public void Write(ImmutableSortedSet<string> slots) => file = world.Breaks(Mutation.FeedsNotHeldUp) ? SlotNames.None : slots;

    public void Reload() => InForce = file;
}

/// <summary>
/// A consumer of a logical slot that keeps its own position, as a subscription does, and asks every primary for what comes behind it. In a synchronous cluster
/// (m) holds without exception: whatever it is given goes on from what it has. Else it would have changes that the database lacks, and never get others.
/// </summary>
internal sealed class FeedModel(World world)
{
    private const int AgainMs = 3000;
    private Wal? consumed;
    private bool beginsAnew;

    /// <summary>Nothing is promised of what it has: an operator took a loss, or nobody was synchronous yet.</summary>
    public void Forget() => consumed = null;

    public void Tick()
    {
        if (world.Options.Plot == Plot.Copies) BeginAnew();
        if (world.Options.Plot != Plot.Feeds) return;
        foreach (SimNode node in world.Nodes)
        {
            if (!node.HasPostgres || node.Pg.State != Processes.Primary || !node.HostUp || node.HostIsFrozen || node.JustThawed || node.IsUnwatched
                || node.IsHeldBack || node.Pg.Slots.GivenToFeed() is not { } given) continue;
            if (consumed is { } had && given.Length <= had.Length) continue;
            if (consumed is { } before && !before.IsPrefixOf(given))
                throw new InvariantViolation("m", $"{node.Name} gives changes up to {given} to a consumer that has {before}");
            consumed = given;
        }
        BeginAnew();
    }

    /// <summary>
    /// A slot that a failover lost is not made anew before its owner says that the consumer knows: people take the entry out, and put it in again.
    /// </summary>
    private void BeginAnew()
    {
        if (beginsAnew || world.Log.State is not { Leadership: Led { Lease: var lease }, Feeds: not null }
            || world.NodeOf(lease.Holder) is not { Pg.Slots.HasLostFeed: true }) return;
        // It is about to be made.
        if (lease.Slots.Any(static slot => !slot.Position.IsValid)) return;
        beginsAnew = true;
        consumed = null;
        world.Nodes[0].Post(new PatchConfig("""{"slots":{"feed":null}}""", 0));
        world.After(AgainMs, () =>
        {
            world.Nodes[0].Post(new PatchConfig("""{"slots":{"feed":{"type":"logical","database":"shop","plugin":"pgoutput"}}}""", 0));
            world.After(AgainMs, () => beginsAnew = false);
        });
    }
}
