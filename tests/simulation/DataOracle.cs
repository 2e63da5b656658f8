using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Narrative;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Simulation;

/// <summary>
/// Checks that the best copy of the data is neither outvoted (x) nor destroyed (y, copy), and that <c>explain</c> admits every loss (z). It judges by the true
/// content of the directories, which no agent knows.
/// </summary>
internal sealed class DataOracle(World world)
{
    private readonly Dictionary<SimNode, Incarnation> removing = [];

    /// <summary>The newest WAL that a recorded primary wrote.</summary>
    private Wal? written;

    /// <summary>Whether data was reverted or promoted by hand since the last recorded promotion. Only then may the cluster wait for an operator.</summary>
    public bool IsDisturbed { get; set; }

    public void Wrote(SimHost node)
    {
        if (world.Log.State.Leadership is Led led && led.Lease.Holder == node.Name && !node.Pg.IsLeftAlone && !node.Pg.IsPromotedByHand) written = node.Pg.Wal;
    }

    /// <summary>(x): the agent starts a primary in place.</summary>
    public static void CheckStartsWritable(SimNode node)
    {
        if (node.Pg.IsReverted) throw new InvariantViolation("x", $"{node.Name} starts writable with {node.Pg.Wal}, which went back in time");
    }

    /// <summary>Called before the other oracles forget what an operator gave up.</summary>
    public void Committed(LogEntry entry)
    {
        // The log forgets a removed member's positions.
        if (entry.Envelope.Command is RemovePeer removed) world.NodeOf(removed.Node)!.Pg.IsReverted = false;
        foreach (EventRecord record in entry.Result.Events)
        {
            if (record.Event is LeaderPromoted) IsDisturbed = world.Nodes.Exists(static node => node.Pg.IsReverted || node.Pg.IsPromotedByHand);
            if (record.Event is LeaderElected elected && entry.Before.Vacancy is not null) Elected(entry, ProvenBy(elected));
        }
    }

    /// <summary>
    /// A substitute is elected with the WAL of another candidate. <see cref="Oracle.CheckElectable"/> judges the
    /// substitute's own WAL as soon as it takes over the synchronous set.
    /// </summary>
    private SimNode ProvenBy(LeaderElected elected) => world.NodeOf(ReplacedIn(elected) ?? elected.Winner)!;

    public static NodeName? ReplacedIn(LeaderElected elected) => elected.Candidates
        .FirstOrDefault(static verdict => verdict.Rule == VerdictRule.Collations || verdict.Rule == VerdictRule.Source)?.Node;

    private void Elected(LogEntry entry, SimNode winner)
    {
        PgModel pg = winner.Pg;
        if (!pg.HasData || entry.Before.IsStandbyCluster) return;
        bool lacksAcknowledged = world.Commits.Acknowledged is { } acknowledged && !acknowledged.IsPrefixOf(pg.Wal);
        CheckExplanation(entry.Result.State, winner, lacksAcknowledged);
        bool isAccepted = entry.Before.Handover is { AcceptsDataLoss: true } || entry.Envelope.Command is RequestHandover { AcceptsDataLoss: true };
        if (!isAccepted && pg.IsReverted) throw new InvariantViolation("x", $"{winner.Name} is elected with {pg.Wal}, which went back in time");
        if (!isAccepted && pg.IsPromotedByHand) throw new InvariantViolation("x", $"{winner.Name} is elected with {pg.Wal}, and was promoted by hand");
        if (!isAccepted && lacksAcknowledged)
            throw new InvariantViolation("f", $"{winner.Name} is elected with {pg.Wal}, without the acknowledged {world.Commits.Acknowledged}");
        if (lacksAcknowledged) world.Commits.Forget();
        (pg.IsReverted, pg.IsPromotedByHand) = (false, false);
    }

    /// <summary>(z).</summary>
    private void CheckExplanation(ClusterState state, SimNode winner, bool lacksAcknowledged)
    {
        if (world.Options.Plot != Plot.BestCopy) return;
        // The verdict that follows a complete promotion, which is still to come.
        LossVerdict loss = LeadershipStories.Tell([.. state.Events.Select(static record =>
            record.Event is LeaderElected won ? record with { Event = won with { ChecksWal = false } } : record)])[0].Loss;
        bool lacksWritten = written is { } wal && !wal.IsPrefixOf(winner.Pg.Wal);
        if ((loss.Kind == LossKind.Nothing && lacksWritten) || (loss.Kind is LossKind.Nothing or LossKind.NothingAcknowledged && lacksAcknowledged))
            throw new InvariantViolation("z", $"{winner.Name} is elected with {winner.Pg.Wal} of {written}, and explain says: {loss.Sentence}");
        if (lacksWritten) written = null;
    }

    /// <summary>(y): files of the directory are about to be deleted or rewound.</summary>
    public void CheckDestroys(SimNode node, bool isRewind, bool isAsked)
    {
        PgModel pg = node.Pg;
        if (isAsked || !pg.HasData || pg.IsUnused) return;
        void Refuse(string why) => throw new InvariantViolation("y", $"{node.Name} {(isRewind ? "rewinds" : "removes")} {pg.Wal}: {why}");
        NodeTraits traits = node.Traits;
        if (!(isRewind ? traits.UsePgRewind : traits.RemoveDataOnDivergedTimelines || traits.RemoveDataOnRewindFailure)) Refuse("no setting permits that");
        if (pg.IsPromotedByHand) Refuse("it was promoted by hand, which no recorded promotion explains");
        CheckLastCopy(node, isRewind ? "rewinds" : "removes");
        if (isRewind) return;
        foreach ((SimNode other, Incarnation removed) in removing)
        {
            bool isBack = other.Pg.HasData && other.Pg.Incarnation != removed;
            // The turn of a member that fell silent or was removed goes to the next one.
            if (other != node && !isBack && !other.Pg.HasData && world.Log.State.Members.GetValueOrDefault(other.Name) is { Reclones: not null })
                Refuse($"{other.Name} is being re-cloned too");
        }
        removing[node] = pg.Incarnation;
    }

    /// <summary>(copy): the agent stops or kills PostgreSQL.</summary>
    public void CheckStops(SimNode node)
    {
        if (node.Pg.Damage is { Until: null }) CheckLastCopy(node, "stops");
    }

    /// <summary>
    /// (copy): the member is about to lose its copy, so another member that can start must have the acknowledged commits
    /// in it. The ledger forgets the commits whose loss an operator has accepted.
    /// </summary>
    public void CheckLastCopy(SimHost node, string act)
    {
        if (world.Commits.Acknowledged?.CommonWith(node.Pg.Readable) is not { Branch: not null } held) return;
        if (!world.Nodes.Exists(other => other != node && other is { HasPostgres: true, Pg: { HasData: true, CanStart: true } }
            && held.IsPrefixOf(other.Pg.Readable)))
            throw new InvariantViolation("copy", $"{node.Name} {act} the last copy of the acknowledged {held}");
    }

    /// <summary>(y): only a record that is really bad takes a standby out of service.</summary>
    public static void CheckBadRecord(SimNode node, NodeView view)
    {
        if (view.Memory.Replication.Replay.Reason is { } verdict && !node.Pg.IsRuined && !node.Pg.HasBadRecord)
            throw new InvariantViolation("y", $"{node.Name} is healthy, and says: {verdict}");
    }
}
