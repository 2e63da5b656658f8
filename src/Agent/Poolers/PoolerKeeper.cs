using System.Collections.Immutable;
using System.Diagnostics;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Instance;
using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.Agent.Raft;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Logins;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Agent.Poolers;

/// <summary>
/// Has the clients of poolers wait and go on, beside the HA loop, which orders it and reads in <see cref="Work"/> what came of it. An order that is given
/// again while it is carried out is one.
/// </summary>
public sealed partial class PoolerKeeper(ConfigurationStore configuration, ReplicatedCluster cluster, LocalInstance instance, Action wake,
    CancellationToken ending, ILogger<PoolerKeeper> log)
{
    private static readonly TimeSpan RetryPause = TimeSpan.FromSeconds(1);
    private readonly RouteWatch routes = new(cluster);
    private readonly Lock gate = new();
    private readonly HashSet<(long, string)> resuming = [], told = [];
    private volatile PoolerWork work = PoolerWork.None;
    private (NodeConfiguration? Node, ImmutableArray<ProxyHost> Proxies, PoolerSettings? Settings) merged;
    private long preparing;
    private PauseOrder? pausing;
    private Task<PoolerCheck[]>? checking;

    /// <summary>The poolers of the node's file and of <c>proxy setup</c>. The object stays the same until they change.</summary>
    public PoolerSettings? Settings
    {
        get
        {
            (NodeConfiguration node, ImmutableArray<ProxyHost> proxies) = (configuration.Current, cluster.Current.State.Proxies ?? []);
            lock (gate)
            {
                if (!ReferenceEquals(merged.Node, node) || merged.Proxies != proxies) merged = (node, proxies, ManagedPoolers.Of(node, proxies));
                return merged.Settings;
            }
        }
    }

    /// <summary>What was done.</summary>
    public PoolerWork Work => work;

    /// <summary>Writes a checkpoint, so that the stop is short, and asks the poolers, all of it while clients are served.</summary>
    public void Prepare(long requestIndex)
    {
        if (preparing == requestIndex || Settings is not { } settings) return;
        preparing = requestIndex;
        _ = instance.Jobs.Run("the preparation of the poolers", async () =>
        {
            // Whatever it ends in is told: what nobody hears of would be waited for for ever.
            ActionOutcome outcome = await ActionOutcome.OfAsync(() => PrepareAsync(settings, requestIndex));
            if (outcome.Failure is { } failure)
                Change(known => known with { PreparedFor = requestIndex, Ready = [], Problem = $"cannot query the poolers: {failure}" });
        });
    }

    /// <summary>Logs in to every pooler as <see cref="Prepare"/> does. Concurrent callers share one round, so that requests cannot pile up processes.</summary>
    public Task<PoolerCheck[]> CheckAsync()
    {
        if (Settings is not { } settings || cluster.Current.State.IsStandbyCluster) return Task.FromResult<PoolerCheck[]>([]);
        lock (gate)
        {
            return checking is { IsCompleted: false } ? checking : checking = BackgroundJobs.OffloadAsync(
                () => Task.WhenAll(settings.Hosts.Select(async host => (await LookAsync(settings, host)).Check)));
        }
    }

    /// <summary>Pauses the clients. After a failure they continue at once, unless <paramref name="outlastsFailure"/> is set.</summary>
    public void Pause(ClientHold hold, bool outlastsFailure)
    {
        if (pausing?.Hold == hold.Index || Settings is not { } settings) return;
        pausing?.Limit.Dispose();
        var limit = CancellationTokenSource.CreateLinkedTokenSource(ending);
        pausing = new(hold.Index, limit,
            instance.Jobs.Run("the pause of the poolers", () => PauseAsync(settings, hold, outlastsFailure, limit.Token)));
    }

    /// <summary>Lets the clients of some poolers go on.</summary>
    public void Resume(ClientHold hold, ImmutableArray<string> poolers)
    {
        if (Settings is not { } settings) return;
        // What was ordered before must not come after it.
        if (pausing?.Hold == hold.Index) _ = pausing.Limit.CancelAsync();
        Task before = pausing?.Done ?? Task.CompletedTask;
        foreach (PostgresAddress host in settings.Hosts.Where(host => poolers.Contains(host.ToString())))
        {
            lock (gate)
                if (!resuming.Add((hold.Index, host.ToString()))) continue;
            _ = instance.Jobs.Run("the resumption of a pooler", () => ResumeAsync(settings, hold, host, before));
        }
    }

    private async Task<ActionOutcome> PrepareAsync(PoolerSettings settings, long requestIndex)
    {
        PoolerSight[] seen = await Task.WhenAll(settings.Hosts.Select(host => LookAsync(settings, host)));
        ImmutableArray<string> leading = await routes.OfAsync([.. seen.SelectMany(static one => one.Routes)], ending);
        ILookup<PoolerState, PoolerCheck> poolers = seen.Select(static one => one.Check).ToLookup(static check => check.State);
        foreach (PoolerCheck absent in poolers[PoolerState.Unreachable]) LogAbsent(absent.Name, absent.Reason);
        Change(known => known with
        {
            PreparedFor = requestIndex,
            Ready = [.. poolers[PoolerState.Ready].Select(static one => one.Name)],
            Routes = leading,
            Problem = string.Join("; ", poolers[PoolerState.Refused].Select(static one => one.Reason)),
        });
        return ActionOutcome.Ok;
    }

    private async Task PauseAsync(PoolerSettings settings, ClientHold hold, bool outlastsFailure, CancellationToken limit)
    {
        PostgresAddress[] hosts = [.. settings.Hosts.Where(host => hold.Poolers.Contains(host.ToString()))];
        string[] problems = await Task.WhenAll(hosts.Select(async host =>
        {
            PgBouncerAnswer answer = await OfAsync(() => At(settings, host).PauseAsync(settings.DatabasesOf(host), settings.PauseTimeout, limit));
            // A major upgrade or its rollback changes the version. A failure here is no reason to cancel either.
            if (answer.Outcome == PgBouncerOutcome.Done && cluster.Current.State.HoldsPrimary
                && await OfAsync(() => At(settings, host).ForgetServerAsync(settings.DatabasesOf(host), limit))
                    is { Outcome: not PgBouncerOutcome.Done } failed)
                LogStaleVersion(host.ToString(), failed.Text);
            return answer.Outcome switch
            {
                PgBouncerOutcome.Done => "",
                PgBouncerOutcome.Unfinished =>
                    $"clients of the pooler {host} did not finish their transactions within "
                        + $"{settings.PauseTimeout.TotalSeconds:0.###} s (pooler.pause_timeout)",
                _ => $"cannot pause the pooler {host}: {answer.Text}",
            };
        }));
        string problem = string.Join("; ", problems.Where(static one => one.Length > 0));
        if (problem.Length > 0 && outlastsFailure) LogIncompletePause(problem);
        else if (problem.Length > 0) await Task.WhenAll(hosts.Select(host => LetGoAsync(settings, hold, host)));
        Change(known => known with { PausedFor = hold.Index, Problem = problem });
    }

    private async Task ResumeAsync(PoolerSettings settings, ClientHold hold, PostgresAddress host, Task before)
    {
        try
        {
            await before.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!await routes.HoldsConnectionsAsync(host, ending)) await routes.LeadAsync(hold, settings.ResumeTimeout, ending);
            // A newer switchover may have begun: its clients wait for other reasons.
            if (cluster.Current.State.HeldClients?.Index == hold.Index && !await LetGoAsync(settings, hold, host)) await Task.Delay(RetryPause, ending);
        }
        catch (OperationCanceledException) when (ending.IsCancellationRequested)
        {
            // Others do it.
        }
        finally
        {
            lock (gate) resuming.Remove((hold.Index, host.ToString()));
            wake();
        }
    }

    /// <summary>Lets the clients of one pooler go on; whether none can be held back there any more.</summary>
    private async Task<bool> LetGoAsync(PoolerSettings settings, ClientHold hold, PostgresAddress host)
    {
        bool IsObsolete() => cluster.Current.State.HeldClients is { } newer && newer.Index != hold.Index;
        PgBouncerAnswer answer = await OfAsync(() => At(settings, host).ResumeAsync(settings.DatabasesOf(host), ending, IsObsolete));
        // Who ended and is started again knows nothing of an order.
        bool areFree = answer.Outcome is PgBouncerOutcome.Done or PgBouncerOutcome.Absent;
        if (areFree) Change(known => known.After(hold, host.ToString()));
        else if (!IsObsolete() && IsNews(hold, host)) LogHeld(host.ToString(), answer.Text);
        return areFree;
    }

    private bool IsNews(ClientHold hold, PostgresAddress host)
    {
        lock (gate) return told.Add((hold.Index, host.ToString()));
    }

    private async Task<PoolerSight> LookAsync(PoolerSettings settings, PostgresAddress host)
    {
        ImmutableArray<PooledDatabase> databases = [];
        long began = Stopwatch.GetTimestamp();
        PgBouncerAnswer answer = await OfAsync(async () =>
        {
            (PgBouncerAnswer said, databases) = await At(settings, host).ReadDatabasesAsync(ending);
            return said;
        });
        switch (answer.Outcome)
        {
            case PgBouncerOutcome.Done:
                return new(new(host.ToString(), PoolerState.Ready, ""),
                    [.. databases.Where(one => settings.DatabasesOf(host).IsEmpty || settings.DatabasesOf(host).Contains(one.Name))
                        .Select(one => RouteWatch.From(host, one)).OfType<PostgresAddress>()]);
            case PgBouncerOutcome.Absent or PgBouncerOutcome.Unreachable:
                // Nobody is served there whom a switchover could disturb, or nobody can help them.
                return new(new(host.ToString(), PoolerState.Unreachable, answer.Text), []);
            case PgBouncerOutcome.Unfinished:
                return Unanswered();
            // psql has the same exit status for a rejected login and for its timeout, which libpq counts in whole seconds.
            case PgBouncerOutcome.LockedOut when Stopwatch.GetElapsedTime(began) >= QueryTimeout.Login - TimeSpan.FromSeconds(1):
                return Unanswered();
            default:
                return new(new(host.ToString(), PoolerState.Refused, $"the pooler {host} rejects admin commands from user "
                    + $"{settings.UserOf(host).Username}: {answer.Text}"), []);
        }

        PoolerSight Unanswered() => new(new(host.ToString(), PoolerState.Refused,
            $"the pooler {host} does not answer; restart or stop that PgBouncer, or use 'patroni-raft failover' ({answer.Text})")
        { IsTimeout = true }, []);
    }

    private PgBouncer At(PoolerSettings settings, PostgresAddress host) =>
        PgBouncer.At(settings, host, instance.Settings.Binary("psql"));

    /// <summary>Whatever an order ends in is an answer: one that nobody hears of would be waited for for ever.</summary>
    private static async Task<PgBouncerAnswer> OfAsync(Func<Task<PgBouncerAnswer>> order)
    {
        try
        {
            return await order();
        }
        catch (Exception error)
        {
            return new(PgBouncerOutcome.Unfinished, ErrorText.Of(error));
        }
    }

    private void Change(Func<PoolerWork, PoolerWork> change)
    {
        lock (gate) work = change(work);
        wake();
    }

    private sealed record PauseOrder(long Hold, CancellationTokenSource Limit, Task Done);

    private sealed record PoolerSight(PoolerCheck Check, ImmutableArray<PostgresAddress> Routes);

    [LoggerMessage(Level = LogLevel.Warning, Message = "The switchover continues without pausing the pooler {Pooler}: {Reason}")]
    private partial void LogAbsent(string pooler, string reason);

    [LoggerMessage(Level = LogLevel.Warning, Message = "The shutdown continues, and some clients may get an error: {Reason}")]
    private partial void LogIncompletePause(string reason);

    [LoggerMessage(Level = LogLevel.Warning,
        Message = "The pooler {Pooler} may announce the former PostgreSQL version ({Reason}). Run RECONNECT in its console afterwards")]
    private partial void LogStaleVersion(string pooler, string reason);

    [LoggerMessage(Level = LogLevel.Error,
        Message =
            "Cannot resume the pooler {Pooler} ({Reason}), so its clients may still be waiting. The agent keeps trying. "
                + "To resume manually, run RESUME in the PgBouncer console or send SIGUSR2 to PgBouncer")]
    private partial void LogHeld(string pooler, string reason);
}
