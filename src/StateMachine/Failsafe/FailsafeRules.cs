using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Failsafe;

/// <summary>
/// The holder's side of failsafe mode. Without renewals it goes on only by promises of everybody who could win an election: the members of the recorded
/// topology, and of every topology that it proposed and that may be recorded without its knowing.
/// </summary>
public static class FailsafeRules
{
    private const long LongestTimeoutMs = 2000;

    /// <summary>The change of the recorded topology that is due, or null: the holder and every voter that reports; nobody when the mode is off.</summary>
    public static SetFailsafeTopology? Topology(NodeView view)
    {
        // Who carries the lease by a promise stays the one who is asked: a new member has promised nothing.
        if (!Leads(view) || view.Lease!.ByPromises || !view.Lease.Permits(view.NowMs) || view.State.Lease is not { } lease) return null;
        ImmutableSortedDictionary<NodeName, string> recorded = view.State.FailsafeTopology;
        ImmutableSortedDictionary<NodeName, string> wanted = view.State.Settings.FailsafeMode ? BroughtUpToDate(recorded, view) : recorded.Clear();
        return wanted == recorded ? null : new(lease.Epoch, view.State.FailsafeVersion, wanted);
    }

    /// <summary>The topology as it is to be: the very one that is recorded when nothing of it changed.</summary>
    private static ImmutableSortedDictionary<NodeName, string> BroughtUpToDate(ImmutableSortedDictionary<NodeName, string> recorded, NodeView view)
    {
        ImmutableSortedDictionary<NodeName, string> wanted = recorded.SetItem(view.Self, view.Report.ApiUrl);
        foreach ((NodeName name, Member member) in view.State.Members)
        {
            if (name == view.Self) continue;
            string url = member.Presence == MemberPresence.Alive && !view.State.IsNonVoter(name) ? member.Report.ApiUrl : "";
            wanted = url.Length > 0 ? wanted.SetItem(name, url) : wanted.Remove(name);
        }
        foreach ((NodeName name, _) in recorded)
            if (name != view.Self && !view.State.Members.ContainsKey(name)) wanted = wanted.Remove(name);
        return wanted;
    }

    /// <summary>The round of questions that is due, or null.</summary>
    public static FailsafeRound? Round(NodeView view, FailsafeMemory memory) =>
        Leads(view) && view.State.Settings.FailsafeMode && view.Lease!.Permits(view.NowMs) && view.NowMs >= RoundDueMs(view, memory)
            ? Round(view, view.Lease, memory)
            : null;

    private static FailsafeRound? Round(NodeView view, HeldLease held, FailsafeMemory memory)
    {
        var members = ImmutableSortedDictionary.CreateBuilder<NodeName, string>();
        foreach (ImmutableSortedDictionary<NodeName, string> topology in memory.MayBeInForce(view.State, held.Epoch))
        {
            // Without a topology anybody may win, and one without this node was recorded for another.
            if (!topology.ContainsKey(view.Self)) return null;
            members.AddRange(topology.Where(member => member.Key != view.Self && !members.ContainsKey(member.Key)));
        }
        var others = view.State.Peers.Values.Where(peer => peer.Name != view.Self && !members.ContainsKey(peer.Name) && peer.ApiUrl.Length > 0);
        long left = held.FenceStartMs - view.NowMs;
        return new(new(view.Self, held.Epoch, AskedMs(view.State)), [.. members.Select(static member => (member.Key, member.Value))],
            [.. others.Select(static peer => (peer.Name, peer.ApiUrl))], Math.Clamp(left, 1, LongestTimeoutMs));
    }

    /// <summary>Whether everybody who may win now was asked: a topology proposed since the round began may let others win.</summary>
    public static bool Covers(FailsafeRound round, NodeName self, ClusterState state, FailsafeMemory memory) =>
        memory.MayBeInForce(state, round.Question.Epoch).All(topology =>
            topology.ContainsKey(self) && topology.Keys.All(name => name == self || round.Members.Any(member => member.Name == name)));

    /// <summary>
    /// When the next round is due, CLOCK_BOOTTIME milliseconds: in the second half of a lease that nobody renewed; while promises carry it, every loop_wait.
    /// </summary>
    public static long RoundDueMs(NodeView view, FailsafeMemory memory)
    {
        if (view.Lease is not { } held) return long.MaxValue;
        DynamicConfiguration settings = view.State.Settings;
        long usable = LeaseTimings.UsableMs(AskedMs(view.State));
        long next = memory.AskedAtMs + Math.Min(settings.LoopWaitMs, usable / 4);
        return held.ByPromises ? next : Math.Max(next, held.FenceStartMs - (usable / 2));
    }

    /// <summary>
    /// For how long it asks: the ttl of the last renewal, too, because nobody promises more than the ttl that it knows, and a member may not have heard of a
    /// longer one yet.
    /// </summary>
    private static long AskedMs(ClusterState state) => state.Lease is { } lease ? Math.Min(state.Settings.TtlMs, lease.TtlMs) : state.Settings.TtlMs;

    /// <summary>
    /// Whether this node holds leadership, is recorded as primary, and renewed in this life of the agent: what an earlier life proposed is refused from then
    /// on.
    /// </summary>
    private static bool Leads(NodeView view) =>
        view.StateIsCurrent && view.State.Leadership is Led { Lease: var lease } && lease.Holder == view.Self
            && view.Memory.Lease.Keeper.Released?.Epoch != lease.Epoch
        && view.Memory.Lease.Keeper.RenewedEpoch == lease.Epoch && view.Lease?.Epoch == lease.Epoch;

    /// <summary>Whether a promise of failsafe mode forbids to stand, and to use a leadership won by a stand that was on its way when it was given.</summary>
    internal static bool IsPromised(NodeView view) => view.Observed.Failsafe.Promise is { } promise && promise.Binds(view.State, view.NowMs);
}
