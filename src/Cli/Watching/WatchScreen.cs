using System.Runtime.InteropServices;
using Spectre.Console;

namespace Patroni.Raft.Cli.Watching;

/// <summary>
/// Draws on the terminal's alternate screen until somebody ends it. The terminal is left as it was, by whichever end: what stood on it, its cursor and its
/// keys.
/// </summary>
/// <param name="terminal">Where to draw.</param>
/// <param name="watcher">Looks at the cluster.</param>
/// <param name="first">What it saw first.</param>
internal sealed class WatchScreen(Terminal terminal, ClusterWatcher watcher, ClusterSight first)
{
    private static readonly TimeSpan Frame = TimeSpan.FromMilliseconds(100);

    /// <summary>The arrow keys as they are outside of full-screen programs: the runtime changes them when it reads a key.</summary>
    private const string OrdinaryKeys = "\u001b[?1l\u001b>";

    private readonly CancellationTokenSource ending = new();
    private ClusterSight sight = first;
    private Task<ClusterSight>? looking;
    private long lookedMs = Environment.TickCount64;
    private string? trouble;
    private WindowSize drawn;
    private string picture = "";

    /// <summary>A short lease would else look as if nobody renewed it.</summary>
    private long BetweenLooksMs => Math.Clamp((sight.Lease?.TtlMs ?? 0) / 6, 250, 1000);

    /// <summary>Returns when the user has seen enough.</summary>
    public void Show()
    {
        // Of the signals that would end the program where it stands; the last one would stop it with the terminal in its hands.
        PosixSignalRegistration[] signals = [.. new[] { PosixSignal.SIGINT, PosixSignal.SIGTERM, PosixSignal.SIGHUP, PosixSignal.SIGQUIT }.Select(
            signal => On(signal, ending.Cancel)), On(PosixSignal.SIGTSTP, static () => { })];
        try
        {
            var screen = Busy.Screen(terminal);
            screen.AlternateScreen(() =>
            {
                screen.Cursor.Hide();
                try
                {
                    while (!ending.IsCancellationRequested) Turn();
                }
                finally
                {
                    screen.Cursor.Show();
                    terminal.Output.Write(OrdinaryKeys);
                }
            });
            terminal.Output.Flush();
        }
        finally
        {
            foreach (var signal in signals) signal.Dispose();
        }
    }

    private static PosixSignalRegistration On(PosixSignal signal, Action then) => PosixSignalRegistration.Create(signal, context =>
    {
        context.Cancel = true;
        then();
    });

    private void Turn()
    {
        Look();
        var size = new WindowSize(Console.WindowWidth, Console.WindowHeight);
        var next = new WatchPicture(size, terminal.HasColors).Draw(sight, trouble, Environment.TickCount64);
        if (next != picture || size != drawn) terminal.Redraw(next, onEmptyScreen: size != drawn);
        (picture, drawn) = (next, size);
        if (IsEndTyped()) ending.Cancel();
        ending.Token.WaitHandle.WaitOne(Frame);
    }

    /// <summary>Takes what a look found, and begins the next. Drawing goes on meanwhile: the lease runs, whether anybody answers or not.</summary>
    private void Look()
    {
        if (looking is null && Environment.TickCount64 - lookedMs >= BetweenLooksMs)
        {
            lookedMs = Environment.TickCount64;
            looking = watcher.LookAsync(ending.Token);
        }

        if (looking is not { IsCompleted: true }) return;
        if (looking.IsCompletedSuccessfully) (sight, trouble) = (looking.Result, null);
        else if (looking.Exception?.InnerException is CliException error) trouble = error.Message;
        else looking.GetAwaiter().GetResult();
        looking = null;
    }

    private static bool IsEndTyped()
    {
        while (!Console.IsInputRedirected && Console.KeyAvailable)
        {
            if (Console.ReadKey(intercept: true).Key == ConsoleKey.Q) return true;
        }

        return false;
    }
}
