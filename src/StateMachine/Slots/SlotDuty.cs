using System.Text.Json.Serialization;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Slots;

/// <summary>Whose a slot is, for this node.</summary>
public enum SlotOwner
{
    /// <summary>A member's, which streams from it here, or would when this node leads.</summary>
    Member,
    /// <summary>An entry of <c>slots</c>.</summary>
    Permanent,
    /// <summary>Made by the cluster and needed no more: of a member that was removed or is away for too long, or a former entry of <c>slots</c>.</summary>
    Former,
    /// <summary>An entry of <c>ignore_slots</c> names it.</summary>
    Ignored,
    /// <summary>PostgreSQL copies it to standbys by itself.</summary>
    Server,
    /// <summary>Nobody told the cluster of it.</summary>
    Unknown,
}

/// <summary>What is done about a slot.</summary>
public enum SlotStep
{
    /// <summary>Nothing.</summary>
    Keep,
    /// <summary>It is made, and keeps WAL from then on.</summary>
    Create,
    /// <summary>It is moved forward.</summary>
    Advance,
    /// <summary>It is dropped and made anew: as it is, it serves nobody.</summary>
    Renew,
    /// <summary>Vacuum does not wait for its consumer any more; the WAL is kept.</summary>
    Free,
    /// <summary>It is dropped.</summary>
    Drop,
    /// <summary>PostgreSQL is told to copy it to standbys.</summary>
    Mark,
}

/// <summary>One slot of a node, and what the node does about it.</summary>
/// <param name="Name">Its name.</param>
/// <param name="Owner">Whose it is.</param>
/// <param name="Step">What is done.</param>
/// <param name="Rule">The rule that says so.</param>
public sealed record SlotDuty(string Name, SlotOwner Owner, SlotStep Step, SlotRule Rule)
{
    /// <summary>The member that uses it; null for nobody's.</summary>
    public NodeName? Member { get; init; }
    /// <summary>The entry of <c>slots</c> that asks for a logical slot; null for any other.</summary>
    public PermanentSlot? Feed { get; init; }
    /// <summary>Where it is moved to; 0/0 when it is not.</summary>
    public Lsn Position { get; init; }
    /// <summary>The slot as PostgreSQL shows it; null when there is none yet.</summary>
    public ReplicationSlot? Present { get; init; }

    /// <summary>Whether the consumer of a permanent slot could go on here if this node took over.</summary>
    public bool IsReady =>
        Owner == SlotOwner.Permanent && Present is not null
            && Rule is not (SlotRule.Unready or SlotRule.Unproven or SlotRule.Uncopied or SlotRule.Ended or SlotRule.Other or SlotRule.Plain
                or SlotRule.LeftOver or SlotRule.InTheWay or SlotRule.GivenUp);

    /// <summary>What the cluster's history tells when it is done; null when nobody can miss anything by it.</summary>
    public SlotFate? Fate => this switch
    {
        { Rule: SlotRule.GivenUp } => SlotFate.GivenUp,
        { Rule: SlotRule.Lost, Step: SlotStep.Renew } => SlotFate.Lost,
        { Step: SlotStep.Drop, Rule: not (SlotRule.Keeper or SlotRule.LeftOver or SlotRule.InTheWay) } => SlotFate.Dropped,
        _ => null,
    };

    /// <summary>Why an operator's order to drop it would be in vain, as the end of a sentence that begins with its name; null when it would not.</summary>
    public string? WhyNotDropped => this switch
    {
        { Present.Active: true } => "is in use: stop its consumer first.",
        { Owner: SlotOwner.Member } => $"would be made again for {Member}: remove that member, or set use_slots or member_slots_ttl.",
        { Owner: SlotOwner.Permanent } => "would be made again, because the section slots of the dynamic configuration has it: take it out there.",
        { Rule: SlotRule.Copy or SlotRule.StaleCopy } => "is a copy that PostgreSQL keeps itself: drop it on the primary.",
        _ => null,
    };

    /// <summary>The rule in words, as people read it beside the slot.</summary>
    public string Reason => Rule switch
    {
        SlotRule.Needed or SlotRule.Missing or SlotRule.Position => Member is { } member ? $"for {member}" : "permanent",
        SlotRule.Unready => "permanent; its consumer has not come yet to where this copy begins",
        SlotRule.Own => "this node's own name: nobody streams from itself",
        SlotRule.Former => "needed no more",
        SlotRule.InUse => "needed no more, and still in use",
        SlotRule.Paused => "to be dropped when the cluster is resumed",
        SlotRule.Lost => "PostgreSQL removed the WAL that it should have kept",
        SlotRule.NoPosition => "it keeps no WAL",
        SlotRule.Xmin => "nobody uses it here, and it kept vacuum from removing rows",
        SlotRule.Away => "its consumer is away, and it kept vacuum from removing rows",
        SlotRule.Keeper => "left over from a slot that was made anew",
        SlotRule.GivenUp => "nobody uses it, and what it keeps would fill the disk",
        SlotRule.Kind => "wanted as a physical slot, and it is a logical one",
        SlotRule.Ignored => "ignore_slots names it",
        SlotRule.Server => "PostgreSQL copies it to standbys",
        SlotRule.Copy => "PostgreSQL's copy of the primary's",
        SlotRule.StaleCopy => "a copy of the primary's that is moved no more: restart this member, and it is dropped",
        SlotRule.Followed => "a copy of the primary's, moved along with it",
        SlotRule.Unproven => "a copy of the primary's, for which rows of the system catalogs may be missing yet",
        SlotRule.Uncopied => "to be copied from the primary",
        SlotRule.Restart => "waits for a restart of PostgreSQL, which wal_level needs",
        SlotRule.Member => "a member has a slot of that name",
        SlotRule.Ended => "its consumer has to begin anew",
        SlotRule.Other => "not what the section slots asks for: another kind, database or plugin",
        SlotRule.Plain => "made without failover: PostgreSQL is told to copy it to standbys",
        SlotRule.LeftOver => "left over from when this node was the primary",
        SlotRule.InTheWay => "in the way of a copy of the primary's",
        SlotRule.Unknown => "not of this cluster",
        SlotRule.Operator => "an operator has it dropped",
        _ => throw new InvalidOperationException($"{Rule} has no sentence."),
    };
}

/// <summary>What became of a slot that does not keep any more what it kept.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<SlotFate>))]
public enum SlotFate
{
    /// <summary>It was dropped: the cluster needs it no more.</summary>
    Dropped,
    /// <summary>PostgreSQL removed its WAL (max_slot_wal_keep_size).</summary>
    Lost,
    /// <summary>For want of space it was moved to the end of the WAL, or, a logical one, dropped.</summary>
    GivenUp,
    /// <summary>
    /// It is a copy that a promoted node goes on with although rows of the system catalogs may be missing for it, or changes that its consumer has.
    /// </summary>
    Unproven,
}
