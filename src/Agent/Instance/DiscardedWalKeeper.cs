using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Instance;

/// <summary>Finds saved WAL that the cluster's history does not have yet, and prunes old copies. It runs with the looks, because a disk may hang.</summary>
/// <param name="instance">The instance.</param>
public sealed class DiscardedWalKeeper(LocalInstance instance)
{
    private const long IntervalMs = 60_000;
    private (long ActionNumber, long AtMs) readAt = (-1, 0);
    private DiscardedWal? unreported;
    private volatile DiscardedWal? recorded;

    /// <summary>The history has this summary now. For any thread.</summary>
    public void Forget(DiscardedWal summary) => recorded = summary;

    /// <summary>The oldest summary to report, or null. Only an action saves WAL, so the disk is read after each action and once a minute.</summary>
    internal DiscardedWal? Look(long actionNumber)
    {
        bool isRecorded = unreported is not null && unreported == recorded;
        if (!isRecorded && readAt.ActionNumber == actionNumber && BootClock.NowMs - readAt.AtMs < IntervalMs) return unreported;
        var store = new DiscardedWalStore(instance.Settings);
        if (isRecorded) store.MarkReported(unreported!);
        store.Prune();
        readAt = (actionNumber, BootClock.NowMs);
        return unreported = store.Unreported().FirstOrDefault(summary => summary != recorded);
    }
}
