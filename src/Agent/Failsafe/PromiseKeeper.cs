using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.Agent.Raft;
using Patroni.Raft.Linux;
using Patroni.Raft.StateMachine.Node;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Failsafe;

/// <summary>
/// Gives and keeps promises of failsafe mode. Questions come on threads of the API while the HA loop decides to stand or to renew: what the one does
/// the other must see. Hence one lock; an answer reads the state inside of it, the loop reads the promise only after the state it decides on.
/// </summary>
public sealed class PromiseKeeper
{
    private readonly Lock gate = new();
    private readonly SemaphoreSlim writing = new(1, 1);
    private readonly ReplicatedCluster cluster;
    private readonly Func<bool> mayBeWritable;
    private readonly PromiseFile file;
    private PromiseBook book;

    /// <summary>Takes over what an earlier life promised.</summary>
    /// <param name="self">This node.</param>
    /// <param name="cluster">The applied state.</param>
    /// <param name="directory">The Raft directory.</param>
    /// <param name="mayBeWritable">Whether anything of the own instance may commit.</param>
    public PromiseKeeper(NodeName self, ReplicatedCluster cluster, string directory, Func<bool> mayBeWritable)
    {
        this.cluster = cluster;
        this.mayBeWritable = mayBeWritable;
        file = new(directory);
        long startedMs = BootClock.NowMs;
        FailsafePromise? left = file.Read(startedMs);
        book = new(self, startedMs) { Newest = left, IsRestored = left is not null, IsLost = file.IsLost };
    }

    /// <summary>What is promised now, or null.</summary>
    /// <param name="state">The applied state, read before.</param>
    /// <param name="nowMs">CLOCK_BOOTTIME milliseconds.</param>
    public FailsafePromise? Current(ClusterState state, long nowMs)
    {
        lock (gate) return book.Current(state, nowMs);
    }

    /// <summary>Notes that this node is about to stand; false when it promised not to meanwhile.</summary>
    public bool TryStand(VacancyId vacancy)
    {
        lock (gate)
        {
            if (book.Stand(vacancy, cluster.Current.State, BootClock.NowMs) is not { } standing) return false;
            book = standing;
            return true;
        }
    }

    /// <summary>Answers a primary without quorum. A yes is on disk before this returns.</summary>
    public async Task<FailsafeAnswer> AnswerAsync(FailsafeQuestion question, CancellationToken cancellation)
    {
        FailsafeAnswer answer;
        lock (gate)
        {
            (book, answer) = book.Answer(question, cluster.Current.State, mayBeWritable(), BootClock.NowMs);
            if (answer.Promise is null) return answer;
        }
        await writing.WaitAsync(cancellation);
        try
        {
            FailsafePromise newest;
            lock (gate) newest = book.Newest ?? answer.Promise;
            await BackgroundJobs.OffloadAsync(() => file.Write(newest, BootClock.NowMs));
            return answer;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return new(null, true, $"{book.Self} cannot store its failsafe acknowledgement: {ErrorText.Of(error)}");
        }
        finally
        {
            writing.Release();
        }
    }
}
