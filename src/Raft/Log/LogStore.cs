using System.Diagnostics;
using DotNext.Net.Cluster;
using Patroni.Raft.Raft.Storage;

namespace Patroni.Raft.Raft.Log;

/// <summary>
/// The durable log: one writer thread executes operations in order, writes all that are waiting with one fsync (group
/// commit), publishes, and only then answers; <see cref="HoldOwnAsync"/> alone is answered before. After a failed write or fsync it stops for good:
/// what the disk holds then is unknown, and an fsync that is tried again may report success over lost pages.
/// </summary>
internal sealed partial class LogStore : IAsyncDisposable
{
    private readonly Queue<LogOperation> queue = new();
    private readonly ILogDirectory directory;
    private readonly LogWriter writer;
    private readonly Thread thread;
    private readonly TaskCompletionSource stopped = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource threadEnded = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Exception? failure;
    private volatile bool closing;
    private volatile TermBox published;
    private long lastIndex;
    private long heldIndex;
    private long commitIndex;
    private long snapshotIndex;
    private long fileLength;
    private long fsyncTicks;
    private long fsyncCount;
    private long lastFsyncTicks;
    private long recentFsyncTicks;
    private long writingSince;

    private LogStore(ILogDirectory directory, RecoveredLog recovered, LogStoreOptions options, ClusterMemberId self)
    {
        this.directory = directory;
        CutBytes = recovered.CutBytes;
        commitIndex = recovered.Header.SnapshotIndex;
        writer = new LogWriter(directory, recovered, options, () => Volatile.Read(ref commitIndex))
        {
            Self = self,
            Truncating = from =>
            {
                Volatile.Write(ref heldIndex, Math.Min(heldIndex, from - 1));
                Volatile.Write(ref lastIndex, Math.Min(lastIndex, from - 1));
            },
        };
        published = new TermBox(recovered.Term);
        snapshotIndex = recovered.Header.SnapshotIndex;
        Publish();
        thread = new Thread(Run) { IsBackground = true, Name = "raft-log" };
        thread.Start();
    }

    /// <summary>Bytes of a torn last frame that recovery cut off.</summary>
    public long CutBytes { get; }

    /// <summary>Last durable index; entries still being written are not counted.</summary>
    public long LastIndex => Volatile.Read(ref lastIndex);

    /// <summary>Last index that can be read and sent: higher than the durable one while this node, leading, still writes entries of its own.</summary>
    public long HeldIndex => Volatile.Read(ref heldIndex);

    public long CommitIndex => Volatile.Read(ref commitIndex);

    public long BaseIndex => writer.Tail.BaseIndex;

    public long SnapshotIndex => Volatile.Read(ref snapshotIndex);

    public long FileLength => Volatile.Read(ref fileLength);

    public TermState Term => published.State;

    public (long Index, GroupConfiguration Members) Configuration => writer.Tail.Configuration;

    /// <summary>The member list before the first entry; meaningful only while the log still begins there.</summary>
    public GroupConfiguration InitialMembers => writer.Tail.ConfigurationAt(0).Members;

    /// <summary>Ends when the log is closed; faults when it stopped itself.</summary>
    public Task Stopped => stopped.Task;

    /// <summary>Total time and number of fsyncs.</summary>
    public (TimeSpan Total, long Count) Fsyncs => (Stopwatch.GetElapsedTime(0, Volatile.Read(ref fsyncTicks)), Volatile.Read(ref fsyncCount));

    /// <summary>The shorter of the last two fsyncs: a single slow one says little about the next.</summary>
    public TimeSpan RecentFsync => Stopwatch.GetElapsedTime(0, Volatile.Read(ref recentFsyncTicks));

    /// <summary>How long the writer has been at what it writes now: for as long as the disk hangs; zero when it writes nothing.</summary>
    public TimeSpan WritingFor => Volatile.Read(ref writingSince) is > 0 and var since ? Stopwatch.GetElapsedTime(since) : TimeSpan.Zero;

    /// <summary>Raised on the writer thread after the member list in force changed.</summary>
    public event Action<GroupConfiguration>? ConfigurationChanged;

    /// <summary>Creates the log of a new node.</summary>
    public static void Create(ILogDirectory directory, GroupConfiguration configuration)
    {
        var header = new SegmentHeader(1, 0, 0, 0, default, 0, configuration);
        var (file, _) = SegmentFile.Create(directory, header, new LogTail(0, 0, 0, configuration), int.MaxValue);
        file.Dispose();
    }

