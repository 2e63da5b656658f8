using System.Globalization;
using System.Text.Json.Serialization;

namespace Patroni.Raft.StateMachine.State;

/// <summary>What operators order of one node until they take it back, or its time is over.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<NodeMode>))]
public enum NodeMode
{
    /// <summary>People work on it. It goes on replicating, nobody relies on it, and it leads only when no other node can.</summary>
    Maintenance,
    /// <summary>Its PostgreSQL is stopped and stays so; it never leads.</summary>
    Fence,
}

/// <summary>An order in force; kept with the member, so that it outlives its agent, its machine and both leaders.</summary>
/// <param name="SinceUnixMs">Since when, Unix milliseconds.</param>
/// <param name="UntilUnixMs">Until when, Unix milliseconds; null until it is taken back.</param>
/// <param name="By">Who gave it; empty when nobody said.</param>
/// <param name="Reason">Why; empty when nobody said.</param>
/// <param name="RequestIndex">Log index of the order; its identity.</param>
public sealed record ModeOrder(long SinceUnixMs, long? UntilUnixMs, string By, string Reason, long RequestIndex)
{
    /// <summary>Whether its time is over.</summary>
    /// <param name="unixNowMs">Wall clock in Unix milliseconds.</param>
    public bool IsOver(long unixNowMs) => UntilUnixMs is { } until && unixNowMs >= until;

    /// <summary>By whom, until when and why, as the end of a sentence that begins with what was ordered.</summary>
    public string After(string ordered) =>
        $"{ordered}{(By.Length > 0 ? $" by {By}" : "")}{(UntilUnixMs is { } until ? $" until {Utc(until)}" : "")}{(Reason.Length > 0 ? $": {Reason}" : "")}";

    /// <summary>A time as the cluster state stores it in a refusal. Frozen; messages use <see cref="Values.TimeText"/>.</summary>
    public static string Utc(long unixMs) =>
        unixMs is >= 0 and < 253_402_300_800_000
            ? DateTimeOffset.FromUnixTimeMilliseconds(unixMs).ToString("yyyy-MM-dd HH:mm:ss 'UTC'", CultureInfo.InvariantCulture)
            : "another age";
}
