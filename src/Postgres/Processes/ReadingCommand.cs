namespace Patroni.Raft.Postgres.Processes;

/// <summary>Runs a user's command that is told something on its standard input.</summary>
public static class ReadingCommand
{
    /// <summary>Runs it to its end; null when it succeeded, else why not.</summary>
    /// <param name="command">Split into words as a shell does it, without a shell.</param>
    /// <param name="input">What it reads.</param>
    /// <param name="limit">When it is killed, with everything that it started.</param>
    /// <param name="cancellation">Kills it too.</param>
    public static async Task<string?> RunAsync(string command, ReadOnlyMemory<byte> input, TimeSpan limit, CancellationToken cancellation)
    {
        if (ShellWords.Split(command) is not [var file, .. var arguments]) return "the command is empty or has an unclosed quote";
        ToolResult result = await Tool.RunAsync(
            ChildSpec.OfUser(file, arguments) with { Input = input }, limit, cancellation: cancellation);
        return result.IsSuccess ? null : PublicText.OfFailure(result, command, []);
    }
}
