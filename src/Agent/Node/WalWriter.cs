using Microsoft.Extensions.Logging;
using Patroni.Raft.Agent.Instance;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Node;

namespace Patroni.Raft.Agent.Node;

/// <summary>Executes <see cref="AdvanceWal"/> beside the HA loop. After a failure, the core repeats the order.</summary>
internal sealed partial class WalWriter(LocalInstance instance, Action done, ILogger log, CancellationToken ending)
{
    private const long PauseMs = 200;
    private Task work = Task.CompletedTask;
    private long nextMs;
    private string? lastFailure;

    public void Advance(long nowMs)
    {
        if (!work.IsCompleted || nowMs < nextMs) return;
        nextMs = nowMs + PauseMs;
        work = instance.Jobs.Run("the WAL record for the check of a connection", async () =>
        {
            using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(ending);
            limit.CancelAfter(instance.Settings.CheckpointLimit);
            ActionOutcome outcome = await ActionOutcome.OfAsync(async () =>
                new((await instance.Commands.RunAsync(InstanceCommands.AdvanceWal, limit.Token)).Error));
            if (outcome.Failure is null) done();
            else if (outcome.Failure != lastFailure) LogFailure(outcome.Failure);
            lastFailure = outcome.Failure;
        });
    }

    [LoggerMessage(Level = LogLevel.Warning, Message = "The WAL record for the check of a standby's connection cannot be "
        + "written: {Reason}. That standby becomes synchronous only after the next write")]
    private partial void LogFailure(string reason);
}
