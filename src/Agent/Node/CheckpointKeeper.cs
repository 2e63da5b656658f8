using Microsoft.Extensions.Logging;
using Patroni.Raft.Agent.Instance;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Node;

/// <summary>Has a promoted server write the checkpoint that pg_rewind waits for, beside the loop: once for each promotion, and again after a failure.</summary>
internal sealed partial class CheckpointKeeper(LocalInstance instance, Action done, ILogger log, CancellationToken ending)
{
    private static readonly TimeSpan RetryPause = TimeSpan.FromSeconds(1);
    private volatile Order? asked;

    private sealed record Order(Epoch Epoch, TimelineId Timeline);

    public void Ask(ClusterState state)
    {
        if (state.Leadership is not Led led) return;
        var order = new Order(led.Lease.Epoch, led.Promotion.Timeline);
        if (order == asked) return;
        asked = order;
        _ = instance.Jobs.Run("the checkpoint after the promotion", async () =>
        {
            ActionOutcome outcome = await ActionOutcome.OfAsync(async () => new((await instance.Commands.CheckpointAsync(ending)).Error));
            if (outcome.Failure is { } error)
            {
                LogCheckpoint(error);
                await Task.Delay(RetryPause);
                asked = null;
            }
            done();
        });
    }

    [LoggerMessage(Level = LogLevel.Warning, Message = "The checkpoint after the promotion failed: {Reason}")]
    private partial void LogCheckpoint(string reason);
}
