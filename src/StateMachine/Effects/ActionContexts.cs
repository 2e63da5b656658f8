using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Effects;

/// <summary>Ties the result of an action to the leadership, vacancy or claim under which the action ran.</summary>
public static class ActionContexts
{
    /// <summary>Names the leadership, vacancy or claim in force; results of actions count only within the same one.</summary>
    public static string ContextOf(ClusterState state) => state.Leadership switch
    {
        Initializing initializing => $"claim {initializing.Claim.ClaimIndex}",
        Vacant vacant => $"vacancy {vacant.Vacancy.Id}",
        Elected elected => $"epoch {elected.Lease.Epoch}",
        Led led => $"epoch {led.Lease.Epoch}",
        _ => "",
    };
}
