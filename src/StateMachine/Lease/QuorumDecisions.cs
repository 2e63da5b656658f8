using Patroni.Raft.StateMachine.Actions;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Lease;

/// <summary>Decides what the recorded primary does when its lease ends without a Raft quorum.</summary>
internal static class QuorumDecisions
{
    private const string NoQuorum = "the Raft group has no quorum, so the lease cannot be renewed";

    /// <summary>Whether the log, as far as it is known here, names this node as the primary, and its lease is over.</summary>
    internal static bool IsUnrenewed(NodeObservation world, HeldLease? held) =>
        IsRecordedPrimary(world) && !(held is not null && held.Epoch == world.State.Lease!.Epoch && held.Permits(world.NowMs));

    /// <summary>The holder of a parked lease waits for its renewal. A read-only start would cost the start in place.</summary>
    private static bool IsRecordedPrimary(NodeObservation world) =>
        world is { StateIsCurrent: true, State: { IsStandbyCluster: false, Settings.Pause: false, Leadership: Led led } }
        && !led.Lease.IsParked && led.Lease.Holder == world.Self && led.Lease.Epoch.Generation == world.State.Generation;

    /// <summary>Whether a member has reported a clean stop, and the voters that may still run are no majority.</summary>
    /// <param name="state">The applied state.</param>
    /// <param name="witnessesRun">Whether witnesses count as running. A witness does not report its stop.</param>
    internal static bool IsMajorityStopped(ClusterState state, bool witnessesRun)
    {
        Peer[] voters = [.. state.Peers.Values.Where(static peer => !peer.IsNonVoter)];
        bool HasStopped(Peer peer) => peer.Name != state.Leader
            && state.Members.GetValueOrDefault(peer.Name) is { Fence: null, Report.State: PostgresState.Stopping or PostgresState.Stopped };
        bool MayRun(Peer peer) => peer.Kind == PeerKind.Witness
            ? witnessesRun
            : !HasStopped(peer) && state.Members.GetValueOrDefault(peer.Name)?.Presence != MemberPresence.Silent;
        return voters.Any(HasStopped) && voters.Count(MayRun) <= voters.Length / 2;
    }

    /// <summary>
    /// When the primary begins a clean shutdown unless its lease is renewed first, CLOCK_BOOTTIME milliseconds. Null unless stopped
    /// members explain a lost quorum: after any other loss, the primary uses its whole lease to outlast the fault.
    /// </summary>
    internal static long? StopAtMs(NodeView view)
    {
        if (!IsRecordedPrimary(view.Observed) || view.Lease is not { Unbounded: false } held || held.Epoch != view.State.Lease!.Epoch
            || !IsMajorityStopped(view.State, witnessesRun: false)) return null;
        DynamicConfiguration settings = view.State.Settings;
        long ttlMs = Math.Min(settings.TtlMs, view.State.Lease.TtlMs);
        return held.FenceStartMs - Math.Clamp((LeaseTimings.UsableMs(ttlMs) - settings.RenewalIntervalMs) / 2, 0, ttlMs / 3);
    }

    /// <summary>
    /// Stops the primary cleanly while its lease lasts, because automatic fencing causes crash recovery and empties unlogged tables.
    /// A shutdown that takes longer is still fenced.
    /// </summary>
    internal static Decision? StopInTime(NodeView view)
    {
        if (!(view.NowMs >= StopAtMs(view)) || !view.Lease!.Permits(view.NowMs)) return null;
        const string Cause = $"other members were stopped, and {NoQuorum}";
        return view.Server switch
        {
            PrimaryServer => Decision.Do(NodeRule.QuorumStop, $"{Cause}; stopping PostgreSQL cleanly before the lease ends",
                new RunAction(new StopAction(false))),
            ServerStopped => Decision.Wait(NodeRule.QuorumLost, $"{Cause}; PostgreSQL starts when a majority of the voters is connected again"),
            _ => null,
        };
    }

    /// <summary>
    /// A server that was started as a standby needs an election and a new timeline to accept writes again. The agent therefore waits for
    /// <c>retry_timeout</c> first, so that a short loss of the quorum ends with a restart in place.
    /// </summary>
    internal static Decision? WithoutQuorum(NodeView view)
    {
        if (view.Data is not PresentData data || !IsRecordedPrimary(view.Observed)) return null;
        if (view.Memory.Lease.UnrenewedSinceMs is not { } sinceMs)
        {
            // A standby may never open for connections, and the lease is being renewed meanwhile.
            return data.IsStandby && view.Server is ServerStarting { IsStopping: false }
                ? Decision.Do(NodeRule.LeaderStopStandby, "the quorum is back; stopping PostgreSQL so that a leader election can choose a primary",
                    new RunAction(new StopAction(false)))
                : null;
        }
        if (view.NowMs - sinceMs < view.State.Settings.RetryTimeoutMs) return null;
        const string Next = "writes resume when a majority of the voters is connected again";
        return view.Server switch
        {
            ServerStopped when RetryRules.TooSoonHere(view, ActionKind.StartStandby) =>
                Decision.Wait(NodeRule.QuorumLost, $"{NoQuorum}, and PostgreSQL does not start read-only: {RetryRules.WhyLater(view, ActionKind.StartStandby)}"),
            ServerStopped => Decision.Do(NodeRule.QuorumStartReadOnly, $"{NoQuorum}; restarting PostgreSQL read-only",
                new RunAction(new StartStandbyAction(null) { KeepsUnloggedTables = data is { ShutDownCleanly: true, IsStandby: false } })),
            StandbyServer => Decision.Wait(NodeRule.QuorumLost, $"{NoQuorum}; PostgreSQL runs read-only, and {Next}"),
            _ => Decision.Wait(NodeRule.QuorumLost, $"{NoQuorum}; {Next}"),
        };
    }

    /// <summary>Whether the read-only start is still being awaited although the lease has been renewed again.</summary>
    internal static bool StartsReadOnlyInVain(NodeView view) =>
        view is { Observed.Action.Running: ActionKind.StartStandby, Memory.Lease.UnrenewedSinceMs: null } && IsRecordedPrimary(view.Observed);
}
