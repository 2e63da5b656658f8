using System.Collections.Immutable;
using Patroni.Raft.Postgres.Logins;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>Runs psql for a server that Npgsql cannot talk to, such as the admin console of PgBouncer.</summary>
public static class Psql
{
    private const string LoggedIn = "logged-in";

    /// <summary>Runs it in the C locale, so that its output can be parsed.</summary>
    /// <param name="path">The path of psql.</param>
    /// <param name="arguments">Its arguments.</param>
    /// <param name="password">The password, which is passed in the environment; null for none.</param>
    /// <param name="limit">How long its commands may take after the login.</param>
    /// <param name="cancellation">Kills it.</param>
    public static async Task<ToolResult> RunAsync(string path, ImmutableArray<string> arguments, string? password, TimeSpan limit,
        CancellationToken cancellation)
    {
        Dictionary<string, string> environment = new(Tool.CLocale);
        if (password is not null) environment["PGPASSWORD"] = password;
        using QueryTimeout timeout = new(limit, cancellation);
        TaskCompletionSource login = new(TaskCreationOptions.RunContinuationsAsynchronously);
        Task<ToolResult> running = Tool.RunAsync(
            new() { File = path, Arguments = ["-c", $@"\echo {LoggedIn}", .. arguments], WorkingDirectory = "/", Environment = environment },
            QueryTimeout.Login + limit, _ => login.TrySetResult(), timeout.Token);
        await Task.WhenAny(running, login.Task);
        timeout.Start();
        ToolResult result = await running;
        bool isLate = result.Exit is null && timeout.Token.IsCancellationRequested && !cancellation.IsCancellationRequested;
        return new(result.Exit, result.Output.Replace(LoggedIn + "\n", "", StringComparison.Ordinal),
            isLate ? $"timed out and was killed after {limit.TotalSeconds:F0} s" : result.Error);
    }
}
