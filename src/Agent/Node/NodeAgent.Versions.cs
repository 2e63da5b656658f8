using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.Agent.Loop;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres;

namespace Patroni.Raft.Agent.Node;

/// <content>
/// After a change of the major version, the guard, the locks and all knowledge of the instance belong to other directories. The agent
/// then makes them again, as at its start. The Raft node and the API keep running.
/// </content>
public sealed partial class NodeAgent : IDriver
{
    private const long ActionEndMs = 5;
    private readonly TaskCompletionSource looksEnded = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private bool isAttached = true;

    long? IDriver.Turn()
    {
        if (!upgrades.HasSwitched) return driver.Turn();
        if (parts.Actions.Running is not null) return BootClock.NowMs + ActionEndMs;
        if (isAttached)
        {
            NodeParts next = new(Voter, guardCommand, upgrades, () => driver.State.Lease.Keeper.Held) { Requests = parts.Requests };
            parts.Owner.End(isStopped: false);
            parts.Watchdog.Disable();
            parts.Guard.End(EndLimit);
            parts.Alone.Release();
            parts.DisposeAsync().AsTask().GetAwaiter().GetResult();
            parts = next;
            driver = new(next, Voter, Backups, ended, driver.Snapshot);
            isAttached = false;
        }
        if (Attach() is { } problem) throw new IOException(problem);
        (isAttached, upgrades.HasSwitched) = (true, false);
        return driver.Turn();
    }

    void IDriver.Interrupted() => driver.Interrupted();

    /// <summary>Takes the data directory, and starts the guard and the observation. Returns why that is impossible, or null.</summary>
    private string? Attach()
    {
        NodeParts own = parts;
        // Before the lease file is read and the guard is spoken to: both may be those of another agent's primary.
        if ((own.Guard.Prepare() ?? own.Alone.Take()) is { } problem) return problem;
        // Before the first turn, which may release the lease.
        string group = Voter.Raft.ClusterId.ToString();
        if (FormerServerFence.Run(own.Instance.Managed!, own.Instance.Settings, group, own.Log) is { } former) return former;
        if (StateDirectory.Prepare(own.Instance.Settings.StateDirectory) is { } open) LogOpen(own.Log, open);
        if (own.Fencing.Inherit() is { } left) driver.Inherit(left);
        own.Guard.Start();
        own.Owner.Start();
        _ = BackgroundJobs.OffloadAsync(() => own.Looks.RunAsync(() => own.Actions.Number, own.Ending)).ContinueWith(looks =>
        {
            if (Voter.Ending.IsCancellationRequested || !own.Ending.IsCancellationRequested) looksEnded.TrySetFromTask(looks);
        }, TaskScheduler.Default);
        return null;
    }
}
