using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Memory;

/// <summary>
/// Watches for a replica that recovers no further over a bad record: recovery refuses it, ends the WAL receiver, and some seconds later tries the same WAL
/// again, for ever. What tells it from every other standstill: recovery says that it tried all it knows and found nothing to go on with, although the next
/// record was received completely; and so again and again, while the leader is healthy. What an unreachable primary leaves
/// behind is replayed up to its last whole record; a slow archive, a paused or delayed replay and a conflict with a query wait elsewhere. Mere doubt is no
/// reason to throw data away. Who leads a standby cluster is watched too, as long as the other site answers: behind a line that is cut half a record is left,
/// and looks the same.
/// </summary>
/// <param name="Incarnation">The life of the data that is watched.</param>
/// <param name="ReplayLsn">Where its replay stands.</param>
/// <param name="SinceMs">Since when, CLOCK_BOOTTIME milliseconds; while the leader was healthy.</param>
/// <param name="RefusedMs">When it was last seen to refuse what it has.</param>
/// <param name="Refusals">How often it was seen so, with enough time between to have tried again.</param>
/// <param name="Reason">The verdict; null as long as there is none.</param>
public sealed record ReplayWatch(Incarnation Incarnation, Lsn<ReplayEnd> ReplayLsn, long SinceMs, long RefusedMs, int Refusals, string? Reason)
{
    /// <summary>Looks at a refusal that are nearer than this count once: <c>wal_retrieve_retry_interval</c>.</summary>
    public const long ApartMs = 5_000;

    /// <summary>So often it must have been seen.</summary>
    public const int EnoughRefusals = 10;

    /// <summary>So long the replay must have stood still.</summary>
    public const long LongEnoughMs = 60_000;

    /// <summary>Nothing was seen.</summary>
    public static ReplayWatch None { get; } = new(default, default, 0, 0, 0, null);

    /// <summary>Takes note of a look.</summary>
    /// <param name="self">This node.</param>
    /// <param name="state">The applied state.</param>
    /// <param name="data">The data directory.</param>
    /// <param name="server">The processes.</param>
    /// <param name="nowMs">CLOCK_BOOTTIME, milliseconds.</param>
    /// <param name="remote">What a standby leader found at the other site last; null when nobody answered there, or was asked.</param>
    public ReplayWatch Observe(NodeName self, ClusterState state, DataView data, ServerView server, long nowMs, RemoteSight? remote = null)
    {
        if (data is not PresentData present) return None;
        // Once it is stopped to be cloned anew the verdict stands, as long as these are the data. In a standby cluster nobody is cloned for it: who has stopped
        // there is started again, and asks for all WAL anew.
        // Without a leader, the WAL before the bad record may be the best that is left.
        bool keepsVerdict = Reason is not null && state is { IsStandbyCluster: false, Lease: not null };
        if (server is not StandbyServer standby) return keepsVerdict && present.Incarnation == Incarnation ? this : None;
        if (present.Incarnation != Incarnation || standby.ReplayLsn != ReplayLsn || !IsHealthy(self, state, standby, remote, nowMs))
            return new(present.Incarnation, standby.ReplayLsn, nowMs, 0, 0, null);
        if (Reason is not null || standby.Refused is not { } refused) return this;
        // A broken connection leaves an incomplete record, which can be up to 1 GiB long. Recovery cannot replay it, and nothing is wrong with it.
        bool isComplete = standby.NextRecordEnd is { } end && refused >= end;
        if (!isComplete || (Refusals > 0 && nowMs - RefusedMs < ApartMs)) return this;
        ReplayWatch next = this with { RefusedMs = nowMs, Refusals = Refusals + 1 };
        return next.Refusals < EnoughRefusals || nowMs - SinceMs < LongEnoughMs ? next : next with
        {
            Reason =
                $"recovery is stuck at an invalid WAL record at {ReplayLsn}: WAL up to {refused} was received, but for {(nowMs - SinceMs) / 1000} s no WAL was "
                    + $"replayed",
        };
    }

    /// <summary>Whether the upstream can be expected to send, and has, what follows the replay position.</summary>
    private static bool IsHealthy(NodeName self, ClusterState state, StandbyServer standby, RemoteSight? remote, long nowMs) =>
        state.Leadership is Led { Lease: var lease, Promotion: var promotion } && standby.Upstream is not null && standby.Timeline == promotion.Timeline
        && (lease.Holder == self ? Answers(state, standby, remote, nowMs) : IsHealthy(state, lease, standby));

    /// <summary>The same of the other site. Who is turned away there, for want of a slot or of WAL, may have half a record like who is cut off.</summary>
    private static bool Answers(ClusterState state, StandbyServer standby, RemoteSight? remote, long nowMs) =>
        state.IsStandbyCluster && standby is { MissingSegment: "", SlotProblem: "" }
        && (standby.IsStreaming
            || (remote?.IsCurrent(state, nowMs) == true && remote.Timeline == standby.Timeline && remote.Position > standby.ReplayLsn));

    private static bool IsHealthy(ClusterState state, LeaderLease lease, StandbyServer standby) =>
        lease.KnownLsn > standby.ReplayLsn && state.Members.TryGetValue(lease.Holder, out Member? leader) && leader.Presence == MemberPresence.Alive
        && leader.Report is { State: PostgresState.Running, Role: PostgresRole.Primary or PostgresRole.StandbyLeader };
}
