using Patroni.Raft.StateMachine.Observations;

namespace Patroni.Raft.StateMachine.DataSafety;

/// <summary>Tells data that cannot be read yet, after a reboot, from data that is lost.</summary>
internal static class UnreadDataRules
{
    /// <summary>How long after the agent's start a missing volume is expected to appear.</summary>
    private const long MountWaitMs = 30_000;

    /// <summary>A missing volume may never return, so it is awaited only if a failover could lose commits.</summary>
    public static bool IsAwaited(NodeObservation world) => world.Data switch
    {
        UnusableData { IsPending: true } => true,
        UnusableData { IsUnmounted: true } =>
            world.State.Sync.Standbys.IsEmpty && world.NowMs - world.Agent.StartedMs < MountWaitMs,
        _ => false,
    };
}
