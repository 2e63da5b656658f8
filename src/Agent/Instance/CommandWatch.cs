using Microsoft.Extensions.Logging;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.Postgres;

namespace Patroni.Raft.Agent.Instance;

/// <summary>
/// Looks now and then whether the user's commands can still be started: a script that is gone is noticed before the failover that needs it. Nothing waits for
/// the disk that they lie on.
/// </summary>
/// <param name="jobs">Runs the checks.</param>
/// <param name="logger">Log.</param>
public sealed partial class CommandWatch(BackgroundJobs jobs, ILogger<CommandWatch> logger)
{
    private const long PauseMs = 30_000;
    private readonly BackgroundJob<string> job = jobs.Create<string>("the check of the configured commands");
    private (NodeConfiguration Node, PostgresSettings Settings)? seen;

    /// <summary>What cannot be started, for people; empty when all can.</summary>
    public string Trouble => job.Last?.Value ?? "";

    /// <summary>Looks again when the settings are others, or when it is time; called by one thread, which it does not hold up.</summary>
    public void Look(NodeConfiguration node, PostgresSettings settings)
    {
        bool isSame = seen is { } last && ReferenceEquals(last.Node, node) && ReferenceEquals(last.Settings, settings);
        if (job.Start(isSame ? PauseMs : 0, _ => Task.FromResult(Check(node, settings)), CancellationToken.None))
            seen = (node, settings);
    }

    private string Check(NodeConfiguration node, PostgresSettings settings)
    {
        string missing = string.Join("; ", UserCommands.Missing(node, settings));
        if (missing != Trouble && missing.Length > 0) LogMissing(missing);
        return missing;
    }

    [LoggerMessage(Level = LogLevel.Warning, Message = "{Trouble}")]
    private partial void LogMissing(string trouble);
}
