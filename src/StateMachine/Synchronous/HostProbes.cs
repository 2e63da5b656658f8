using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Synchronous;

/// <summary>Chooses the standby whose host the primary probes, to tell a lost host from a slow standby.</summary>
internal static class HostProbes
{
    /// <summary>The time between the starts of two probes, in milliseconds.</summary>
    public const long IntervalMs = 500;

    /// <summary>The member to probe next; null if no standby is in doubt.</summary>
    public static NodeName? Target(NodeView view) =>
        view.Memory.Successor?.Doubted ?? LastStandbyRules.Doubted(view) ?? SilentStandby(view);

    /// <summary>The silent synchronous standby whose host was probed longest ago.</summary>
    private static NodeName? SilentStandby(NodeView view)
    {
        if (view.State.Leader != view.Self) return null;
        NodeName? doubted = null;
        long oldestMs = long.MaxValue;
        foreach (SyncMember member in view.State.Sync.Standbys)
        {
            if (view.Memory.Sync.Pulses.GetValueOrDefault(member.Node) is not { } pulse) continue;
            if (pulse.TriedMs >= oldestMs || pulse.SilentMs < StandbyPulse.TriedFromMs) continue;
            // After that long, the standby counts as lost even if its host answers.
            if (pulse.SilentMs >= Math.Max(StandbyPulse.SilenceMs, view.State.Settings.TtlMs)) continue;
            (doubted, oldestMs) = (member.Node, pulse.TriedMs);
        }
        return doubted;
    }
}
