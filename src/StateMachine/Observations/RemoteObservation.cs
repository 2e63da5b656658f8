namespace Patroni.Raft.StateMachine.Observations;

/// <summary>The remote primary of a standby cluster.</summary>
public sealed record RemoteObservation
{
    /// <summary>What was found at the other site last (<see cref="StateMachine.Effects.LookAtRemote"/>); null when nobody answered there, or was asked.</summary>
    public RemoteSight? Sight { get; init; }
    /// <summary>Why nothing was found there; empty when something was, or nobody was asked.</summary>
    public string Problem { get; init; } = "";
}
