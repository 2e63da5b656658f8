using System.Globalization;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Verbs;
using Patroni.Raft.Postgres.Queries;

namespace Patroni.Raft.Cli.Sql;

/// <summary>What <c>query</c> prints: a result, or a moment and a message in its place.</summary>
/// <param name="Result">Rows.</param>
/// <param name="IsResult">The commands were run; false for a message.</param>
/// <param name="Failure">The server's whole sentence, if it said one.</param>
internal sealed record QueryAnswer(SqlResult Result, bool IsResult, string? Failure = null);

/// <summary>A connection to the member with a name or role, kept over repetitions and opened anew after an error.</summary>
internal sealed class SqlSession(ClusterView view, string? role, string? member, string? user, string? password, string? database) : IAsyncDisposable
{
    private SqlClient? client;

    /// <summary>Runs commands and returns the result of the last one. An error of the server is a result too.</summary>
    public async Task<QueryAnswer> RunAsync(string sql, CancellationToken cancellation)
    {
        try
        {
            client ??= await OpenAsync(cancellation);
            return client is not null ? new(await client.RunAsync(sql, cancellation), IsResult: true)
                : Message(member is not null ? $"No connection to member {member} is available"
                    : role is not null ? $"No connection to role {role} is available" : "No connection is available", null);
        }
        catch (SqlFailedException e)
        {
            await DisposeAsync();
            return Message($"ERROR, SQLSTATE: {e.SqlState ?? e.Message}", e.Message);
        }
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        if (client is { } open)
        {
            client = null;
            await open.DisposeAsync();
        }
    }

    private static QueryAnswer Message(string text, string? failure) => new(
        new(null, [[new("text", DateTime.Now.ToString("yyyy-MM-dd HH:mm:ss", CultureInfo.InvariantCulture)), new("text", text)]]), IsResult: false, failure);

    // The role in the list may be seconds old; for all but leader and any, PostgreSQL itself is asked.
    private async Task<SqlClient?> OpenAsync(CancellationToken cancellation)
    {
        var names = MemberSelection.WithRole(view, member is not null ? "any" : role ?? "leader");
        if (names.FirstOrDefault(n => member is null || n == member) is not { } chosen)
        {
            return null;
        }

        var found = MemberSelection.Find(view, chosen);
        var client = await SqlClient.OpenAsync(
            new(found.Host ?? "127.0.0.1", found.Port ?? 5432, user, password, database), cancellation);
        if (role is null or "any" or "leader" || await client.IsInRecoveryAsync(cancellation) == (role is "replica" or "standby" or "standby-leader"))
        {
            return client;
        }

        await client.DisposeAsync();
        return null;
    }
}
