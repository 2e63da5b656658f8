using Patroni.Raft.StateMachine.Lease;

namespace Patroni.Raft.Simulation;

/// <summary>
/// The kernel's watchdog, as its keeper in the agent shows it: whether it can be opened is known only when that is tried, and one that is open stays so until
/// nothing is writable any more. It resets no machine here.
/// </summary>
internal sealed class WatchdogModel(World world, SimNode node)
{
    private const string Refusal = "the device is busy";
    private bool isRequired;
    private long refusesUntil;
    private int openIn;
    private (int Life, long At) refused;

    private bool IsOpen => openIn == node.Life && WatchdogRules.IsNeeded(node.MayBeWritable, node.Core.State.Lease.Keeper.Held);

    /// <summary>Why the node must not lead; null when it may.</summary>
    public string? Problem =>
        isRequired && !IsOpen && refused.Life == node.Life && WatchdogRules.IsStillRefused(node.State.Settings, world.Now - refused.At) ? Refusal : null;

    /// <summary>It cannot be opened for a while.</summary>
    public void Refuse(bool required, int forMs) => (isRequired, refusesUntil) = (required, world.Now + forMs);

    /// <summary>Opens it before something may become writable; the problem when it is required and could not be opened.</summary>
    public string? Activate()
    {
        if (IsOpen) return null;
        if (world.Now >= refusesUntil)
        {
            openIn = node.Life;
            return null;
        }
        if (!isRequired) return null;
        refused = (node.Life, world.Now);
        return Refusal;
    }
}
