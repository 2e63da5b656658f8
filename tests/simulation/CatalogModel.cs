using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Simulation;

/// <summary>
/// Rows of the system catalogs, as <see cref="Plot.Copies"/> needs them. What is read from a logical slot is read with the catalogs as they were at its
/// position, so that vacuum must leave them: on the primary for its own slot, and for the copies of a standby from the moment on at which that one has said
/// what it needs. Numbers of transactions are numbers of records.
/// </summary>
internal sealed class CatalogModel(World world)
{
    public const string Feed = "feed";
    private readonly List<(Branch Branch, long At, long UpTo)> removals = [];
    private Lsn confirmed;

    /// <summary>Vacuum, a consumer that reads on, and the feedback of standbys.</summary>
    public void Tick()
    {
        if (world.Options.Plot != Plot.Copies) return;
        foreach (SimNode node in world.Nodes)
        {
            if (!node.HasPostgres || !node.HostUp || node.HostIsFrozen || node.Pg.IsHung) continue;
            if (node.Pg is { State: Processes.Standby, IsStreaming: true, Upstream: { } upstream } && world.NodeOf(upstream) is { } source
                && world.Rng.Chance(0.02)) source.Pg.Slots.TakeFeedback(node);
            if (node.Pg.State != Processes.Primary) continue;
            if (world.Rng.Chance(0.1)) node.Pg.Slots.ReadOn();
            if (world.Rng.Chance(0.05)) Vacuum(node.Pg);
        }
    }

    private void Vacuum(PgModel primary)
    {
        long upTo = primary.Slots.Seen.Min(static slot => slot.CatalogXmin) ?? primary.Wal.Length;
        primary.Append(null);
        removals.Add((primary.Wal.Branch, primary.Wal.Length, upTo));
    }

    /// <summary>Whether the rows are there that were in force at a transaction.</summary>
    public bool AreThere(Wal wal, uint since) =>
        !removals.Exists(removal => removal.UpTo > since && removal.At <= wal.Length && Wal.Of(wal.Branch, removal.At).Branch == removal.Branch);

    /// <summary>The consumer has everything up to there.</summary>
    public void Confirm(Lsn position) => confirmed = Lsn.Max(confirmed, position);

    /// <summary>(v): no copy is moved beyond what the consumer has. Behind a failover it would begin there, and never get what it lacks.</summary>
    public void CheckMoved(SimHost standby, Lsn to)
    {
        if (to > confirmed) throw new InvariantViolation("v", $"{standby.Name} moves its copy of {Feed} to {to}, and the consumer has changes up to {confirmed}");
    }

    /// <summary>(u): a standby that is promoted can read its copy, or its agent says that this is not known.</summary>
    public void CheckPromoted(SimNode node)
    {
        // With the last primary nothing changes for the consumer.
        if (world.Options.Plot != Plot.Copies || !node.AgentUp || node.Core.State.Slots.Copies.Unproven.Contains(Feed)
            || world.Log.State.LatestPromotion?.Node == node.Name) return;
        // A slot that was removed from the configuration has no consumer, and the new primary drops the copy.
        if (!world.Log.State.Settings.PermanentSlots.Any(static slot => slot.Name == Feed)) return;
        // What it asks for may be older than what it is read with.
        if (node.Pg.Slots.Seen.FirstOrDefault(static slot => slot.Name == Feed) is { CatalogXmin: { } asked, ConfirmedFlushLsn: { } position }
            && Math.Max(asked, (uint)Wal.LengthAt(position)) is var needed && !AreThere(node.Pg.Wal, needed))
            throw new InvariantViolation("u",
                $"{node.Name} is promoted with a copy of {Feed} that needs the system catalogs from transaction {needed} on, which vacuum has removed, and "
                    + $"nothing was said");
    }
}
