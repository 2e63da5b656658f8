using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Markers;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>Launches and promotes in this process: in the guard, and where there is none.</summary>
/// <param name="dataDir">The data directory.</param>
/// <param name="veto">Asked once more when all is prepared, right before PostgreSQL is started or told: a reason not to, or null.</param>
/// <param name="orphansGoTo">See <see cref="ILauncher.OrphansGoTo"/>.</param>
internal sealed class DirectLauncher(string dataDir, Func<string?>? veto = null, int orphansGoTo = 0) : ILauncher
{
    public int OrphansGoTo => orphansGoTo;

    public (ProcessWatch? Watch, string? Error) Launch(LaunchOrder order)
    {
        try
        {
            SignalFiles.Prepare(dataDir, order.Request.Mode);
            StateDirectory.Create(Path.GetDirectoryName(order.LogFile)!);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return (null, $"cannot prepare the start in {dataDir}: {ErrorText.Of(e)}");
        }
        if (order.Request.Mode == LaunchMode.Primary && veto?.Invoke() is { } reason) return (null, reason);
        (ChildProcess? child, string? error) = ChildProcess.Start(new()
        {
            File = order.ServerBinary,
            Arguments = ["-D", dataDir, .. order.Request.Options],
            WorkingDirectory = dataDir,
            WholeEnvironment = order.Environment,
            LogFile = order.LogFile,
        });
        return (child?.Watch, error);
    }

    public SignalResult Promote(Postmaster postmaster, PromotionMarkFile mark)
    {
        try
        {
            // The mark is on disk before anything can become writable.
            mark.Write(dataDir);
            if (veto?.Invoke() is { } reason) return new SignalResult.Refused(reason);
            SignalFiles.RequestPromotion(dataDir);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return new SignalResult.Refused($"cannot write the promotion files in {dataDir}: {ErrorText.Of(e)}");
        }
        return InstanceController.Send(postmaster, Libc.SigUsr1);
    }
}