    /// <summary>Recovers the log of a directory and starts the writer.</summary>
    /// <exception cref="LogDamagedException">The files cannot be trusted.</exception>
    public static LogStore Open(ILogDirectory directory, LogStoreOptions options, ClusterMemberId self)
        => new(directory, LogRecovery.Run(directory, options.FrameBytesLimit, self), options, self);

    public Task<long> AppendOwnAsync(LogEntry entry) => Enqueue(w => w.AppendOwn(entry));

    /// <summary>
    /// Appends an entry as leader and answers while the disk still writes it, so that the followers' disks can work at the same time (Ongaro's thesis, 10.2.1).
    /// It cannot be committed before it is durable here too: a quorum may count this node.
    /// </summary>
    public Task<long> HoldOwnAsync(LogEntry entry) => Enqueue(w => w.AppendOwn(entry), isAnsweredAtOnce: true);

    public Task<long> AppendReplicatedAsync(long startIndex, IReadOnlyList<LogEntry> entries)
        => Enqueue(w => w.AppendReplicated(startIndex, entries));

    public Task<long> IncrementTermAsync(ClusterMemberId vote) => Enqueue(w => w.IncrementTerm(vote));

    public Task UpdateTermAsync(long term) => Enqueue(w => w.UpdateTerm(term));

    public Task VoteAsync(ClusterMemberId member) => Enqueue(w => w.Vote(member));

    public Task SetInitialMembersAsync(GroupConfiguration members) => Enqueue(w => w.SetInitialMembers(members), replacesSegment: true);

    public Task<long> OpenTermAsync() => Enqueue(w => w.OpenTerm());

    /// <summary>Takes a snapshot of the applied state into use and drops entries that it covers.</summary>
    public async Task CompactAsync(long index, long term, ReadOnlyMemory<byte> state, GroupIdentity identity)
    {
        var configuration = writer.Tail.ConfigurationAt(index);
        var content = new SnapshotContent(configuration.Index, configuration.Members, identity, state);
        await WriteSnapshotAsync(index, term, content);
        await Enqueue(w => w.Compact(index), replacesSegment: true);
    }

    /// <summary>Installs the leader's snapshot; on return it is durable and counts as committed.</summary>
    public async Task InstallAsync(long index, long term, SnapshotContent content)
    {
        if (index <= CommitIndex)
        {
            throw new LogRefusedException($"The snapshot of index {index} is not ahead of the committed index {CommitIndex}.");
        }

        await WriteSnapshotAsync(index, term, content);
        await Enqueue(w => w.Install(index, term, content), replacesSegment: true);
        TryCommit(index);
    }

    /// <summary>The snapshot that the log stands on; null if there is none.</summary>
    public (long Index, long Term, SnapshotContent Content)? ReadSnapshot()
    {
        while (true)
        {
            var index = SnapshotIndex;
            if (index == 0)
            {
                return null;
            }

            try
            {
                var (term, content) = SnapshotFile.Read(directory, index);
                return (index, term, SnapshotContent.Decode(content.Span));
            }
            catch (IOException) when (index != SnapshotIndex)
            {
                // Replaced by a later one meanwhile: read that.
            }
        }
    }

    public long? TermAt(long index) => index <= HeldIndex ? writer.Tail.TermAt(index) : null;

    public LogEntry? EntryAt(long index) => index <= HeldIndex ? writer.Tail.EntryAt(index) : null;

    /// <summary>Entries of a range, capped by bytes (finding 7).</summary>
    public LogEntry[] Slice(long start, long end, long bytesLimit) => writer.Tail.Slice(start, Math.Min(end, HeldIndex), bytesLimit);

    public async ValueTask DisposeAsync()
    {
        lock (queue)
        {
            closing = true;
            Monitor.Pulse(queue);
        }

        await threadEnded.Task;
        stopped.TrySetResult();
    }

    private Task WriteSnapshotAsync(long index, long term, SnapshotContent content) => Task.Run(() =>
    {
        try
        {
            SnapshotFile.Write(directory, index, term, content.Encode());
        }
        catch (Exception e)
        {
            // Handing the failure to the writer thread keeps one place where the log stops.
            _ = Enqueue<bool>(_ => throw new IOException($"Writing a Raft snapshot failed: {ErrorText.Of(e)}", e));
            throw;
        }
    });

    private Task<T> Enqueue<T>(Func<LogWriter, T> execute, bool replacesSegment = false, bool isAnsweredAtOnce = false)
    {
        var operation = new LogOperation<T>(execute, replacesSegment, isAnsweredAtOnce);
        lock (queue)
        {
            if (failure is not null || closing)
            {
                return Task.FromException<T>(Refusal());
            }

            queue.Enqueue(operation);
            Monitor.Pulse(queue);
        }

        return operation.Task;
    }

