using Microsoft.Extensions.Logging;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Node;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Cli.Node;

/// <summary>The log of a node: one line an event, to standard error or to files that rotate by size, plain or JSON. A reload changes all of it.</summary>
internal sealed partial class NodeLogging : ILoggerProvider
{
    private static readonly TimeSpan LastWords = TimeSpan.FromSeconds(2);
    private readonly string node;
    private readonly LogFile file;
    private readonly DeliveryQueue<LogLine> queue;
    private volatile LogSettings settings;

    /// <summary>Begins to log.</summary>
    public NodeLogging(LogSettings settings, NodeName node)
    {
        this.settings = settings;
        this.node = node.Value;
        file = new(() => this.settings, StandardError.Process) { Failed = sentence => Write(LogLevel.Warning, "Patroni.Raft.Log", sentence, null) };
        queue = new("log", file.Write, settings.QueueSize, LastWords);
        // The levels are this provider's own, because a reload changes them.
        Loggers = LoggerFactory.Create(builder => builder.SetMinimumLevel(LogLevel.Trace).AddProvider(this));
    }

    /// <summary>The loggers of the program. Their end waits for the last lines, but not for ever.</summary>
    public ILoggerFactory Loggers { get; }

    /// <summary>What the target has not taken yet.</summary>
    public LogBacklog Backlog => queue.Backlog;

    /// <summary>Goes on with the section as it was read again.</summary>
    public void Use(NodeConfiguration configuration)
    {
        settings = configuration.Log;
        queue.Size = configuration.Log.QueueSize;
        ILogger log = Loggers.CreateLogger("Patroni.Raft.Reload");
        foreach (string notice in configuration.Notices) Noted(log, notice);
        WarnOfInsecureSettings(configuration);
    }

    /// <summary>Logs the node's <see cref="SecurityWarnings"/>.</summary>
    public void WarnOfInsecureSettings(NodeConfiguration configuration)
    {
        ILogger log = Loggers.CreateLogger("Patroni.Raft.Security");
        foreach (string warning in SecurityWarnings.Lines(configuration)) Noted(log, warning);
    }

    /// <inheritdoc/>
    public ILogger CreateLogger(string categoryName) => new LineLog(this, categoryName);

    /// <inheritdoc/>
    public void Dispose()
    {
        // The file is left to the writer, which may still hang on it; every line was flushed.
        queue.Dispose();
    }

    [LoggerMessage(Level = LogLevel.Information, Message = "The configuration was reloaded")]
    public static partial void Reloaded(ILogger logger);

    [LoggerMessage(Level = LogLevel.Error, Message = "The reload failed: {Reason}")]
    public static partial void NotReloaded(ILogger logger, string reason);

    [LoggerMessage(Level = LogLevel.Critical,
        Message = "The agent is exiting without stopping PostgreSQL, because the HA loop has hung for {Seconds} s since the "
            + "shutdown request. A replica keeps running. The guard fences a primary when its lease expires. "
            + "Check for a hung disk and for earlier errors, then start the agent again")]
    public static partial void EndsStuck(ILogger logger, long seconds);

    [LoggerMessage(Level = LogLevel.Warning, Message = "Note: {Notice}")]
    private static partial void Noted(ILogger logger, string notice);

    private void Write(LogLevel level, string category, string message, Exception? error)
    {
        LogSettings now = settings;
        bool traced = error is not null && (now.TracebackLevel <= LogLevel.Debug ? now.Levels.For(category) <= LogLevel.Debug : level >= now.TracebackLevel);
        var record = new LogRecord(DateTimeOffset.Now, level, category, node, message);
        if (now.Json)
        {
            queue.Add(new(level, now.Format.Json(record, traced ? error!.ToString() : error is null ? null : Brief(error), now.StaticFields)));
            return;
        }
        string text = message.ReplaceLineEndings(" ");
        string line = now.Format.Plain(record with { Message = error is null ? text : $"{text} ({Brief(error)})" });
        queue.Add(new(level, traced ? $"{line}\n{error}" : line));
    }

    private static string Brief(Exception error) => $"{error.GetType().Name}: {ErrorText.Of(error).ReplaceLineEndings(" ")}";

    private sealed class LineLog(NodeLogging logs, string category) : ILogger
    {
        private volatile Threshold? known;

        public IDisposable? BeginScope<TState>(TState state) where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel)
        {
            LogLevels levels = logs.settings.Levels;
            Threshold threshold = known is { } last && ReferenceEquals(last.Of, levels) ? last : known = new(levels, levels.For(category));
            return logLevel >= threshold.Least && logLevel != LogLevel.None;
        }

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
        {
            if (IsEnabled(logLevel)) logs.Write(logLevel, category, formatter(state, exception), exception);
        }

        private sealed record Threshold(LogLevels Of, LogLevel Least);
    }
}
