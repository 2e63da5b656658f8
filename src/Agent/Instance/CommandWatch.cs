using Microsoft.Extensions.Logging;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres;

namespace Patroni.Raft.Agent.Instance;

/// <summary>
/// Looks now and then whether the user's commands can still be started: a script that is gone is noticed before the failover that needs it. Nothing waits for
/// the disk that they lie on.
/// </summary>
/// <param name="changed">Called when there is something else to tell.</param>
/// <param name="logger">Log.</param>
public sealed partial class CommandWatch(Action changed, ILogger<CommandWatch> logger)
{
    private const long PauseMs = 30_000;
    private volatile string trouble = "";
    private (NodeConfiguration Node, PostgresSettings Settings)? seen;
    private long dueMs;
    private int looking;

    /// <summary>What cannot be started, for people; empty when all can.</summary>
    public string Trouble => trouble;

    /// <summary>Looks again when the settings are others, or when it is time; called by one thread, which it does not hold up.</summary>
    public void Look(NodeConfiguration node, PostgresSettings settings)
    {
        bool isSame = seen is { } last && ReferenceEquals(last.Node, node) && ReferenceEquals(last.Settings, settings);
        if ((isSame && BootClock.NowMs < dueMs) || Interlocked.Exchange(ref looking, 1) == 1) return;
        (seen, dueMs) = ((node, settings), BootClock.NowMs + PauseMs);
        _ = Task.Run(() =>
        {
            try
            {
                string now = string.Join("; ", UserCommands.Missing(node, settings));
                if (now == trouble) return;
                trouble = now;
                if (now.Length > 0) LogMissing(now);
                changed();
            }
            finally
            {
                Volatile.Write(ref looking, 0);
            }
        });
    }

    [LoggerMessage(Level = LogLevel.Warning, Message = "{Trouble}")]
    private partial void LogMissing(string trouble);
}
