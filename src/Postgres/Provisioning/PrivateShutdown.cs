using Patroni.Raft.Postgres.Processes;

namespace Patroni.Raft.Postgres.Provisioning;

/// <summary>Stops a server that has no clients yet. A failure discards a whole restore, so the stop has no total limit.</summary>
internal static class PrivateShutdown
{
    /// <summary>Returns the proof of the stop, or why there is none.</summary>
    public static async Task<(VerifiedStopped? Proof, string Failure)> RunAsync(
        InstanceController controller, PostgresSettings settings, Action<string>? stalled, CancellationToken cancellation)
    {
        var limit = ProgressLimit.OfTool("the shutdown of PostgreSQL", settings, stalled);
        Postmaster? server = controller.Current ?? controller.Adopt();
        using ProgressMonitor? monitor = server is null ? null : ProgressMonitor.OfServer(server, limit);
        while (true)
        {
            StopResult stop = await controller.StopAsync(StopMode.Fast, settings.PgCtlTimeout, cancellation);
            if (stop is StopResult.Stopped stopped) return (stopped.Proof, "");
            if (stop is StopResult.Refused refused) return (null, refused.Reason);
            if (monitor is null || monitor.Hung.IsCancellationRequested) return (null, limit.Failure);
        }
    }
}
