using Patroni.Raft.Raft.Log;

namespace Patroni.Raft.Raft.Node;

/// <summary>
/// Applies committed entries to the state machine in index order, on one thread, and takes snapshots between entries. An entry that
/// cannot be applied stops the node: to skip it would let replicas diverge.
/// </summary>
internal sealed class Applier : IAsyncDisposable
{
    private readonly LogStore store;
    private readonly IReplicatedStateMachine machine;
    private readonly ProposalWaiters waiters;
    private readonly Func<GroupIdentity, bool> identityChanged;
    private readonly ApplierOptions options;
    private readonly object wakeup = new();
    private readonly Lock sync = new();
    private readonly PriorityQueue<TaskCompletionSource, long> waiting = new();
    private readonly TaskCompletionSource stopped = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Thread thread;
    private readonly TaskCompletionSource threadEnded = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Task snapshotting = Task.CompletedTask;
    private GroupIdentity identity;
    private long lengthAfterSnapshot;
    private long appliedIndex;
    private bool isSignalled;
    private volatile bool closing;

    /// <param name="store">The log.</param>
    /// <param name="machine">What entries are applied to.</param>
    /// <param name="waiters">Who waits for outcomes.</param>
    /// <param name="identityChanged">Told the group's identity as the log has it, before anything later is applied; false if this node belongs
    /// elsewhere.</param>
    /// <param name="options">When to take snapshots.</param>
    public Applier(
        LogStore store, IReplicatedStateMachine machine, ProposalWaiters waiters, Func<GroupIdentity, bool> identityChanged, ApplierOptions options)
    {
        this.store = store;
        this.machine = machine;
        this.waiters = waiters;
        this.identityChanged = identityChanged;
        this.options = options;
        store.CommittedLater += Signal;
        thread = new Thread(Run) { IsBackground = true, Name = "raft-apply" };
    }

    public long AppliedIndex => Volatile.Read(ref appliedIndex);

    /// <summary>Faults when an entry could not be applied.</summary>
    public Task Stopped => stopped.Task;

    /// <summary>Raised on the applier's thread with the new applied index, after each run of entries.</summary>
    public event Action<long>? Applied;

    public void Start()
    {
        thread.Start();
        Signal();
    }

    public void Signal()
    {
        lock (wakeup)
        {
            isSignalled = true;
            Monitor.Pulse(wakeup);
        }
    }

    public Task WaitAsync(long index, CancellationToken cancellation)
    {
        if (AppliedIndex >= index)
        {
            return Task.CompletedTask;
        }

        var completion = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        lock (sync)
        {
            if (AppliedIndex >= index)
            {
                return Task.CompletedTask;
            }

            if (closing)
            {
                return Task.FromException(new RaftStoppedException("Raft has stopped on this node."));
            }

            waiting.Enqueue(completion, index);
        }

        return completion.Task.WaitAsync(cancellation);
    }

    public async ValueTask DisposeAsync()
    {
        closing = true;
        if (thread.IsAlive)
        {
            Signal();
            await threadEnded.Task;
        }

        await snapshotting.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        FailWaiting(new RaftStoppedException("Raft has stopped on this node."));
        stopped.TrySetResult();
    }

    private void Run()
    {
        try
        {
            TryInstallSnapshot();
            while (!closing)
            {
                WaitForSignal();
                ApplyCommitted();
            }
        }
        catch (Exception e)
        {
            closing = true;
            var error = new RaftStoppedException(
                $"Raft log entry {AppliedIndex + 1} cannot be applied on this node: {ErrorText.Of(e)}. The agent stops, because "
                    + "entries must not be skipped. Upgrade this node if the other members run a newer version.", e);
            stopped.TrySetException(error);
            _ = stopped.Task.Exception;
            FailWaiting(error);
        }
        finally
        {
            threadEnded.TrySetResult();
        }
    }

