using System.Collections.Immutable;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>Runs psql for a server that Npgsql cannot talk to, such as the admin console of PgBouncer.</summary>
public static class Psql
{
    /// <summary>Runs it in the C locale, so that its output can be parsed.</summary>
    /// <param name="path">The path of psql.</param>
    /// <param name="arguments">Its arguments.</param>
    /// <param name="password">The password, which is passed in the environment; null for none.</param>
    /// <param name="limit">The time after which it is killed.</param>
    /// <param name="cancellation">Kills it.</param>
    public static async Task<ToolResult> RunAsync(string path, ImmutableArray<string> arguments, string? password, TimeSpan limit,
        CancellationToken cancellation)
    {
        Dictionary<string, string> environment = new(Tool.CLocale);
        if (password is not null) environment["PGPASSWORD"] = password;
        return await Tool.RunAsync(new() { File = path, Arguments = arguments, WorkingDirectory = "/", Environment = environment }, limit,
            cancellation: cancellation);
    }
}
