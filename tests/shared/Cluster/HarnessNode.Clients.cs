using System.Text.Json.Nodes;
using Npgsql;

namespace Patroni.Raft.Tests.Shared;

/// <content>What a node answers, over REST and SQL.</content>
internal abstract partial class HarnessNode
{
    public const string SuperuserPassword = "postgres-of-test";

    /// <summary>How long an answer of the REST API is waited for.</summary>
    protected virtual int AnswerSeconds => 10;

    public Task<ApiAnswer> GetAsync(string path, int? seconds = null) => Rest.SendAsync(HttpMethod.Get, ApiUrl + path, seconds: seconds ?? AnswerSeconds);

    /// <summary>Whether a health check, such as /leader, says yes.</summary>
    public async Task<bool> PassesAsync(string check) => (await GetAsync(check)).Status == 200;

    public Task<bool> IsPrimaryAsync() => PassesAsync("/primary");

    /// <summary>Whether it streams; on that timeline, when one is given.</summary>
    public async Task<bool> StreamsAsync(string? timeline = null) =>
        await GetAsync("/replica") is { Status: 200, Json: { } json } && (string?)json["replication_state"] == "streaming"
            && (timeline is null || json["timeline"]?.ToString() == timeline);

    /// <summary>Waits for the node's status, and returns whether it has a problem with this code.</summary>
    public async Task<bool> HasProblemAsync(string code, Action? beforeRequest = null)
    {
        JsonNode status = await Wait.ForAsync($"the status of {Name}", async () =>
        {
            beforeRequest?.Invoke();
            return (await GetAsync("/patroni")).Json;
        });
        return status["raft"]?["problems"] is JsonArray problems && problems.Any(problem => (string?)problem!["code"] == code);
    }

    /// <summary>Asks this primary to hand over: to the candidate, or to whoever is elected.</summary>
    public Task<ApiAnswer> AskForSwitchoverAsync(HarnessNode? candidate, int seconds)
    {
        var request = new JsonObject { ["leader"] = Name };
        if (candidate is not null) request["candidate"] = candidate.Name;
        return Rest.SendAsync(HttpMethod.Post, ApiUrl + "/switchover", request, seconds);
    }

    /// <summary>Number of the newest event.</summary>
    public async Task<long> LastEventAsync() => (long)(await GetAsync("/events?limit=0")).Json!["last_id"]!;

    /// <summary>Unix milliseconds, by the clock of who proposed it, of the first event of a type after another that fulfils a condition.</summary>
    public async Task<long> EventTimeAsync(long since, string type, Func<JsonNode, bool>? condition = null) =>
        (long)(await Wait.ForAsync($"an event {type}", async () =>
        ((await GetAsync($"/events?since={since}&limit=1000")).Json?["events"] as JsonArray)?
            .FirstOrDefault(record => (string?)record!["event"]!["type"] == type && condition?.Invoke(record["event"]!) != false)))["unix_ms"]!;

    public virtual string ConnectionString(string database = "postgres") => new NpgsqlConnectionStringBuilder
    {
        Host = Address, Port = PostgresPort, Username = "postgres", Password = SuperuserPassword, Database = database, Pooling = false,
        Timeout = 10, CommandTimeout = 60,
    }.ConnectionString;

    /// <summary>The first value of a statement; fails when PostgreSQL lets nobody in.</summary>
    public async Task<object?> SqlAsync(string sql) => await ScalarAsync(await ConnectAsync(), sql);

    /// <summary>The same for a condition that is waited for: null while PostgreSQL cannot be asked, as in the middle of a restart.</summary>
    public Task<object?> TrySqlAsync(string sql) => OrNullAsync(SqlAsync(sql));

    /// <summary>The same as soon as PostgreSQL lets a client in, which a server that restarts does not, and one on a busy machine not in time.</summary>
    public async Task<T> SqlAsync<T>(string sql) =>
        (T)(await ScalarAsync(await Wait.ForAsync($"{Name} to let a client in", () => OrNullAsync<NpgsqlConnection>(ConnectAsync()!)), sql))!;

    private async Task<NpgsqlConnection> ConnectAsync()
    {
        // One that fails to open holds nothing.
        var connection = new NpgsqlConnection(ConnectionString());
        await connection.OpenAsync();
        return connection;
    }

    private static async Task<object?> ScalarAsync(NpgsqlConnection open, string sql)
    {
        await using NpgsqlConnection connection = open;
        await using var command = new NpgsqlCommand(sql, connection);
        return await command.ExecuteScalarAsync();
    }

    private static async Task<T?> OrNullAsync<T>(Task<T?> asked)
        where T : class
    {
        try
        {
            return await asked;
        }
        catch (Exception e) when (e is NpgsqlException or TimeoutException or IOException)
        {
            return null;
        }
    }
}
