using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.State;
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
        { Owner: SlotOwner.Member } => $"would be re-created for {Member}: remove that member, or change use_slots or member_slots_ttl.",
        { Owner: SlotOwner.Permanent } => "would be re-created, because it is a permanent slot: remove it from the slots section with patroni-raft edit-config.",
        { Rule: SlotRule.Copy or SlotRule.StaleCopy } => "is a copy that PostgreSQL synchronizes from the primary: drop it on the primary.",
        _ => null,
    };

    /// <summary>The rule in words, as people read it beside the slot.</summary>
    public string Reason => Rule switch
    {
        SlotRule.Needed or SlotRule.Missing or SlotRule.Position => Member is { } member ? $"for {member}" : "permanent",
        SlotRule.Unready => "permanent; the consumer has not yet reached the start of this copy",
        SlotRule.Own => "not needed: named after this member",
        SlotRule.Former => "no longer needed",
        SlotRule.InUse => "no longer needed, but still in use",
        SlotRule.Paused => "to be dropped when the cluster is resumed",
        SlotRule.Lost => "invalidated: PostgreSQL removed the required WAL",
        SlotRule.NoPosition => "retains no WAL",
        SlotRule.Xmin => "inactive on this member; its xmin held back vacuum",
        SlotRule.Away => "consumer disconnected; its xmin held back vacuum",
        SlotRule.Keeper => "left over from re-creating a slot",
        SlotRule.GivenUp => "inactive; the retained WAL would fill the disk",
        SlotRule.Kind => "is a logical slot, but should be physical",
        SlotRule.Ignored => "matches ignore_slots",
        SlotRule.Server => "synchronized to standbys by PostgreSQL",
        SlotRule.Copy => "synchronized from the primary by PostgreSQL",
        SlotRule.StaleCopy => "stale copy of the primary's slot; restart this member to drop it",
        SlotRule.Followed => "copy of the primary's slot, advanced by the agent",
        SlotRule.Unproven => "copy of the primary's slot; required catalog rows may still be missing",
        SlotRule.Uncopied => "to be copied from the primary",
        SlotRule.Restart => "needs a PostgreSQL restart to change wal_level",
        SlotRule.Member => "name conflicts with a member's slot",
        SlotRule.Ended => "position lost; resynchronize the consumer",
        SlotRule.Other => "type, database or plugin differs from the slots section",
        SlotRule.Plain => "created without the failover option, which the agent will set",
        SlotRule.LeftOver => "left over from when this node was the primary",
        SlotRule.InTheWay => "prevents copying the primary's slot of the same name",
        SlotRule.Unknown => "not managed by this cluster",
        SlotRule.Operator => "an operator requested the drop",
        _ => throw new InvalidOperationException($"{Rule} has no sentence."),
    };
}
