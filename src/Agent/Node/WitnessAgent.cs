using Microsoft.Extensions.Logging;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.Agent.Raft;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.Raft.Node;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Agent.Node;

/// <summary>
/// A voter without PostgreSQL: two data nodes and a witness survive any single loss. It registers itself and, when it leads the Raft group,
/// proposes what the Raft leader proposes.
/// </summary>
public sealed class WitnessAgent : VoterAgent, INode, IAsyncDisposable
{
    private readonly WitnessDriver driver;

    /// <summary>Prepares a witness.</summary>
    /// <param name="configuration">The node's own configuration.</param>
    /// <param name="cluster">The replicated state.</param>
    /// <param name="raft">The log.</param>
    /// <param name="loggers">Where its parts log.</param>
    /// <param name="backlog">Tells what the log's target has not taken yet.</param>
    /// <param name="jobs">Runs the background work.</param>
    public WitnessAgent(ConfigurationStore configuration, ReplicatedCluster cluster, RaftNode raft, ILoggerFactory loggers, Func<LogBacklog> backlog,
        BackgroundJobs jobs)
        : base(new(configuration, cluster, raft, loggers, backlog, jobs), loggers.CreateLogger<WitnessAgent>()) => driver = new(Voter);

    /// <inheritdoc/>
    public NodeSnapshot Snapshot => driver.Snapshot;

    /// <summary>Runs until the witness is asked to end; returns the exit code.</summary>
    public async Task<int> RunAsync()
    {
        (int? code, Task work) = await DriveAsync(driver, driver.Ended);
        await EndAsync(work);
        return code ?? 1;
    }

    /// <summary>Asks the witness to end.</summary>
    public void RequestShutdown() => driver.End();

    /// <inheritdoc/>
    public async Task<FailsafeAnswer> AnswerFailsafeAsync(FailsafeQuestion question, CancellationToken cancellation)
    {
        FailsafeAnswer answer = await driver.Promises.AnswerAsync(question, cancellation);
        Voter.Mailbox.Wake();
        return answer;
    }

    /// <inheritdoc/>
    public Task<OperationResult> RestartAsync(TimeSpan? timeout, bool takesRestored, CancellationToken cancellation) => NoPostgres();

    /// <inheritdoc/>
    public Task<OperationResult> ReinitializeAsync(bool force, bool fromLeader, CancellationToken cancellation) => NoPostgres();

    /// <inheritdoc/>
    public Task<RemoteAnswer> AskRemoteAsync(CancellationToken cancellation) =>
        Task.FromResult(new RemoteAnswer(null, "a witness cannot connect to the remote primary; send the request to another member"));

    /// <inheritdoc/>
    public Task<OperationResult> DropSlotAsync(string name, CancellationToken cancellation) => NoPostgres();

    /// <inheritdoc/>
    public OperationResult Reload() => ReloadFiles();

    /// <inheritdoc/>
    public Task<string?> WhyRefusedAsync(string configJson, ClusterState before, CancellationToken cancellation)
    {
        if (TimingCheck.WhyRefused(Voter.Configuration.Current, configJson, before.Settings) is { } tooShort) return Task.FromResult<string?>(tooShort);
        // It does not know how the data nodes log in; they keep what they have.
        if (!ParameterCheck.IsNeeded(configJson, before)) return Task.FromResult<string?>(null);
        string[] others = [.. before.Peers.Values.Where(static peer => peer.Kind == PeerKind.Data).Select(static peer => $"{peer.Name} ({peer.ApiUrl})")];
        return Task.FromResult<string?>(
            "a witness has no PostgreSQL to check the parameters with: send this change to "
                + $"{string.Join(" or ", others)}; the configuration was not changed");
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await Voter.EndAsync();
        Voter.Dispose();
    }

    private static Task<OperationResult> NoPostgres() => Task.FromResult(new OperationResult(false, "a witness has no PostgreSQL"));
}
