using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Memory;

/// <summary>When the leader's PostgreSQL last served clients. A renewal does not show that, because it needs only the agent.</summary>
/// <param name="IsServing">Whether PostgreSQL served in the latest turn.</param>
/// <param name="ServedUnixMs">When it last served; 0 if this agent has not seen it serve.</param>
public sealed record ServiceTracker(bool IsServing, long ServedUnixMs)
{
    /// <summary>The result after a turn; null unless this member is the promoted leader.</summary>
    internal static ServiceTracker? Observe(ServiceTracker? known, NodeObservation world, StallTracker stall)
    {
        if (world.State.Leadership is not Led led || led.Lease.Holder != world.Self) return null;
        if (world.Action is { Running: null, IsOutdated: true }) return known;
        bool runs = world.Action is not { Running: ActionKind.Stop or ActionKind.Restart, Interrupts: true }
            && (world.Server is PrimaryServer or ServerUnresponsive or ServerRefusing
                || (world.Server is StandbyServer && world.State.IsStandbyCluster));
        // In a crash loop, clients are served between the crashes.
        if (runs && stall.Cause is StallCause.None or StallCause.CrashLoop) return new(true, world.UnixNowMs);
        if (runs && (known is { IsServing: true } || stall.ServesClients))
            return new(false, world.UnixNowMs - stall.StalledMs - StallLimits.UnnoticedMs(world.State.Settings));
        return new(false, known?.ServedUnixMs ?? 0);
    }
}
