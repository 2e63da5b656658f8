using Microsoft.Extensions.Logging;
using Patroni.Raft.Linux;
using Patroni.Raft.StateMachine.Memory;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>
/// Runs the user's callbacks with the arguments ACTION ROLE SCOPE, in the background. One at a time: a new one kills the
/// running one with everything it started (only the newest state matters); on_reload has a place of its own, so that it
/// does not kill a role change. Whoever asks for one waits for nothing, not even for the disk that the script lies on.
/// </summary>
public sealed partial class Callbacks
{
    /// <summary>The released name of its logger, which <c>log.loggers</c> and log filters match.</summary>
    private const string LoggerName = "Patroni.Raft.Postgres.Callbacks";

    private readonly ILogger log;
    private readonly Place main = new(), reload = new();

    /// <summary>Makes a runner.</summary>
    public Callbacks(ILoggerFactory loggers) => log = loggers.CreateLogger(LoggerName);

    /// <summary>The status message of a callback that makes no progress; empty when there is none.</summary>
    public string Stalled => main.Stalled is { Length: > 0 } message ? message : reload.Stalled;

    /// <summary>Starts the callback of an action, if one is configured; returns at once.</summary>
    /// <param name="settings">The callbacks in force now, and the scope.</param>
    /// <param name="call">What happened, and the role.</param>
    public void Run(PostgresSettings settings, CallbackCall call)
    {
        (string name, string? command) = call.Action switch
        {
            CallbackAction.OnStart => ("on_start", settings.Callbacks.OnStart),
            CallbackAction.OnStop => ("on_stop", settings.Callbacks.OnStop),
            CallbackAction.OnRestart => ("on_restart", settings.Callbacks.OnRestart),
            CallbackAction.OnReload => ("on_reload", settings.Callbacks.OnReload),
            _ => ("on_role_change", settings.Callbacks.OnRoleChange),
        };
        if (command is null) return;
        Place place = call.Action == CallbackAction.OnReload ? reload : main;
        lock (place)
        {
            place.Next = new(settings, name, command, call.Role == CallbackRole.StandbyLeader ? "standby_leader" : call.Role.ToString().ToLowerInvariant());
            place.Running?.KillGroup();
            if (!place.Turning.IsCompleted) return;
            place.Turning = Task.Run(() => TurnAsync(place));
        }
    }

    /// <summary>Waits for what runs, at most for a time; what takes longer goes on without the agent.</summary>
    public Task FinishAsync(TimeSpan limit)
    {
        Task main, reload;
        lock (this.main) main = this.main.Turning;
        lock (this.reload) reload = this.reload.Turning;
        return Task.WhenAny(Task.WhenAll(main, reload), Task.Delay(limit));
    }

    private async Task TurnAsync(Place place)
    {
        while (true)
        {
            Order order;
            lock (place)
            {
                place.Running = null;
                if (place.Next is not { } next)
                {
                    place.Turning = Task.CompletedTask;
                    return;
                }
                (order, place.Next) = (next, null);
            }
            string program = PublicText.OfProgram(Executable.ProgramOf(order.Command) ?? "");
            OutputFile.Trim(LogOf(order.Settings));
            (ChildProcess? child, string? error) = Start(order);
            if (child is null)
            {
                LogFailed(order.Name, program, error!);
                continue;
            }
            bool superseded;
            lock (place)
            {
                place.Running = child;
                superseded = place.Next is not null;
            }
            if (superseded) child.KillGroup();
            var limit = ProgressLimit.OfCommand($"the callback {order.Name}", message => place.Stalled = message);
            using var monitor = ProgressMonitor.OfProgram(child.Pid, limit);
            using CancellationTokenRegistration kill = monitor.Hung.Register(() => child.KillGroup());
            ProcessExit exit = await child.Exited;
            if (!exit.IsSuccess) LogFailed(order.Name, program, monitor.Hung.IsCancellationRequested ? limit.Failure : exit.ToString());
        }
    }

    private static (ChildProcess? Child, string? Error) Start(Order order) => ShellWords.Split(order.Command) is not [var file, .. var arguments]
        ? (null, "the command is empty or has an unclosed quote")
        : ChildProcess.Start(ChildSpec.OfUser(file, [.. arguments, order.Name, order.Role, order.Settings.Scope]) with
        {
            // A file, so that a chatty callback that outlives its output's reader does not die of it.
            LogFile = LogOf(order.Settings),
        });

    private static string LogOf(PostgresSettings settings) => Path.Combine(settings.StateDirectory, "callbacks.log");

    [LoggerMessage(Level = LogLevel.Warning, Message = "Callback {Name} ({Command}) failed: {Reason}")]
    private partial void LogFailed(string name, string command, string reason);

    private sealed record Order(PostgresSettings Settings, string Name, string Command, string Role);

    /// <summary>Where one callback runs at a time; locked by itself.</summary>
    private sealed class Place
    {
        public Order? Next;
        public volatile string Stalled = "";
        public ChildProcess? Running;
        public Task Turning = Task.CompletedTask;
    }
}
