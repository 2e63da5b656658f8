using System.Collections.Concurrent;
using System.Diagnostics;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Sandbox;

/// <summary>A program that a test runs in the background, with its output so far.</summary>
internal sealed class BackgroundProgram : IDisposable
{
    private readonly ConcurrentQueue<string> lines = new();

    public BackgroundProgram(ProcessStartInfo start)
    {
        start.RedirectStandardInput = start.RedirectStandardOutput = start.RedirectStandardError = true;
        Process = Process.Start(start)!;
        Process.OutputDataReceived += (_, line) => lines.Enqueue(line.Data ?? "");
        Process.ErrorDataReceived += (_, line) => lines.Enqueue(line.Data ?? "");
        Process.BeginOutputReadLine();
        Process.BeginErrorReadLine();
    }

    public Process Process { get; }

    public string Output => string.Join('\n', lines);

    /// <summary>Waits for a line with a prefix, and returns the rest of the line.</summary>
    public async Task<string> LineAsync(string prefix) =>
        (await FindAsync(prefix, line => line.StartsWith(prefix, StringComparison.Ordinal)))[prefix.Length..];

    /// <summary>Waits for a line that contains a text.</summary>
    public Task TextAsync(string text) => FindAsync(text, line => line.Contains(text, StringComparison.Ordinal));

    private async Task<string> FindAsync(string what, Func<string, bool> matches)
    {
        try
        {
            return await Wait.ForAsync(what, () => Task.FromResult(lines.FirstOrDefault(matches)), 300);
        }
        catch (TimeoutException e)
        {
            throw new TimeoutException($"{e.Message}\n{Output}", e);
        }
    }

    /// <summary>Waits until the program has ended and no descendant holds its output open.</summary>
    public async Task EndsWithAsync(int code)
    {
        await Task.WhenAny(Process.WaitForExitAsync(), Task.Delay(TimeSpan.FromMinutes(15)));
        Assert.True(Process.HasExited && Process.ExitCode == code, $"expected exit code {code}, got {(Process.HasExited ? Process.ExitCode : null)}:\n{Output}");
    }

    public void Dispose()
    {
        if (!Process.HasExited) ProcessControl.Signal(Process.Id, ProcessControl.SigTerm);
        if (!Process.WaitForExit(TimeSpan.FromSeconds(Wait.Seconds))) Process.Kill();
        Process.Dispose();
    }
}
