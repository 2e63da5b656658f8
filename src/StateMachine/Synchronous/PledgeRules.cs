using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Synchronous;

/// <summary>
/// Failover that does not wait for the lease (<c>synchronous_fast_failover</c>): when a synchronous standby finds the primary gone, and when it may follow
/// again. It may as soon as no pledge of it counts or can come to count; <see cref="PledgeDetached"/> names the last sign of life of the primary for that
/// reason.
/// </summary>
public static class PledgeRules
{
    /// <summary>Pause between two attempts to reach the primary: as long as it answers, and when it does not.</summary>
    internal const long QuietMs = 500, AlarmedMs = 100;

    /// <summary>The pause for a primary in another site. A failover there takes about 25 round trips, so its detection starts earlier.</summary>
    private const long RemoteMs = 150;

    /// <summary>How long both processes must be gone: who is started again at once keeps its leadership.</summary>
    private const long GoneMs = 300;

    /// <summary>How long nothing may be heard of a host that does not even refuse, in milliseconds.</summary>
    public const long SilentMs = 2_000;

    /// <summary>What the primary proposed before it was lost may be committed for so long; what comes later says that it lives.</summary>
    private const long LateMs = 1_000;

    /// <summary>
    /// A standby gives up a silent primary at the earliest <see cref="SilentMs"/> after their last contact, and <see cref="Limits.PledgeRenewalMs"/> and
    /// <see cref="LateMs"/> after the last renewal. The primary stops offering itself a little before that.
    /// </summary>
    private const long OfferedMs = SilentMs - 200;

    /// <summary>For so long a primary that is not reached holds up what else there is to do.</summary>
    private const long AlarmMs = 5_000;

    /// <summary>
    /// The primary that this synchronous standby is to reach again and again, or null. Also while nobody leads the Raft group: that the primary led it may be
    /// the reason, and when another node does, it must be known already for how long the primary has been silent.
    /// </summary>
    internal static NodeName? Reached(NodeView view) =>
        ClusterChecks.ArePossible(view.State) && view.State.Leader != view.Self && view.Data is PresentData data
            && view.State.Sync.Contains(view.Self, data.Incarnation)
            ? view.State.Leader
            : null;

    /// <summary>The primary whose life this synchronous standby judges, or null.</summary>
    private static NodeName? Watched(NodeView view) =>
        view.StateIsCurrent && !ClusterChecks.IsLeaseExtended(view.State) ? Reached(view) : null;

    /// <summary>When the watched primary is to be reached next, CLOCK_BOOTTIME milliseconds.</summary>
    /// <param name="view">The view of the node that watches it.</param>
    /// <param name="contact">What came of the last attempts, and when the next was ordered last.</param>
    internal static long DueMs(NodeView view, PrimaryContact contact) =>
        contact.AskedMs + (IsAlarmed(view, contact) || IsRenewalLate(view) ? AlarmedMs : IsRemote(view) ? RemoteMs : QuietMs);

    private static bool IsRemote(NodeView view) => view.State is { Settings.Sites.CrossSite: not CrossSiteMode.Any, Leader: { } primary }
        && SiteChoice.SiteOf(view.State, primary) != SiteChoice.SiteOf(view.State, view.Self);

    /// <summary>
    /// When this primary next has to check whether it is cut off, CLOCK_BOOTTIME milliseconds; null where no standby can replace it before its lease ends.
    /// Standbys that have made the promise of failsafe mode cannot.
    /// </summary>
    internal static long? NextCheckMs(NodeView view) =>
        view is { Server: PrimaryServer or ServerRefusing, Lease.ByPromises: false }
        && view.State.Leader == view.Self && ClusterChecks.ArePossible(view.State)
            ? Math.Max(view.Observed.Raft.Timers.LeaseAtMs + Limits.PledgeRenewalMs + AlarmedMs, view.NowMs + AlarmedMs)
            : null;

    /// <summary>Whether this primary has missed a renewal, so that it has to find out whether its synchronous standbys are within reach.</summary>
    internal static bool IsRenewalLate(NodeView view) =>
        NextCheckMs(view) is not null && view.NowMs - view.Observed.Raft.Timers.LeaseAtMs >= Limits.PledgeRenewalMs + AlarmedMs;

    private static bool IsAlarmed(NodeView view, PrimaryContact contact) =>
        contact is { Count: > 0, Kind: not ContactKind.Accepted } && contact.Node == view.State.Leader;

    /// <summary>Whether the primary was not reached last, and it will soon be known what that means.</summary>
    internal static bool IsSuspicious(NodeView view) =>
        Watched(view) is not null && IsAlarmed(view, view.Memory.Pledges.Contact) && view.NowMs - view.Memory.Pledges.Contact.SinceMs < AlarmMs;

