using Patroni.Raft.StateMachine.Apply;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Synchronous;

/// <summary>
/// Keeps <c>synchronous_fast_failover</c> out of the configuration. With that key, agents up to 0.6.0 end a lease early
/// (<see cref="PledgeDetached"/>), and rely on precautions that this version does not take. The removal therefore
/// cannot wait for a feature level: the first upgraded agent proposes it, as a change that every version applies.
/// </summary>
public static class FastFailoverRemoval
{
    private const string Key = "synchronous_fast_failover";

    private static readonly PatchConfig Removal = new($$"""{"{{Key}}":null}""", 0);

    /// <summary>Refuses a change that turns the setting on; otherwise null.</summary>
    /// <param name="json">The configuration after the change.</param>
    /// <param name="before">The configuration in force.</param>
    public static string? Refusal(string json, DynamicConfiguration before) =>
        !before.SynchronousFastFailover && DynamicConfiguration.ReadAccepted(json).SynchronousFastFailover
            ? $"{Key} is not supported, because it lets a replaced primary answer with stale data: "
                + "leave the key out, and set a low ttl for a fast failover, for example ttl=9 with loop_wait=1"
            : null;

    /// <summary>The change that removes the key; null if the key is absent, or if the log would refuse the change.</summary>
    internal static PatchConfig? Due(ClusterState state) =>
        state.Settings.Document[Key] is not null
        && ClusterStateMachine.Apply(state, new(default, 0, Removal), state.AppliedIndex + 1).Outcome.IsAccepted
            ? Removal
            : null;

    /// <summary>
    /// Before its upgrade, this standby may have pledged to stay disconnected. The removal of the key cancels every
    /// pledge, including one that is still on its way to the log.
    /// </summary>
    internal static Decision? StayDisconnected(NodeView view) =>
        view.State is { Settings.SynchronousFastFailover: true, Leadership: Led } && view.State.Leader != view.Self
        && view.Server is not StandbyServer { IsStreaming: true } && Due(view.State) is not null
            ? Decision.Wait(NodeRule.PledgeRemoval, $"waiting for the removal of {Key} before connecting to the primary")
            : null;
}
