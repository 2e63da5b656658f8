using System.Diagnostics;

namespace Patroni.Raft.Tests.Shared;

/// <summary>What a program printed.</summary>
internal sealed record Printed(int ExitCode, string Output, string Error);

/// <summary>Programs of the distribution: openssl, haproxy, ip, nft. <c>./test</c> installs what is missing.</summary>
internal static class Shell
{
    /// <summary>Runs one to its end.</summary>
    /// <exception cref="InvalidOperationException">It failed; with what it said.</exception>
    public static void Run(string program, params string[] arguments) => Run(null, program, arguments);

    /// <inheritdoc cref="Run(string, string[])"/>
    public static void Run(string? input, string program, string[] arguments) =>
        Task.Run(() => MustAsync(program, arguments, input ?? "")).GetAwaiter().GetResult();

    /// <summary>Whether a program does what it is asked; for features that not every kernel has.</summary>
    public static bool Can(string program, params string[] arguments) =>
        Task.Run(() => RunAsync(program, arguments)).GetAwaiter().GetResult().ExitCode == 0;

    /// <summary>Runs one and returns what it printed.</summary>
    /// <exception cref="InvalidOperationException">It failed; with what it said.</exception>
    public static Task<string> MustAsync(string program, params string[] arguments) => MustAsync(program, arguments, "");

    /// <summary>Runs one, however it ends.</summary>
    public static async Task<Printed> RunAsync(string program, IEnumerable<string> arguments, string input = "", int seconds = 60)
    {
        var start = new ProcessStartInfo(Find(program), arguments);
        // Where Debian keeps ip, tc and nft; an ordinary user's path lacks it.
        start.Environment["PATH"] = $"{Environment.GetEnvironmentVariable("PATH")}:/usr/sbin:/sbin";
        return await ToEndAsync(start, input, seconds);
    }

    /// <summary>Runs what is prepared, however it ends.</summary>
    /// <exception cref="TimeoutException">It did not; with what it said until then.</exception>
    public static async Task<Printed> ToEndAsync(ProcessStartInfo start, string input, int seconds)
    {
        start.RedirectStandardInput = start.RedirectStandardOutput = start.RedirectStandardError = true;
        using Process process = Process.Start(start)!;
        Task<string> output = process.StandardOutput.ReadToEndAsync(), error = process.StandardError.ReadToEndAsync();
        await process.StandardInput.WriteAsync(input);
        process.StandardInput.Close();
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(seconds));
        try
        {
            await process.WaitForExitAsync(limit.Token);
        }
        catch (OperationCanceledException)
        {
            process.Kill(entireProcessTree: true);
            throw new TimeoutException($"{start.FileName} {string.Join(' ', start.ArgumentList)} did not end within {seconds} s: {await output} {await error}");
        }
        return new(process.ExitCode, await output, await error);
    }

    /// <summary>The arguments of /bin/sh for a command whose output is appended to a file; the process becomes the command.</summary>
    /// <remarks>
    /// Tests that run the product's code give this process the agent's launch mark. The command must not inherit the mark,
    /// or an agent would kill an operator's tool as a leftover of its own.
    /// </remarks>
    public static string[] Logged(string log, IEnumerable<string> command) =>
        ["-c", "log=$1; shift; exec /usr/bin/prlimit --locks=unlimited: -- \"$@\" >>\"$log\" 2>&1 </dev/null", "sh", log, .. command];

    /// <summary>The last lines of a log; empty when there is none.</summary>
    public static string Tail(string log, int lines) => File.Exists(log) ? string.Join('\n', File.ReadLines(log).TakeLast(lines)) : "";

    private static async Task<string> MustAsync(string program, string[] arguments, string input)
    {
        Printed result = await RunAsync(program, arguments, input);
        return result.ExitCode == 0
            ? result.Output
            : throw new InvalidOperationException(
                $"{program} {string.Join(' ', arguments)} ended with code {result.ExitCode}: {result.Error}{result.Output}{input}");
    }

    private static string Find(string program)
    {
        foreach (string directory in new[] { "/usr/sbin", "/sbin" })
            if (File.Exists(Path.Combine(directory, program))) return Path.Combine(directory, program);
        return program;
    }
}
