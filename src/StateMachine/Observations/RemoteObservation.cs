namespace Patroni.Raft.StateMachine.Observations;

/// <summary>The remote primary of a standby cluster.</summary>
public sealed record RemoteObservation
{
    /// <summary>What was found at the other site last (<see cref="StateMachine.Effects.LookAtRemote"/>); null when nobody answered there, or was asked.</summary>
    public RemoteSight? Sight { get; init; }
    /// <summary>Why nothing was found there; empty when something was, or nobody was asked.</summary>
    public string Problem { get; init; } = "";
    /// <summary>The last finished attempt to find a writable server there; null before the first.</summary>
    public RemoteCheck? Check { get; init; }
}

/// <summary>An attempt to find out whether the remote primary accepts writes.</summary>
/// <param name="AskedMs">When the attempt began, CLOCK_BOOTTIME milliseconds.</param>
/// <param name="IsWritable">Whether a server of this cluster's system accepts writes.</param>
/// <param name="Silence">The failure of a server that may still run, such as a timeout; empty if there is none.</param>
public sealed record RemoteCheck(long AskedMs, bool IsWritable, string Silence);
