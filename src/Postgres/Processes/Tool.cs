using System.Text;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>How a tool ended.</summary>
/// <param name="Exit">Exit status; null when it could not be started, ran too long or was cancelled.</param>
/// <param name="Output">The end of stdout and stderr together (at most 256 KiB).</param>
/// <param name="Error">Why there is no exit status.</param>
public sealed record ToolResult(ProcessExit? Exit, string Output, string? Error)
{
    /// <summary>Whether it ended with exit code 0.</summary>
    public bool IsSuccess => Exit is { IsSuccess: true };

    /// <summary>Whether it was killed at a time limit.</summary>
    public bool TimedOut { get; init; }

    /// <summary>For messages: exit status and the last lines.</summary>
    public string Describe()
    {
        string[] lines = Output.Split(['\n', '\r'], StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        string tail = string.Join("; ", lines.TakeLast(3));
        string status = Error ?? Exit?.ToString() ?? "unknown";
        return tail.Length == 0 ? status : $"{status}: {tail}";
    }
}

/// <summary>Runs a program to its end; on cancellation or timeout it is killed with everything in its process group.</summary>
internal static class Tool
{
    private const int MaximumOutputChars = 256 * 1024, RestSteps = 20;
    private static readonly TimeSpan RestStep = TimeSpan.FromMilliseconds(50);

    /// <summary>Messages in English, numbers with points: for output that is parsed.</summary>
    internal static Dictionary<string, string> CLocale { get; } = new() { ["LC_ALL"] = "C", ["LANG"] = "C" };

    /// <summary>Runs it.</summary>
    /// <param name="spec">What; its log file is not used.</param>
    /// <param name="timeout">Null: as long as it makes progress (<see cref="ChildSpec.Progress"/>).</param>
    /// <param name="onLine">Called with each line of output as it appears (ended by newline or carriage return).</param>
    /// <param name="cancellation">Kills it.</param>
    internal static async Task<ToolResult> RunAsync(
        ChildSpec spec, TimeSpan? timeout = null, Action<string>? onLine = null, CancellationToken cancellation = default)
    {
        (ChildProcess? child, string? error) = ChildProcess.Start(spec with { LogFile = null });
        if (child is null) return new(null, "", error);
        using (child)
        {
            // Blocking reads of a pipe do not belong on the thread pool.
            Task<string> output = Task.Factory.StartNew(() => ReadAll(child.Output!, onLine, spec.LineEnd), CancellationToken.None,
                TaskCreationOptions.LongRunning, TaskScheduler.Default);
            ProgressLimit progress = spec.Progress ?? new(Path.GetFileName(spec.File), ProgressLimit.CommandStandstill);
            using ProgressMonitor? monitor = timeout is null ? ProgressMonitor.OfProgram(child.Pid, progress, spec.WritesTo) : null;
            WriterMark? mark = spec.WritesTo is { } directory ? new(directory) : null;
            using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation, monitor?.Hung ?? default);
            if (timeout is { } time) limit.CancelAfter(time);
            try
            {
                ProcessExit exit = await child.Exited.WaitAsync(limit.Token);
                if (exit.IsSuccess) mark?.Release();
                else await KillLeftoversAsync(spec, mark);
                await (spec.NeedsAllOutput && exit.IsSuccess ? output.WaitAsync(limit.Token) : RestAsync(output));
                return new(exit, output.IsCompletedSuccessfully ? output.Result : "", null);
            }
            catch (OperationCanceledException)
            {
                child.KillGroup();
                await KillLeftoversAsync(spec, mark);
                // A program that survives may still write, so nothing else may begin. The monitor reports it.
                await child.Exited;
                await RestAsync(output);
                string text = output.IsCompletedSuccessfully ? output.Result : "";
                return new(null, text, cancellation.IsCancellationRequested ? "cancelled"
                    : timeout is null ? $"{progress.Failure} and was killed"
                    : $"timed out and was killed after {timeout.Value.TotalSeconds:F0} s")
                { TimedOut = !cancellation.IsCancellationRequested };
            }
        }
    }

    private static async Task KillLeftoversAsync(ChildSpec spec, WriterMark? mark)
    {
        await spec.BeforeKill();
        mark?.Kill();
    }

    /// <summary>
    /// Waits for the rest of the output, for a second: a grandchild that kept the pipe open must not hold us up. In short steps, so that a machine that stood
    /// still for longer has lost only one of them, and not what the program said.
    /// </summary>
    private static async Task RestAsync(Task<string> output)
    {
        for (int step = 0; step < RestSteps && !output.IsCompleted; step++) await Task.WhenAny(output, Task.Delay(RestStep, CancellationToken.None));
    }

    private static string ReadAll(FileStream stream, Action<string>? onLine, char lineEnd)
    {
        StringBuilder all = new(), line = new();
        byte[] buffer = new byte[8192];
        char[] chars = new char[8192];
        Decoder decoder = Encoding.UTF8.GetDecoder();
        while (true)
        {
            int read;
            try
            {
                read = stream.Read(buffer, 0, buffer.Length);
            }
            catch (Exception e) when (e is IOException or ObjectDisposedException)
            {
                break;
            }
            if (read == 0) break;
            ReadOnlySpan<char> text = chars.AsSpan(0, decoder.GetChars(buffer, 0, read, chars, 0));
            all.Append(text);
            if (all.Length > MaximumOutputChars) all.Remove(0, all.Length - MaximumOutputChars / 2);
            if (onLine is null) continue;
            foreach (char c in text)
            {
                if (c is not ('\n' or '\r') && c != lineEnd)
                {
                    line.Append(c);
                    continue;
                }
                if (line.Length != 0) onLine(line.ToString());
                line.Clear();
            }
        }
        if (line.Length != 0) onLine?.Invoke(line.ToString());
        return all.ToString();
    }
}
