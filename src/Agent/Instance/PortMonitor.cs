using System.Net;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Stalls;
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
    private static readonly TimeSpan Silence = TimeSpan.FromMilliseconds(StallRules.SilenceMs), RetryPause = TimeSpan.FromMilliseconds(500);
    private volatile PortProbe latest = PortProbe.None;
    private volatile Order? order;
    private Task running = Task.CompletedTask;
    private long answers;

    /// <summary>The latest result.</summary>
    public PortProbe Latest => latest;

    /// <summary>Says what to probe; called in every turn.</summary>
    public void Watch(ProbeTarget? target, ClusterState state)
    {
        if (target is not { } wanted || state.Members.GetValueOrDefault(wanted.Leader)?.Report is not { Host.Length: > 0 } leader)
        {
            order = null;
            return;
        }
        if (order is not { } known || known.Target != wanted || known.Address.Host != leader.Host || known.Address.Port != leader.Port)
            order = new(wanted, new(leader.Host, leader.Port));
        if (running.IsCompleted && !ending.IsCancellationRequested) running = Task.Run(RunAsync, ending);
    }

    private async Task RunAsync()
    {
        try
        {
            long counted = Interlocked.Read(ref answers);
            while (order is { } now)
            {
                PortProbe result = await ProbeAsync(now, counted);
                counted = Interlocked.Read(ref answers);
                Publish(result);
                bool isWell = result is { Answer: PortAnswer.Answered, IsBusy: false };
                await Task.Delay(isWell ? TimeSpan.FromMilliseconds(now.Target.IntervalMs) : RetryPause, ending);
            }
        }
        finally
        {
            Publish(PortProbe.None);
        }
    }

    private async Task<PortProbe> ProbeAsync(Order now, long counted)
    {
        bool isLocal = now.Target.Leader == self;
        EndPoint[] endpoints = await PortKnock.ResolveAsync(isLocal ? PortKnock.LocalAddress(instance.Settings) : now.Address, ending);
        // A failure of name resolution says nothing about the primary.
        if (endpoints.Length == 0) return new(now.Target.Epoch, PortAnswer.Answered);
        long? ticks = isLocal ? Ticks() : null;
        Task<PortAnswer[]> attempts = Task.WhenAll(endpoints.Select(endpoint => AttemptAsync(endpoint, isLocal)));
        await ((Task)attempts.WaitAsync(Silence, ending)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (Interlocked.Read(ref answers) != counted) return new(now.Target.Epoch, PortAnswer.Answered);
        if (attempts.IsCompletedSuccessfully && !(await attempts).Contains(PortAnswer.Silent)) return new(now.Target.Epoch, PortAnswer.Refused);
        // A storm of connections can crowd the probe out of the queue while the postmaster works through it.
        return isLocal && Ticks() != ticks ? new(now.Target.Epoch, PortAnswer.Answered) { IsBusy = true } : new(now.Target.Epoch, PortAnswer.Silent);
    }

    private async Task<PortAnswer> AttemptAsync(EndPoint endpoint, bool isLocal)
    {
        PortAnswer answer = await PortKnock.TryAsync(endpoint, awaitsBackend: isLocal, AttemptLimit, ending);
        if (answer == PortAnswer.Answered) Interlocked.Increment(ref answers);
        return answer;
    }

    private long? Ticks() => instance.Controller.Current is { } postmaster ? PortKnock.ProcessorTicks(postmaster) : null;

    private void Publish(PortProbe result)
    {
        if (result == latest) return;
        latest = result;
        changed();
    }

    private sealed record Order(ProbeTarget Target, PostgresAddress Address);
}
