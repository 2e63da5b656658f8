using Patroni.Raft.StateMachine.Commands;

namespace Patroni.Raft.StateMachine.Apply;

/// <summary>Decides which applied commands a non-voter must learn of immediately.</summary>
public static class CommandUrgency
{
    /// <summary>Whether non-voters must receive an entry without delay. Routine entries are sent in batches.</summary>
    public static bool IsUrgent(Command command, ApplyResult result) => command switch
    {
        TouchMember touch => !result.Events.IsEmpty && !result.State.IsNonVoter(touch.Node),
        RenewLeader renewal => result.State.IsNonVoter(renewal.Node),
        SetArchiveState => false,
        _ => true,
    };
}
