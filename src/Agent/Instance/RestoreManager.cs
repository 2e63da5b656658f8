using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Archiving;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.StateMachine.Node;
using Patroni.Raft.StateMachine.Observations;

namespace Patroni.Raft.Agent.Instance;

/// <summary>Probes the archive, and suspends or resumes <c>restore_command</c>, beside the HA loop.</summary>
/// <param name="instance">The instance.</param>
/// <param name="changed">Called when there is something new to observe.</param>
/// <param name="ending">Cancelled when the agent exits.</param>
internal sealed class RestoreManager(LocalInstance instance, Action changed, CancellationToken ending)
{
    private static readonly TimeSpan RetryPause = TimeSpan.FromSeconds(1);
    private volatile ArchiveProbe? timeline, segment;
    private volatile string problem = "";
    private Task writing = Task.CompletedTask;

    public ArchiveProbe? TimelineProbe => timeline;

    public ArchiveProbe? SegmentProbe => segment;

    /// <summary>Why the setting could not be changed; empty otherwise.</summary>
    public string Problem => problem;

    /// <summary>Completes when the last change is in the file.</summary>
    public Task Written => writing;

    public void Suspend(bool isSuspended)
    {
        if (!writing.IsCompleted) return;
        writing = instance.Jobs.Run("the suspension of restore_command", async () =>
        {
            try
            {
                new ArchiveOverrides(instance.Settings).Set(ArchiveOverrides.NoRestore, isSuspended, () => instance.Controller.Reload());
                problem = "";
                changed();
            }
            catch (Exception error) when (error is IOException or UnauthorizedAccessException)
            {
                problem = isSuspended ? "" : $"restore_command cannot be enabled again: {ErrorText.Of(error)}";
                await Task.Delay(RetryPause);
            }
        });
    }

    public void Probe(ProbeArchive order, int segmentBytes)
    {
        bool isHistory = order.File.First == 0;
        // A foreign timeline counts until the archive has answered again.
        var probe = new ArchiveProbe(order.File, BootClock.NowMs) { IsFound = timeline is { IsFound: true } last && last.File == order.File ? true : null };
        Publish(probe);
        _ = instance.Jobs.Run("the probe of the WAL archive", async () =>
        {
            bool? isFound = null;
            await ActionOutcome.OfAsync(async () =>
            {
                using var call = new ArchiveCall(instance.Settings, order.File.Name(segmentBytes), isHistory ? "timeline-probe" : "segment-probe");
                isFound = await call.FetchAsync(TimeSpan.FromMilliseconds(order.LimitMs), ending);
                return ActionOutcome.Ok;
            });
            Publish(probe with { EndedMs = BootClock.NowMs, IsFound = isFound ?? probe.IsFound });
            changed();
        });

        void Publish(ArchiveProbe next)
        {
            if (isHistory) timeline = next;
            else segment = next;
        }
    }
}
