using Microsoft.Extensions.Logging;

namespace Patroni.Raft.Cli;

/// <summary>
/// Standard error of an agent. When the journal reads it, each line begins with its priority (<c>&lt;3&gt;</c>, sd-daemon(3)), which the journal takes off: so
/// <c>journalctl -p err</c> finds what went wrong. Everybody else gets the bare text.
/// </summary>
/// <param name="target">Where the lines go.</param>
/// <param name="isJournal">Whether the journal reads them.</param>
internal sealed class StandardError(TextWriter target, bool isJournal)
{
    /// <summary>The process's own.</summary>
    public static StandardError Process { get; } = new(Console.Error, IsJournal(Environment.GetEnvironmentVariable("JOURNAL_STREAM"), OwnTarget()));

    /// <summary>Writes a line, or several: each is an entry of its own in the journal.</summary>
    /// <exception cref="IOException">Nobody takes it.</exception>
    public void Write(LogLevel level, string text)
    {
        target.WriteLine(isJournal ? Marked(level, text) : text);
        target.Flush();
    }

    /// <summary>
    /// Whether a descriptor leads to the journal: a parent's variable says nothing of a stream that was redirected since.
    /// </summary>
    /// <param name="stream">JOURNAL_STREAM: device and inode of the journal's socket.</param>
    /// <param name="target">What the descriptor's link in /proc says.</param>
    internal static bool IsJournal(string? stream, string? target) => stream?.Split(':') is [_, { Length: > 0 } inode] && target == $"socket:[{inode}]";

    private static string Marked(LogLevel level, string text)
    {
        string mark = level switch
        {
            LogLevel.Critical => "<2>",
            LogLevel.Error => "<3>",
            LogLevel.Warning => "<4>",
            LogLevel.Information => "<6>",
            _ => "<7>",
        };
        return mark + text.Replace("\n", "\n" + mark, StringComparison.Ordinal);
    }

    private static string? OwnTarget()
    {
        try
        {
            return new FileInfo("/proc/self/fd/2").LinkTarget;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }
}
