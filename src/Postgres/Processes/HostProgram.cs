namespace Patroni.Raft.Postgres.Processes;

/// <summary>Runs programs of the operating system for the command line, such as systemctl. No shell is involved.</summary>
public static class HostProgram
{
    /// <summary>Runs a program from PATH in the C locale, and kills it after the limit.</summary>
    public static Task<ToolResult> RunAsync(string program, IReadOnlyList<string> arguments, TimeSpan limit, CancellationToken cancellation) =>
        Tool.RunAsync(new() { File = ShellWords.Resolve(program), Arguments = arguments, WorkingDirectory = "/", Environment = Tool.CLocale },
            limit, cancellation: cancellation);

    /// <summary>Starts a program in its own session, so that it outlives this process.</summary>
    /// <param name="command">The program's path, then its arguments.</param>
    /// <param name="logFile">The file to which its output is appended. Null shares this process's output.</param>
    /// <param name="environment">Variables to add.</param>
    /// <exception cref="IOException">The program cannot be started.</exception>
    public static void Start(IReadOnlyList<string> command, string? logFile, IReadOnlyDictionary<string, string> environment)
    {
        (ChildProcess? child, string? error) = ChildProcess.Start(new()
        {
            File = command[0],
            Arguments = [.. command.Skip(1)],
            WorkingDirectory = "/",
            LogFile = logFile,
            SharesOutput = logFile is null,
            Environment = environment,
        });
        (child ?? throw new IOException(error)).Dispose();
    }
}
