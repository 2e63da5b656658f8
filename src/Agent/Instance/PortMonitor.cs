using System.Net;
using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Logins;
using Patroni.Raft.Postgres.Rehearsals;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Instance;

/// <summary>Probes the leader's PostgreSQL with new connections, beside the HA loop. <see cref="StallTracker"/> judges the results.</summary>
/// <param name="instance">The local instance, which is probed at its local address when this node leads.</param>
/// <param name="self">This node.</param>
/// <param name="changed">Called when the result changes.</param>
/// <param name="ending">Ends the probes.</param>
internal sealed class PortMonitor(LocalInstance instance, NodeName self, Action changed, CancellationToken ending)
{
    /// <summary>An overloaded server answers late. Attempts overlap, so that a late answer counts and a repaired network is noticed at once.</summary>
    private static readonly TimeSpan AttemptLimit = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan Silence = TimeSpan.FromMilliseconds(StallLimits.SilenceMs), RetryPause = TimeSpan.FromMilliseconds(500);

    /// <summary>A login costs several times the processor time of a probe.</summary>
    private const long LoginIntervalMs = 30_000;
    private long loggedInMs = BootClock.NowMs;
    private volatile Result latest = new(0, PortProbe.None);
    private volatile Order? order;
    private Task running = Task.CompletedTask;
    private Task<bool>? login;
    private bool wasLoginBroken;
    private long answers;
    private long? unansweredSinceMs;
    private int series;

    /// <summary>The latest result. One from before an interruption, such as a restart of the primary, does not count. For the HA loop.</summary>
    public PortProbe Latest => latest is var last && last.Series == series ? last.Probe : PortProbe.None;

    /// <summary>Says what to probe; called in every turn.</summary>
    public void Watch(ProbeTarget? target, ClusterState state)
    {
        if (target is not { } wanted || state.Members.GetValueOrDefault(wanted.Leader)?.Report is not { Host.Length: > 0 } leader)
        {
            if (order is not null) series++;
            order = null;
            return;
        }
        if (order is not { } known || known.Target != wanted || known.Address.Host != leader.Host || known.Address.Port != leader.Port)
            order = new(series, wanted, new(leader.Host, leader.Port));
        if (running.IsCompleted && !ending.IsCancellationRequested)
            running = instance.Jobs.Run("the probe of the leader's port", RunAsync);
    }

    private async Task RunAsync()
    {
        try
        {
            long counted = Interlocked.Read(ref answers);
            // The probes pause during a restart, and the new postmaster gets the full time for a slow login.
            unansweredSinceMs = null;
            while (order is { } now)
            {
                PortProbe result = await ProbeAsync(now, counted);
                counted = Interlocked.Read(ref answers);
                Publish(new(now.Series, result));
                // PostgreSQL logs every failed connection.
                bool hurries = result is { Answer: PortAnswer.Refused or PortAnswer.Silent } or { IsBusy: true }
                    || (result.Answer == PortAnswer.Answered && unansweredSinceMs is not null);
                await Task.Delay(hurries ? RetryPause : TimeSpan.FromMilliseconds(now.Target.IntervalMs), ending);
            }
        }
        finally
        {
            Publish(new(0, PortProbe.None));
        }
    }

    private async Task<PortProbe> ProbeAsync(Order now, long counted)
    {
        bool isLocal = now.Target.Leader == self;
        EndPoint[] endpoints = await PortKnock.ResolveAsync(isLocal ? PortKnock.LocalAddress(instance.Settings) : now.Address, ending);
        // A failure of name resolution says nothing about the primary.
        if (endpoints.Length == 0) return new(now.Target.Epoch, PortAnswer.Answered);
        (long Ticks, long Faults)? before = isLocal ? Work() : null;
        Task<PortAnswer[]> attempts = Task.WhenAll(endpoints.Select(endpoint => AttemptAsync(endpoint, isLocal)));
        await ((Task)attempts.WaitAsync(Silence, ending)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        (long Ticks, long Faults)? after = isLocal ? Work() : null;
        if (Interlocked.Read(ref answers) != counted)
        {
            unansweredSinceMs = null;
            return new(now.Target.Epoch, isLocal && await IsLoginBrokenAsync() ? PortAnswer.Failed : PortAnswer.Answered);
        }
        if (attempts.IsCompletedSuccessfully && await attempts is var results && !results.Contains(PortAnswer.Silent))
            return new(now.Target.Epoch, results.Contains(PortAnswer.Failed) ? PortAnswer.Failed : PortAnswer.Refused);
        // The postmaster has forked, and the new backend may only be slow to start. A later probe counts its answer.
        unansweredSinceMs ??= BootClock.NowMs - StallLimits.SilenceMs;
        if (after?.Ticks == before?.Ticks && after?.Faults != before?.Faults && BootClock.NowMs - unansweredSinceMs < QueryTimeout.SlowLogin.TotalMilliseconds)
            return new(now.Target.Epoch, PortAnswer.Answered);
        // A storm of connections can crowd the probe out of the queue while the postmaster works through it.
        // Processor time alone proves nothing: a postmaster without file descriptors retries accept() for ever.
        return after?.Ticks != before?.Ticks && after?.Faults != before?.Faults
            ? new(now.Target.Epoch, PortAnswer.Answered) { IsBusy = true }
            : new(now.Target.Epoch, PortAnswer.Silent);
    }

    /// <summary>A broken login is tried again with every probe.</summary>
    private async Task<bool> IsLoginBrokenAsync()
    {
        if (BootClock.NowMs - loggedInMs < LoginIntervalMs) return false;
        // A slow login must not hold up the probes.
        login ??= BackgroundJobs.OffloadAsync(() => ServerRehearsal.IsLoginBrokenAsync(instance.Settings, ending));
        if (await Task.WhenAny(login, Task.Delay(Silence)) != login) return wasLoginBroken;
        (wasLoginBroken, login) = (login is { IsCompletedSuccessfully: true, Result: true }, null);
        if (wasLoginBroken) return true;
        loggedInMs = BootClock.NowMs;
        return false;
    }

    private async Task<PortAnswer> AttemptAsync(EndPoint endpoint, bool isLocal)
    {
        PortAnswer answer = await PortKnock.TryAsync(endpoint, awaitsBackend: isLocal, AttemptLimit, ending);
        if (answer == PortAnswer.Answered) Interlocked.Increment(ref answers);
        return answer;
    }

    private (long Ticks, long Faults)? Work() => instance.Controller.Current is { } postmaster ? PortKnock.Work(postmaster) : null;

    private void Publish(Result result)
    {
        if (result == latest) return;
        latest = result;
        changed();
    }

    private sealed record Order(int Series, ProbeTarget Target, PostgresAddress Address);

    private sealed record Result(int Series, PortProbe Probe);
}
