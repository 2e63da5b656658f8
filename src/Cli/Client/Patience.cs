using System.Diagnostics;

namespace Patroni.Raft.Cli.Client;

/// <summary>A wait with a limit that tells the operator its reason. Short waits stay silent.</summary>
/// <param name="limit">The longest wait without progress.</param>
/// <param name="terminal">Receives the reasons on standard error.</param>
internal sealed class Patience(TimeSpan limit, Terminal terminal)
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100), ReportInterval = TimeSpan.FromSeconds(3);
    private readonly Stopwatch sinceProgress = Stopwatch.StartNew(), sinceReport = Stopwatch.StartNew();
    private string reported = "";

    /// <summary>Starts the limit again.</summary>
    public void NoteProgress() => sinceProgress.Restart();

    /// <summary>Pauses before the next attempt.</summary>
    /// <param name="reason">Why the last attempt did not succeed.</param>
    /// <param name="advice">The next step, for the error at the limit.</param>
    /// <param name="cancellation">Ends the pause.</param>
    /// <exception cref="CliException">The limit has passed.</exception>
    public async Task PauseAsync(string reason, string advice, CancellationToken cancellation)
    {
        reason = reason.Trim().TrimEnd('.');
        if (sinceProgress.Elapsed >= limit) throw new CliException($"Gave up after {limit.TotalSeconds:0} s: {reason}. {advice}".TrimEnd());
        if (reason != reported && sinceReport.Elapsed >= ReportInterval)
        {
            terminal.Error.WriteLine($"Waiting: {reported = reason}");
            sinceReport.Restart();
        }
        await Task.Delay(Pause, cancellation);
    }
}