    /// <summary>
    /// Why the primary is gone, or null. Its replication connection must be lost or silent and its host must not take a connection, for neither PostgreSQL nor
    /// the agent; and it must have proposed nothing since. Who refuses is dead. Who does not answer may be cut off from here alone: then it would have renewed
    /// its lease meanwhile.
    /// </summary>
    internal static string? WhyGone(NodeView view)
    {
        if (Watched(view) is not { } primary || !IsAlarmed(view, view.Memory.Pledges.Contact)) return null;
        PrimaryContact contact = view.Memory.Pledges.Contact;
        // The next Raft leader may commit a last renewal seconds after the primary was lost with the former one: who lives goes on renewing.
        bool renews = view.NowMs - view.Observed.Raft.Timers.LeaseAtMs <= view.State.Settings.RenewalIntervalMs + LateMs;
        if (renews && view.Observed.Raft.Timers.LeaseAtMs > contact.SinceMs + LateMs) return null;
        bool streams = view.Server is StandbyServer { IsStreaming: true };
        long sinceMs = contact.LastMs - contact.SinceMs;
        return contact.Kind switch
        {
            ContactKind.Refused => !streams && sinceMs >= GoneMs && contact.Count > 1 ? $"neither PostgreSQL nor the agent is running on {primary}" : null,
            // WAL that arrived before the silence is often seen during it only: from the look on that did not see it yet, it is as old as it can be.
            _ when sinceMs < SilentMs || (streams && view.NowMs - view.WalArrivedAfterMs < SilentMs) => null,
            _ => renews ? null : $"{primary} does not respond and has not renewed its lease",
        };
    }

    /// <summary>Whether a pledge of this node counts under the leadership in force, or is on its way and may yet.</summary>
    internal static bool MayCount(NodeView view) =>
        view.State.Lease is { } lease
            && (HasPledged(lease, view.Self)
                || (view.Memory.Pledges.Pledged.Epoch == lease.Epoch && view.Memory.Pledges.Pledged.LastSignIndex == lease.LastSignIndex));

    /// <summary>Whether the log has the pledge of a node.</summary>
    internal static bool HasPledged(LeaderLease lease, NodeName node)
    {
        foreach (SyncMember member in lease.Pledges ?? [])
            if (member.Node == node) return true;
        return false;
    }

    /// <summary>
    /// Whether another node may lead already while this primary waits for the end of its lease, because it can acknowledge nothing as far as PostgreSQL says,
    /// or does not say. Never where nobody pledges: without a synchronous set, and while the lease has no end.
    /// </summary>
    public static bool IsSilenced(NodeView view) =>
        view.State is { Settings.SynchronousFastFailover: true, Sync.Leader: not null } && view.Lease is not { Unbounded: true }
        && view.Server switch
        {
            PrimaryServer server =>
                !CanAcknowledge(view.Observed.Sync.Names, WithoutUnreached(view, StandbyPulse.WithoutLost(view, server))),
            // The agent cannot see the standbys, but each renewal proves that they have not replaced this primary (G15).
            ServerRefusing => MayBeReplaced(view),
            _ => true,
        };

    /// <summary>Whether the last renewal is so old that the standbys may be about to give up this primary.</summary>
    private static bool MayBeReplaced(NodeView view) =>
        IsRenewalLate(view) && view.NowMs - view.Observed.Raft.Timers.LeaseAtMs >= OfferedMs;

    /// <summary>
    /// PostgreSQL keeps the connection of a standby beyond a partition, above all while nothing is written. Without renewals, only the standbys whose hosts
    /// have just answered count as connected.
    /// </summary>
    private static PrimaryServer WithoutUnreached(NodeView view, PrimaryServer server)
    {
        if (!MayBeReplaced(view)) return server;
        foreach ((NodeName node, StandbyPulse pulse) in view.Memory.Sync.Pulses)
        {
            if (view.NowMs - pulse.ReachedMs >= OfferedMs && ServerFacts.RowOf(server, node) is { } row)
                server = server with { Standbys = server.Standbys.Remove(row) };
        }
        return server;
    }

    /// <summary>
    /// Whether a primary can acknowledge a commit now: as many standbys are connected as commits wait for. Where a failover does not wait for the lease,
    /// nobody else is sent to it.
    /// </summary>
    /// <param name="names">Its names.</param>
    /// <param name="server">The server.</param>
    public static bool CanAcknowledge(NamesInForce? names, PrimaryServer server)
    {
        // Names of people are replaced at once, and no other node can be elected until then.
        if (names is not { IsManaged: true } || SyncNames.Parse(names.InForce) is not { Count: > 0 } known) return true;
        return !known.IsBlocked && known.Standbys.Count(name => ServerFacts.RowOf(server, name) is { IsStreaming: true }) >= known.Count;
    }

    /// <summary>The synchronous standby whose host this primary is to reach, the one that was tried longest ago; null when none is in doubt.</summary>
    internal static NodeName? Doubted(NodeView view)
    {
        if (view.State.Leader != view.Self) return null;
        NodeName? doubted = null;
        long oldestMs = long.MaxValue;
        bool isLate = IsRenewalLate(view);
        foreach (SyncMember member in view.State.Sync.Standbys)
        {
            if (view.Memory.Sync.Pulses.GetValueOrDefault(member.Node) is not { } pulse || pulse.TriedMs >= oldestMs) continue;
            if (pulse.SilentMs < StandbyPulse.TriedFromMs && !(isLate && view.NowMs - pulse.TriedMs >= StandbyPulse.TriedFromMs)) continue;
            // Whatever its host says, it counts as gone.
            if (pulse.SilentMs >= Math.Max(StandbyPulse.SilenceMs, view.State.Settings.TtlMs)) continue;
            (doubted, oldestMs) = (member.Node, pulse.TriedMs);
        }
        return doubted;
    }
}
