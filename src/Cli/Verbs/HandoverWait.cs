using System.Diagnostics;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;

namespace Patroni.Raft.Cli.Verbs;

/// <summary>Follows a switchover or failover beyond the REST API's response, for as long as the leader is at work.</summary>
internal static class HandoverWait
{
    private static readonly TimeSpan Poll = TimeSpan.FromMilliseconds(500), PrintEvery = TimeSpan.FromSeconds(5), Silence = TimeSpan.FromSeconds(30);

    /// <summary>The result in the words of the REST API, or <paramref name="unknown"/>.</summary>
    public static async Task<ApiAnswer> ContinueAsync(
        ClusterClient cluster, ApiAnswer unknown, string? former, bool isSwitchover, Terminal terminal, CancellationToken cancellation)
    {
        for (long? worked = null, printed = null; ; await Task.Delay(Poll, cancellation))
        {
            ClusterMember? leader = (await cluster.ReadAsync(cancellation)).Leader;
            if ((leader?.Raft?.Job ?? (leader?.State == "stopping" ? "stopping PostgreSQL" : null)) is { } job)
            {
                worked = Stopwatch.GetTimestamp();
                if (printed is null || Stopwatch.GetElapsedTime(printed.Value) >= PrintEvery)
                {
                    terminal.Error.WriteLine($"{leader!.Name}: {job}{(leader.Raft?.Note is { } note ? $" ({note})" : "")}");
                    printed = worked;
                }
            }
            if (worked is null || Stopwatch.GetElapsedTime(worked.Value) >= Silence) return unknown;
            if ((await cluster.Api.GetAsync("/state", cancellation)).As<StateResponse>() is not { Failover: null, Lifecycle: { } lifecycle }
                || lifecycle.GetProperty("phase").GetString() != "led") continue;
            string? holder = lifecycle.GetProperty("lease").GetProperty("holder").GetString();
            return holder == former
                ? new(503, $"{former} is still the leader; 'patroni-raft events' shows why")
                : new(200, $"Successfully {(isSwitchover ? "switched" : "failed")} over to \"{holder}\"");
        }
    }
}
