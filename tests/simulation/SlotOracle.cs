using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Simulation;

/// <summary>
/// Checks what is promised of replication slots while everything happens. Like <see cref="Oracle"/> it knows what no node does, and shares no logic with the
/// code under test.
/// </summary>
internal sealed class SlotOracle(World world)
{
    private const int LookMs = 250;
    /// <summary>Work on slots, and the look after it.</summary>
    private const int WorkMs = 500;
    private Dictionary<Complaint, long> since = [];
    private long nextLook;

    /// <summary>Something that must not last, and under what it has lasted: whatever moves the time at which an agent acts begins it anew.</summary>
    private readonly record struct Complaint(string What, NodeName Agent, (int Agent, int Server) Life, Epoch Term, long Settings, long UsedAt);

    /// <summary>(q): no slot keeps WAL, or vacuum waiting, for somebody who does not come, for longer than it takes an agent to see and end it.</summary>
    public void Tick()
    {
        if (world.Now < nextLook) return;
        nextLook = world.Now + LookMs;
        Dictionary<Complaint, long> lasting = [];
        if (world.Log.Leader is { IsConnected: true } leader && world.Log.HasQuorum) CheckAbsent(leader, lasting);
        foreach (SimNode node in world.Nodes)
            if (HasNothingElseToDo(node)) CheckKept(node, lasting);
        since = lasting;
    }

    private bool HasNothingElseToDo(SimNode node) =>
        node is
        {
            HasPostgres: true, IsWatched: true, IsConnected: true, Log.IsCurrent: true, LastDecision.IsSteady: true,
            Pg: { IsHung: false, State: Processes.Primary or Processes.Standby }
        }
        && node.State is { Leadership: Led { Lease.Holder: var leader }, Settings.Pause: false }
        && leader == world.Log.State.Leader && (leader == node.Name) == (node.Pg.State == Processes.Primary);

    /// <summary>Like the primary, a cascading standby gives its consumer a ttl to reconnect.</summary>
    private bool IsCascadeSlot(SimNode node, ReplicationSlot slot) =>
        world.Nodes.Exists(other => other.SlotName == slot.Name && other.Traits.ReplicateFrom == node.Name);

    private void CheckKept(SimNode node, Dictionary<Complaint, long> lasting)
    {
        ClusterState state = node.State;
        DynamicConfiguration settings = state.Settings;
        long turns = (2 * settings.LoopWaitMs) + WorkMs;
        foreach (ReplicationSlot slot in node.Pg.Slots.Seen)
        {
            if (slot.Active || IsPeoples(slot.Name, settings)) continue;
            // What a replica needs for its copies of logical slots is kept for as long as its WAL.
            if (slot.Xmin is not null && !(state.Leader == node.Name && slot.CatalogXmin is not null))
                Note(lasting, node, $"{node.Name} keeps vacuum waiting for {slot.Name}, which does not stream from it",
                    turns + (state.Leader == node.Name || IsCascadeSlot(node, slot) ? settings.TtlMs : 0), node.Pg.Slots.UsedAt(slot.Name));
            bool isWanted = settings.PermanentSlots.Any(permanent => permanent.Name == slot.Name)
                || world.Nodes.Exists(
                    other => other != node && other.SlotName == slot.Name && state.Members.TryGetValue(other.Name, out Member? member)
                        && !member.IsSlotReleased);
            // A log that lost its newest entries may not know whose it was.
            if (!isWanted && !world.Log.WasFormedAnew) Note(lasting, node, $"{node.Name} keeps WAL for {slot.Name}, for which nobody comes", turns);
        }
    }

    /// <summary>The leader of the group counts for how long a member is away, and begins anew when it has been away itself.</summary>
    private void CheckAbsent(SimNode leader, Dictionary<Complaint, long> lasting)
    {
        ClusterState state = world.Log.State;
        foreach (Member member in state.Members.Values)
        {
            if (member is { Presence: MemberPresence.Silent, IsSlotReleased: false })
                Note(lasting, leader, $"WAL is kept for {member.Name}, which has not reported since entry {member.LastTouchIndex}",
                    state.Settings.MemberSlotsTtlMs + state.Settings.TtlMs + state.Settings.RetryTimeoutMs + WorkMs);
        }
    }

    private void Note(Dictionary<Complaint, long> lasting, SimNode agent, string what, long atMostMs, long usedAt = 0)
    {
        // A restart of PostgreSQL can fall between two looks. It gives the standbys a new ttl to reconnect, as a longer one does.
        var complaint = new Complaint(what, agent.Name, (agent.Life, agent.Pg.Life),
            agent.State.Lease?.Epoch ?? default, agent.State.Config.Version, usedAt);
        long began = lasting[complaint] = since.GetValueOrDefault(complaint, world.Now);
        // The clock of the agent may be the slowest.
        if (world.Now - began > atMostMs * (1 + (2 * VirtualClock.MaxDrift))) throw new InvariantViolation("q", $"for {world.Now - began} ms {what}");
    }

    /// <summary>
    /// (r): a slot is moved no further than to what its member has in common with the node that keeps it: from there on it will come for WAL.
    /// </summary>
    public void CheckMoved(SimHost host, ReplicationSlot slot, Lsn to)
    {
        // Who has left the cluster's history itself will be rewound, and its slots go with that.
        if (world.Log.State.Leader is not { } leader
            || world.NodeOf(leader)!.Pg.Wal is var history && !host.Pg.Wal.IsPrefixOf(history) && !history.IsPrefixOf(host.Pg.Wal)) return;
        foreach (Member member in host.State.Members.Values)
        {
            if (world.NodeOf(member.Name) is not { Pg: { HasData: true } pg } owner || owner.SlotName != slot.Name
                || pg.Incarnation != member.Report.Incarnation) continue;
            // What it had confirmed it has lost: no slot can keep WAL for whatever backup people may restore.
            if (pg.IsRestored) continue;
            // Who comes from a promotion that was never recorded is cloned anew, and needs none of it.
            if (!pg.Wal.Branch.IsPartOf(host.Pg.Wal)) continue;
            Lsn shared = pg.Wal.CommonWith(host.Pg.Wal).End;
            if (to > shared && !(slot.RestartLsn > shared))
                throw new InvariantViolation("r",
                    $"{host.Name} lets go of WAL up to {to} that {member.Name} needs, which has {pg.Wal} and shares it up to {shared}");
        }
    }

    /// <summary>(s): what people have made is theirs.</summary>
    public void CheckDropped(SimHost host, string slot)
    {
        if (IsPeoples(slot, host.State.Settings)) throw new InvariantViolation("s", $"{host.Name} drops {slot}, which is not the cluster's");
    }

    /// <summary>Names of slots that people make: one that <c>ignore_slots</c> names, and one of which nobody told the cluster.</summary>
    public static ImmutableArray<string> Peoples { get; } = ["mine", "stray"];

    /// <summary>Whether a slot is one that the cluster must leave alone.</summary>
    public static bool IsPeoples(string slot, DynamicConfiguration settings) => slot == Peoples[0] || (slot == Peoples[1] && !settings.DropsUnknownSlots);
}
