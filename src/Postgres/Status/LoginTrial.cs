using System.Collections.Immutable;
using Npgsql;
using Patroni.Raft.Postgres.Configuration;

namespace Patroni.Raft.Postgres.Status;

/// <summary>
/// Whether anybody could log in under parameters that the server itself takes: a library of session_preload_libraries is loaded by every login, and may not be
/// one for that. Tried with a login of the agent's own.
/// </summary>
public static class LoginTrial
{
    private const int ShortestLoginMs = 100;
    private static readonly string[] Loaded = ["session_preload_libraries", "local_preload_libraries"];

    /// <summary>The parameters that would keep everybody out; none also when the server does not answer.</summary>
    /// <param name="settings">The instance.</param>
    /// <param name="parameters">The parameters that it would get.</param>
    /// <param name="cancellation">Ends the trial.</param>
    public static async Task<ImmutableArray<RefusedParameter>> RunAsync(
        PostgresSettings settings, ImmutableSortedDictionary<string, string> parameters, CancellationToken cancellation = default)
    {
        var refused = ImmutableArray.CreateBuilder<RefusedParameter>();
        if (ParameterValue.ParseBool(parameters.GetValueOrDefault("db_user_namespace", "off")) == true && !settings.Superuser.Username.EndsWith('@'))
            refused.Add(new("db_user_namespace", "the agent could no longer log in: PostgreSQL would look for a user "
                + $"\"{settings.Superuser.Username}@{settings.Database}\""));
        if (ParameterValue.Milliseconds(parameters.GetValueOrDefault("transaction_timeout", "0")) is > 0 and < ShortestLoginMs)
            refused.Add(new("transaction_timeout", "logins could fail: this timeout also applies to a login, which can "
                + $"take {ShortestLoginMs} ms; a number without a unit means milliseconds"));
        // The libraries may be where nothing was looked for before.
        KeyValuePair<string, string>[] path =
            [.. parameters.Where(static pair => pair.Key.Equals(PreloadLibraries.PathName, StringComparison.OrdinalIgnoreCase))];
        foreach (string name in Loaded)
        {
            if (parameters.GetValueOrDefault(name) is not { Length: > 0 } value) continue;
            // Whoever is refused anyway says nothing of the libraries.
            if (await WhyRefusedAsync(settings, [.. path, new(name, value)], cancellation) is { } reason
                && await WhyRefusedAsync(settings, [], cancellation) is null)
                refused.Add(new(name, $"all logins would fail: {reason}"));
        }
        return refused.ToImmutable();
    }

    private static async Task<string?> WhyRefusedAsync(
        PostgresSettings settings, IEnumerable<KeyValuePair<string, string>> parameters, CancellationToken cancellation)
    {
        try
        {
            await using LocalServer server = LocalServer.Trying(settings, parameters);
            await using NpgsqlConnection connection = await server.OpenAsync(cancellation);
            return null;
        }
        catch (PostgresException refusal)
        {
            return refusal.MessageText;
        }
        catch (Exception error) when (InstanceCommands.IsExpected(error))
        {
            return null;
        }
    }
}
