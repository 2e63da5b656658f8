using Patroni.Raft.Agent.Instance;
using Patroni.Raft.Agent.Loop;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Agent.Node;

/// <summary>The latest look at PostgreSQL, and the pace of the looks.</summary>
internal sealed class InstanceLooks(Voter voter, InstanceObserver observer) : IDisposable
{
    private const long SynchronousLookMs = 1_000;
    private readonly ExitAlarm receiverExit = new(observer.Trigger);
    private volatile Observation? latest;
    private volatile bool isSteady;

    public InstanceObserver Observer => observer;

    /// <summary>Null before the first.</summary>
    public Observation? Latest => latest;

    /// <summary>Whether nothing is going on (<see cref="ObservationPace.IsSteady"/>).</summary>
    public bool IsSteady { set => isSteady = value; }

    /// <summary>Looks again at once.</summary>
    public void Trigger() => observer.Trigger();

    /// <summary>Looks again when the process of <see cref="ObservationPace.AwaitedReceiver"/> exits. For the thread of the turns.</summary>
    public void AwaitLastWal(ClusterState state, Observation seen) =>
        receiverExit.Watch(ObservationPace.AwaitedReceiver(state, voter.Self, seen.Status?.Receiver));

    public void Dispose() => receiverExit.Dispose();

    /// <summary>Looks until the agent ends.</summary>
    /// <param name="actionNumber">See <see cref="ActionSlot.Number"/>.</param>
    /// <param name="ending">Ends the looks.</param>
    public Task RunAsync(Func<long> actionNumber, CancellationToken ending) => observer.RunAsync(actionNumber, Interval, Publish, ending);

    private void Publish(Observation seen)
    {
        latest = seen;
        voter.Mailbox.Wake();
    }

    /// <summary>
    /// What is not running may be started by others (an init system), and is then found soon, also without a quorum; what starts or changes is looked at all
    /// the time.
    /// </summary>
    private TimeSpan Interval()
    {
        // Clients wait for pg_upgrade, which needs the processors.
        if (latest is { Server: ServerStopped or ServerRemnants }
            && voter.Cluster.Current.State.Operation?.Step.Tasks is [{ Kind: TaskKind.RunUpgrade, IsOpen: true }]) return TimeSpan.FromMilliseconds(250);
        bool isStopped = latest is { Server: ServerStopped }, knowsNothing = !voter.Cluster.Current.IsCurrent && latest is not { Server: StandbyServer };
        DynamicConfiguration settings = voter.Cluster.Current.State.Settings;
        // A commit waits for a standby that went away until that is seen.
        long paceMs = settings.SynchronousMode == SynchronousMode.Off ? settings.LoopWaitMs : Math.Min(settings.LoopWaitMs, SynchronousLookMs);
        return ObservationPace.Interval(isSteady && (isStopped || !knowsNothing), isStopped, paceMs, voter.Cluster.Current.State.IsNonVoter(voter.Self));
    }
}
