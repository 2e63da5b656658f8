using System.Collections.Concurrent;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Patroni.Raft.Agent;
using Patroni.Raft.Agent.Node;
using Patroni.Raft.Api.Documents;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Api.Hosting;

/// <summary>What all endpoints share: the node, the options and the view of the newest snapshot.</summary>
internal sealed class ApiContext(INode node, ApiOptions options)
{
    /// <summary>How long after its start an agent expects to hear from a Raft leader.</summary>
    private static readonly TimeSpan SearchLimit = TimeSpan.FromSeconds(3);
    private volatile ApiOptions options = options;
    private StatusView view = new(node.Snapshot);
    private ClusterState newest = ClusterState.Empty;

    public INode Node => node;

    public ApiOptions Options => options;

    /// <summary>The product's own metrics of this node.</summary>
    public RaftMetrics RaftMetrics { get; } = new(node.Snapshot.Scope, node.Snapshot.Self.Value)
    {
        Certificates = (node as VoterAgent)?.Certificates,
        Backups = (node as NodeAgent)?.Backups.Monitor,
    };

    /// <summary>The access rules. The host creates them before it listens.</summary>
    /// <exception cref="ApiStartException">A network of the allowlist cannot be read.</exception>
    public AccessControl Access => field ??= new(this);

    public ExplainDocument Explanation { get; } = new(node);

    public Trend Trend { get; } = new();

    /// <summary>
    /// By address, the passwords that each proxy has last reported to this node. They stay out of the cluster state, because
    /// a fingerprint allows guessing the password offline.
    /// </summary>
    public ConcurrentDictionary<string, IReadOnlyList<string>> ProxyFingerprints { get; } = new();

    /// <summary>Where the API logs.</summary>
    public ILogger Log { get; init; } = NullLogger.Instance;

    /// <summary>Ends streams when the host stops.</summary>
    public CancellationToken Stopping { get; set; }

    /// <summary>Takes the <c>restapi</c> section again; null, or what is wrong with it.</summary>
    public Func<string?> ReloadSection { get; set; } = static () => null;

    /// <summary>Called when a reload begins; what it returns is disposed when the reload has ended.</summary>
    public Func<IDisposable>? Reloading { get; set; }

    /// <summary>Goes on with other options.</summary>
    public void Use(ApiOptions next) => options = next;

    /// <summary>
    /// The node now. Whoever changed something through this API sees it in the next answer, also when the HA loop has not turned since.
    /// </summary>
    public StatusView View
    {
        get
        {
            NodeSnapshot snapshot = node.Snapshot;
            ClusterState seen = Volatile.Read(ref newest);
            StatusView current = Volatile.Read(ref view);
            if (ReferenceEquals(current.Origin, snapshot) && seen.AppliedIndex <= current.State.AppliedIndex) return current;
            current = seen.AppliedIndex > snapshot.State.AppliedIndex ? new(snapshot with { State = seen }, snapshot) : new(snapshot);
            Volatile.Write(ref view, current);
            return current;
        }
    }

    /// <summary>
    /// The same, but a starting agent first catches up with its group. Until then, its state is one of the cluster's past,
    /// with an old leader and old settings. An agent that finds no group responds with the state that it has.
    /// </summary>
    /// <exception cref="ClusterUnavailableException">The agent knows a Raft leader, but has not caught up in time.</exception>
    public async ValueTask<StatusView> CurrentViewAsync(CancellationToken cancellation)
    {
        for (Task? limit = null; limit is not { IsCompleted: true } && IsSearching(View.Snapshot);)
        {
            limit ??= Task.Delay(SearchLimit, Stopping);
            await Task.WhenAny(node.NextSnapshotAsync(), limit);
        }
        try
        {
            if (View.Snapshot is { IsReplaying: true } snapshot && !IsolatedView.Applies(snapshot)) await ReadAsync(cancellation);
        }
        catch (ClusterUnavailableException error)
        {
            throw new ClusterUnavailableException("This agent has not caught up with the Raft log since its start. Ask "
                + "another node. If this continues, check this agent's log and the disk of its Raft directory.", error);
        }
        return View;

        static bool IsSearching(NodeSnapshot snapshot) =>
            snapshot.IsReplaying && IsolatedView.Applies(snapshot) && snapshot.GroupSilentMs < SearchLimit.TotalMilliseconds;
    }

    /// <summary>
    /// All metrics as they are now, in Prometheus' text format: those that are made once for a snapshot, then those that depend on the clock.
    /// </summary>
    public (byte[] OfSnapshot, byte[] Timed) Metrics()
    {
        StatusView current = View;
        return (current.Metrics(RaftMetrics), MetricsDocument.BuildTimed(current, node.NowMs));
    }

    /// <summary>Notes a state that the node has applied.</summary>
    public ClusterState Observe(ClusterState state)
    {
        ClusterState known = Volatile.Read(ref newest);
        while (state.AppliedIndex > known.AppliedIndex)
        {
            ClusterState before = Interlocked.CompareExchange(ref newest, state, known);
            if (ReferenceEquals(before, known)) break;
            known = before;
        }
        return state;
    }

    /// <summary>The state after everything committed before this call.</summary>
    /// <exception cref="ClusterUnavailableException">No quorum in time.</exception>
    public async Task<ClusterState> ReadAsync(CancellationToken cancellation) => Observe(await node.ReadAsync(options.LogTimeout, cancellation));

    /// <summary>Proposes what a request leads to, with who made it, and waits until the outcome is applied on this node.</summary>
    /// <exception cref="ClusterUnavailableException">No quorum in time; the outcome may be unknown.</exception>
    public async Task<(Outcome Outcome, ClusterState State)> ProposeAsync(HttpContext context, Command command)
    {
        CancellationToken cancellation = context.RequestAborted;
        Outcome outcome = await node.ProposeAsync(command, RequestRecord.Tell(context), options.LogTimeout, cancellation);
        ClusterState state = await node.WaitForAsync(state => state.AppliedIndex >= outcome.Index, options.LogTimeout, cancellation)
            ?? throw new ClusterUnavailableException($"The command was applied at Raft log index {outcome.Index}, but this node has not caught up yet. Check the result on another node.");
        return (outcome, Observe(state));
    }
}
