using Microsoft.Extensions.Logging;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Agent.Loop;

/// <summary>What takes the turns of a node.</summary>
internal interface IDriver
{
    /// <summary>One turn: when the next is due although nothing happens, CLOCK_BOOTTIME milliseconds. Null when there is nothing to decide from yet.</summary>
    long? Turn();

    /// <summary>A turn has failed half way.</summary>
    void Interrupted();
}

/// <summary>
/// Takes one turn after the other, on a thread of its own: renewals of the lease do not queue behind requests in the thread pool, and a pause needs no timer.
/// </summary>
/// <param name="mailbox">Wakes it.</param>
/// <param name="startedMs">Since when the first turn is awaited, CLOCK_BOOTTIME milliseconds.</param>
/// <param name="logger">Log.</param>
internal sealed partial class TurnLoop(Mailbox mailbox, long startedMs, ILogger logger)
{
    /// <summary>What the API answers from, probes of the disks and the watchdog want a turn every second, whatever loop_wait is.</summary>
    private const long ShortestPauseMs = 5, LongestPauseMs = 1_000, UnreadyPauseMs = 50;
    private long stuckSinceMs = startedMs;

    /// <summary>Since when no turn got through, CLOCK_BOOTTIME milliseconds; null after one that did.</summary>
    public long? StuckSinceMs => Interlocked.Read(ref stuckSinceMs) is > 0 and var since ? since : null;

    /// <summary>Runs until it is cancelled; fails with what a turn throws that is no <see cref="PassingFailure"/>.</summary>
    public Task RunAsync(IDriver driver, CancellationToken cancellation) =>
        Task.Factory.StartNew(() => Run(driver, cancellation), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    private void Run(IDriver driver, CancellationToken cancellation)
    {
        Thread.CurrentThread.Name = "ha-loop";
        using CancellationTokenRegistration ending = cancellation.Register(mailbox.Wake);
        for (int failures = 0; !cancellation.IsCancellationRequested;)
        {
            TimeSpan pause;
            try
            {
                pause = TimeSpan.FromMilliseconds(Turn(driver));
                failures = 0;
            }
            catch (Exception error) when (PassingFailure.Is(error))
            {
                // A turn decides anew from what it sees: what it did before it failed is not in its way. Without a turn that gets through nothing is renewed,
                // and the lease ends in time.
                if (failures++ == 0) LogFailedTurn(ErrorText.Of(error));
                driver.Interrupted();
                pause = PassingFailure.Pause(failures);
            }
            mailbox.Wait(pause);
        }
    }

    private long Turn(IDriver driver)
    {
        Interlocked.CompareExchange(ref stuckSinceMs, BootClock.NowMs, 0);
        if (driver.Turn() is not { } dueMs) return UnreadyPauseMs;
        Interlocked.Exchange(ref stuckSinceMs, 0);
        return Math.Clamp(dueMs - BootClock.NowMs, ShortestPauseMs, LongestPauseMs);
    }

    [LoggerMessage(Level = LogLevel.Error, Message = "An iteration of the HA loop failed, retrying: {Reason}")]
    private partial void LogFailedTurn(string reason);
}
