using Microsoft.Extensions.Logging;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.Agent.Loop;
using Patroni.Raft.Guard.Client;
using Patroni.Raft.Guard.Protocol;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Lease;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Agent.Instance;

/// <summary>
/// Watches PostgreSQL while this node has no agent yet: its Raft directory is new or was lost, and it waits for its group or is refused by it. An init system
/// may have started a former primary meanwhile, and another node may lead. Decides nothing; <see cref="Arming.IsStray"/> does.
/// </summary>
/// <param name="node">This node.</param>
/// <param name="guardCommand">How to start a guard; none is started here.</param>
/// <param name="loggers">Logs.</param>
public sealed partial class StrayWatch(NodeConfiguration node, GuardCommand guardCommand, ILoggerFactory loggers)
{
    // Who has a log has it open by then, and an agent that looks for itself.
    private static readonly TimeSpan FirstLook = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan FenceLimit = TimeSpan.FromSeconds(10);
    private const int LooksAfterRefusal = 10;
    private readonly ILogger log = loggers.CreateLogger<StrayWatch>();

    /// <summary>How long a node that is a part of its group lets a look come to its end, with the fence that it may have begun.</summary>
    internal TimeSpan LookLimit { get; init; } = FenceLimit * 2;

    /// <summary>
    /// Runs what makes this node a part of its group, and watches as long as that takes. When it fails, what runs is judged once more before the failure is
    /// told.
    /// </summary>
    public async Task<T> WhileAsync<T>(Func<Task<T>> start)
    {
        Task<T> starting = start();
        if (!node.IsWitness)
        {
            await Task.WhenAny(starting, Task.Delay(FirstLook));
            if (!starting.IsCompletedSuccessfully)
            {
                // Beside it: a disk that hangs must not keep the node from its group.
                Task watching = BackgroundJobs.OffloadAsync(() => WatchAsync(starting));
                await Task.WhenAny(starting, watching);
                await Task.WhenAny(watching, Task.Delay(starting.IsFaulted ? LookLimit * LooksAfterRefusal : LookLimit));
                if (watching.IsFaulted) await watching;
            }
        }
        return await starting;
    }

    private async Task WatchAsync(Task starting)
    {
        PostgresSettings settings = AgentSettings.ForPostgres(node, DynamicConfiguration.Default);
        // Its own agent keeps it.
        if (AgentLock.WhoHas(settings.DataDir) is not null) return;
        using var guard = new GuardKeeper(settings.DataDir, guardCommand, loggers.CreateLogger(GuardKeeper.LoggerName));
        await using var instance = new LocalInstance(settings, guard, loggers);
        using var owner = new OwnerKeeper(() => settings.DataDir, node.Name, static () => { }, loggers.CreateLogger<OwnerKeeper>());
        var observer = new InstanceObserver(instance, node.Name, owner);
        HeldLease? lease = null;
        for (int last = LooksAfterRefusal; last > 0 && starting is { IsCompletedSuccessfully: false, IsCanceled: false };)
        {
            bool isDecided;
            try
            {
                isDecided = (instance.Controller.Current ?? instance.Controller.Adopt()) is null;
                // That may have taken long, and the guard has one master: the agent that runs by now.
                if (starting.IsCompletedSuccessfully) return;
                if (!isDecided)
                {
                    lease ??= guard.Inherit(new LeaseFile(guard.Files).Read());
                    isDecided = await LookAsync(instance, observer, lease, starting);
                }
            }
            catch (Exception error) when (PassingFailure.Is(error))
            {
                LogUnseen(ErrorText.Of(error));
                isDecided = false;
            }
            if (!starting.IsCompleted) await Task.WhenAny(starting, Task.Delay(Interval));
            else if (isDecided) return;
            else if (--last > 0) await Task.Delay(Interval);
        }
    }

    /// <summary>Looks, and fences what must not run; false when that has to be done again.</summary>
    private async Task<bool> LookAsync(LocalInstance instance, InstanceObserver observer, HeldLease? lease, Task starting)
    {
        Observation seen = await observer.LookAsync(0, CancellationToken.None);
        var view = new ArmingView
        {
            Self = node.Name,
            State = ClusterState.Empty,
            StateIsCurrent = false,
            Lease = lease,
            Data = seen.Data,
            IsManaged = DataIncarnation.IsManaged(instance.Settings.DataDir, node.Name),
            Server = seen.Server,
        };
        if (!Arming.IsStray(view, BootClock.NowMs)) return seen.Server is not ServerStarting;
        // The look may have hung for long, and the primary be one that its agent has started since. That one judges from now on.
        if (starting.IsCompletedSuccessfully) return true;
        LogStray();
        return (await instance.Controller.FenceAsync(FenceLimit)).Proof is not null;
    }

    [LoggerMessage(Level = LogLevel.Critical,
        Message = "Fencing PostgreSQL to prevent split brain: it runs as a primary without a lease, and this node has "
            + "not joined the Raft group")]
    private partial void LogStray();

    [LoggerMessage(Level = LogLevel.Error, Message = "Cannot check the state of PostgreSQL, retrying: {Reason}")]
    private partial void LogUnseen(string reason);
}
