using Patroni.Raft.Agent.Raft;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Agent.Node;

/// <summary>An operator's request to restart the agent. The HA loop grants the request, or the request is withdrawn.</summary>
public sealed class AgentRestart
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);
    private readonly Voter voter;
    private readonly DirectoryIdentity? raftDirectory;
    private volatile Request? request;

    internal AgentRestart(Voter voter)
    {
        this.voter = voter;
        raftDirectory = DirectoryIdentity.Of(voter.Configuration.Current.Raft.DataDirectory);
    }

    /// <summary>The postmaster that the next agent must take over, or null.</summary>
    internal Func<Postmaster?> RunningServer { get; set; } = static () => null;

    /// <summary>Says why the installed program would not start, or null.</summary>
    public Func<CancellationToken, Task<string?>> CheckProgram { get; set; } = static _ => Task.FromResult<string?>(null);

    /// <summary>When this run of the agent began, CLOCK_BOOTTIME milliseconds.</summary>
    public long StartedMs => voter.StartedMs;

    /// <summary>Whether this run of the agent has caught up with the Raft log, and any lease of this node has its usual length.</summary>
    public bool IsReady => !IsGranted && voter.Cluster.Current is { IsCurrent: true, State: var state }
        && (state.Leader != voter.Self || state.Lease!.TtlMs == state.Settings.TtlMs);

    /// <summary>Whether the agent ends in order to run again.</summary>
    public bool IsGranted => request?.Answer.Task is { IsCompleted: true, Result: true };

    /// <inheritdoc cref="StateMachine.Observations.AgentObservation.RestartMs"/>
    internal long? RestartMs => request?.LimitMs;

    /// <summary>Returns null when the agent is about to restart, and otherwise the obstacle.</summary>
    /// <param name="limit">How long the restart may take before a leader's lease ends.</param>
    /// <param name="activity">Says what the node is doing instead.</param>
    /// <param name="cancellation">Withdraws the request.</param>
    public async Task<string?> RequestAsync(TimeSpan limit, Func<string> activity, CancellationToken cancellation)
    {
        string? obstacle = WhyMoved() ?? await CheckProgram(cancellation) ?? await WhyQuorumIsLostAsync(cancellation);
        if (obstacle is not null) return obstacle;
        var mine = new Request((long)limit.TotalMilliseconds, new(TaskCreationOptions.RunContinuationsAsynchronously));
        if (Interlocked.CompareExchange(ref request, mine, null) is not null) return "another restart of the agent is in progress; wait for its end";
        voter.Mailbox.Wake();
        await ((Task)mine.Answer.Task.WaitAsync(Patience, cancellation)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!mine.Answer.TrySetResult(false)) return null;
        request = null;
        return $"{AgentRestartDecisions.WhyNotNow(voter.Cluster.Current.State, DateTimeOffset.UtcNow.ToUnixTimeMilliseconds()) ?? activity()}. "
            + "Try again later, or restart the service, which also restarts PostgreSQL";
    }

    /// <summary>False if the request was withdrawn first.</summary>
    internal bool Grant() => request?.Answer.TrySetResult(true) == true;

    /// <summary>A copy of a directory that is in use lacks the latest commits or votes.</summary>
    private string? WhyMoved()
    {
        if (voter.Configuration.ReadNext() is not { } next) return null;
        const string HowToMove = "To move it, stop the service, copy the directory, set the new path, and start the "
            + "service. See 'Move a node's data to a new disk' in docs/maintenance.md";
        if (next.Postgresql is { DataDirectory: var data } && RunningServer() is { } server
            && DirectoryIdentity.OtherThan(data, server.Pid) is not null)
            return $"postgresql.data_dir ({data}) is not the directory in which PostgreSQL runs. {HowToMove}";
        return DirectoryIdentity.Of(next.Raft.DataDirectory) != raftDirectory
            ? $"raft.data_dir ({next.Raft.DataDirectory}) is not the directory that the agent uses. {HowToMove}"
            : null;
    }

    /// <summary>Only the leader's agent can extend the lease, which otherwise depends on the remaining voters.</summary>
    private async Task<string?> WhyQuorumIsLostAsync(CancellationToken cancellation)
    {
        ClusterState state = voter.Cluster.Current.State;
        if (state.Lease is not { Unbounded: false } lease || lease.Holder == voter.Self || voter.Raft.IsNonVoter) return null;
        return await new RaftOperations(voter.Raft, voter.Cluster, voter.Proposer).HaveOthersQuorumAsync(cancellation) ? null
            : $"the Raft group has no quorum without {voter.Self}, so {lease.Holder} could lose its lease. "
                + "Run 'patroni-raft pause --wait' first, or start any voter that is down";
    }

    private sealed record Request(long LimitMs, TaskCompletionSource<bool> Answer);
}
