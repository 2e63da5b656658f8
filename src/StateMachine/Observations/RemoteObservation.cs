using Patroni.Raft.StateMachine.Values;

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
    /// <summary>The latest answer to <see cref="Node.LookAtRemoteSlots"/>; null if there was none.</summary>
    public RemoteSlots? Slots { get; init; }
    /// <summary>When that was last asked, CLOCK_BOOTTIME milliseconds; null if it never was.</summary>
    public long? SlotsAskedMs { get; init; }
}

/// <summary>An attempt to find out whether the remote primary accepts writes.</summary>
/// <param name="AskedMs">When the attempt began, CLOCK_BOOTTIME milliseconds.</param>
/// <param name="IsWritable">Whether a server of this cluster's system accepts writes.</param>
/// <param name="Silence">The failure of a server that may still run, such as a timeout; empty if there is none.</param>
public sealed record RemoteCheck(long AskedMs, bool IsWritable, string Silence);

/// <summary>What a remote server says about the slots between the two clusters.</summary>
/// <param name="Epoch">The leadership under which it was asked.</param>
/// <param name="IsWritable">Whether it is a primary.</param>
/// <param name="HasSlot">Whether it has the slot that <c>standby_cluster.primary_slot_name</c> names.</param>
/// <param name="Remembered">Its value of <see cref="Configuration.RemotePrimary.SlotParameter"/>, or null.</param>
public sealed record RemoteSlots(Epoch Epoch, bool IsWritable, bool HasSlot, string? Remembered);