    /// <summary>Blocks the thread at once, as the log's does: spinning after each commit, it would take the processor from the next one.</summary>
    private void WaitForSignal()
    {
        lock (wakeup)
        {
            while (!isSignalled)
            {
                Monitor.Wait(wakeup);
            }

            isSignalled = false;
        }
    }

    private void ApplyCommitted()
    {
        var before = appliedIndex;
        while (!closing && appliedIndex < store.CommitIndex)
        {
            if (store.EntryAt(appliedIndex + 1) is { } entry)
            {
                Apply(appliedIndex + 1, entry);
                Advance(appliedIndex + 1);
                TakeSnapshotIfDue();
            }
            else if (!TryInstallSnapshot())
            {
                // The leader's snapshot is being written in the place of these entries; a signal follows.
                break;
            }
        }

        if (appliedIndex != before)
        {
            Applied?.Invoke(appliedIndex);
        }
    }

    private void Apply(long index, in LogEntry entry)
    {
        switch (entry.Kind)
        {
            case EntryKind.Command:
                var (_, payload) = CommandEntry.Decode(entry.Payload);
                waiters.Complete(machine.Apply(index, entry.Term, payload));
                break;
            case EntryKind.Identity:
                var proposed = GroupIdentity.Decode(entry.Payload.Span);
                if (!identity.IsKnown || (proposed.ClusterId == identity.ClusterId && proposed.Generation > identity.Generation))
                {
                    SetIdentity(proposed);
                    machine.GenerationChanged(index, proposed.Generation);
                }

                break;
            case EntryKind.NoOp or EntryKind.Configuration:
                // Member lists are in force since they were appended and are no business of the state machine (finding 5).
                break;
            default:
                throw new InvalidDataException($"entry kind {(byte)entry.Kind} is not known to this version");
        }
    }

    private void SetIdentity(GroupIdentity value)
    {
        identity = value;
        if (value.IsKnown && !identityChanged(value))
        {
            throw new InvalidDataException($"the Raft log belongs to group {value.ClusterId}, generation "
                + $"{value.Generation}, but the Raft directory belongs to a different group or generation");
        }
    }

    private bool TryInstallSnapshot()
    {
        if (store.SnapshotIndex <= appliedIndex || store.ReadSnapshot() is not { } snapshot)
        {
            return false;
        }

        SetIdentity(snapshot.Content.Identity);
        machine.InstallSnapshot(snapshot.Index, snapshot.Term, snapshot.Content.State);
        Advance(snapshot.Index);
        Applied?.Invoke(appliedIndex);
        return true;
    }

    private void TakeSnapshotIfDue()
    {
        var due = store.FileLength - lengthAfterSnapshot > options.SnapshotAfterBytes
            || appliedIndex - store.SnapshotIndex > options.SnapshotAfterEntries;
        if (!due || !snapshotting.IsCompleted)
        {
            return;
        }

        var index = appliedIndex;
        var term = store.TermAt(index);
        if (term is null)
        {
            return;
        }

        var state = machine.CaptureSnapshot();
        snapshotting = CompactAsync(index, term.Value, state, identity);
    }

    private async Task CompactAsync(long index, long term, ReadOnlyMemory<byte> state, GroupIdentity asOf)
    {
        await store.CompactAsync(index, term, state, asOf);
        Volatile.Write(ref lengthAfterSnapshot, store.FileLength);
    }

    private void Advance(long index)
    {
        Volatile.Write(ref appliedIndex, index);
        lock (sync)
        {
            while (waiting.TryPeek(out var completion, out var due) && due <= index)
            {
                waiting.Dequeue();
                completion.TrySetResult();
            }
        }
    }

    private void FailWaiting(Exception error)
    {
        lock (sync)
        {
            closing = true;
            while (waiting.TryDequeue(out var completion, out _))
            {
                completion.TrySetException(error);
                _ = completion.Task.Exception;
            }
        }
    }
}

/// <summary>When to take snapshots.</summary>
internal sealed record ApplierOptions(long SnapshotAfterBytes, long SnapshotAfterEntries);
