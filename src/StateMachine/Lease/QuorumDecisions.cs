using Patroni.Raft.StateMachine.Actions;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Lease;

/// <summary>Decides what the recorded primary does after its lease expired without a Raft quorum.</summary>
internal static class QuorumDecisions
{
    private const string NoQuorum = "the Raft group has no quorum, so the lease cannot be renewed";

    /// <summary>Whether the log, as far as it is known here, names this node as the primary, and its lease is over.</summary>
    internal static bool IsUnrenewed(NodeObservation world, HeldLease? held) =>
        IsRecordedPrimary(world) && !(held is not null && held.Epoch == world.State.Lease!.Epoch && held.Permits(world.NowMs));

    private static bool IsRecordedPrimary(NodeObservation world) =>
        world is { StateIsCurrent: true, State: { IsStandbyCluster: false, Settings.Pause: false, Leadership: Led led } }
        && led.Lease.Holder == world.Self && led.Lease.Epoch.Generation == world.State.Generation;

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
            ServerStopped => Decision.Do(NodeRule.QuorumStartReadOnly, $"{NoQuorum}; restarting PostgreSQL read-only", new RunAction(new StartStandbyAction(null))),
            StandbyServer => Decision.Wait(NodeRule.QuorumLost, $"{NoQuorum}; PostgreSQL runs read-only, and {Next}"),
            _ => Decision.Wait(NodeRule.QuorumLost, $"{NoQuorum}; {Next}"),
        };
    }

    /// <summary>Whether the read-only start is still being awaited although the lease has been renewed again.</summary>
    internal static bool StartsReadOnlyInVain(NodeView view) =>
        view is { Observed.Action.Running: ActionKind.StartStandby, Memory.Lease.UnrenewedSinceMs: null } && IsRecordedPrimary(view.Observed);
}