    private RaftStoppedException Refusal() => failure is null
        ? new RaftStoppedException("The Raft log is closed.")
        : new RaftStoppedException($"The Raft log in {directory.Path} has stopped: {ErrorText.Of(failure)}", failure);

    private void Run()
    {
        var done = new List<LogOperation>();
        try
        {
            while (NextOperation() is { } operation)
            {
                Volatile.Write(ref writingSince, Stopwatch.GetTimestamp());
                Process(operation, done);
                Volatile.Write(ref writingSince, 0);
            }
        }
        catch (Exception e)
        {
            Stop(e, done);
        }
        finally
        {
            writer.Dispose();
            FailRest();
            threadEnded.TrySetResult();
        }
    }

    /// <summary>Blocks the thread at once: one that spins first takes the processor from those who would give it work. Null when the log is closed.</summary>
    private LogOperation? NextOperation()
    {
        lock (queue)
        {
            while (queue.Count == 0 && !closing)
            {
                Monitor.Wait(queue);
            }

            return queue.TryDequeue(out var next) ? next : null;
        }
    }

    private void Process(LogOperation first, List<LogOperation> done)
    {
        var before = writer.Tail.Configuration.Members;
        Execute(first, done);
        while (!first.ReplacesSegment && !writer.IsFull && TryDequeueShareable() is { } next)
        {
            Execute(next, done);
        }

        AnswerAtOnce(done);
        if (writer.HasPending)
        {
            var start = Stopwatch.GetTimestamp();
            writer.Flush();
            var ticks = Stopwatch.GetTimestamp() - start;
            Volatile.Write(ref recentFsyncTicks, Math.Min(ticks, lastFsyncTicks));
            lastFsyncTicks = ticks;
            Interlocked.Add(ref fsyncTicks, ticks);
            Interlocked.Increment(ref fsyncCount);
        }

        Publish();
        if (writer.Tail.Configuration is var after && !ReferenceEquals(after.Members, before))
        {
            ConfigurationChanged?.Invoke(after.Members);
        }

        foreach (var operation in done)
        {
            operation.Complete();
        }

        done.Clear();
    }

    private void Execute(LogOperation operation, List<LogOperation> done)
    {
        try
        {
            operation.Execute(writer);
            done.Add(operation);
        }
        catch (Exception e) when (e is LogRefusedException or InvalidDataException or FormatException)
        {
            operation.Fail(e);
        }
        catch (Exception e)
        {
            operation.Fail(new RaftStoppedException($"The Raft log in {directory.Path} has stopped: {ErrorText.Of(e)}", e));
            throw;
        }
    }

    /// <summary>All of a batch together: a leader sends in one request what it can read when that begins.</summary>
    private void AnswerAtOnce(List<LogOperation> done)
    {
        if (!done.Exists(static operation => operation.IsAnsweredAtOnce))
        {
            return;
        }

        Volatile.Write(ref heldIndex, writer.Tail.LastIndex);
        foreach (var operation in done)
        {
            if (operation.IsAnsweredAtOnce)
            {
                operation.Complete();
            }
        }
    }

    private LogOperation? TryDequeueShareable()
    {
        lock (queue)
        {
            return queue.TryPeek(out var next) && !next.ReplacesSegment ? queue.Dequeue() : null;
        }
    }

    private void Publish()
    {
        if (published.State != writer.State)
        {
            published = new TermBox(writer.State);
        }

        // Before the entries are seen: the leader counts its own log, and commits, at once.
        Agree(writer.Agreed);
        Volatile.Write(ref snapshotIndex, writer.Header.SnapshotIndex);
        Volatile.Write(ref fileLength, writer.FileLength);
        Volatile.Write(ref lastIndex, writer.Tail.LastIndex);
        Volatile.Write(ref heldIndex, writer.Tail.LastIndex);
        CommitCounted();
    }

    private void Stop(Exception error, List<LogOperation> done)
    {
        lock (queue)
        {
            failure = error;
        }

        foreach (var operation in done)
        {
            operation.Fail(Refusal());
        }

        stopped.TrySetException(Refusal());
        _ = stopped.Task.Exception;
    }

    private void FailRest()
    {
        lock (queue)
        {
            closing = true;
        }

        while (NextOperation() is { } operation)
        {
            operation.Fail(Refusal());
        }
    }

    private sealed record TermBox(TermState State);
}
