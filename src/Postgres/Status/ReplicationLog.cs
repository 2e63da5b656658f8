using System.Text.RegularExpressions;

namespace Patroni.Raft.Postgres.Status;

/// <summary>What a standby's log says about its stream, which no view does.</summary>
public static partial class ReplicationLog
{
    /// <summary>
    /// By what the newest attempt to stream failed: the segment that whom it follows has removed, or what is wrong with the slot there. Both are empty when it
    /// was neither.
    /// </summary>
    /// <param name="text">The end of the log, in any of its formats.</param>
    public static (string MissingSegment, string SlotProblem) Read(string text)
    {
        if (Attempt().Matches(text) is not { Count: > 0 } attempts) return ("", "");
        GroupCollection last = attempts[^1].Groups;
        // From version 18 on nobody streams by a slot that was invalidated; before, what it has lost is missed as WAL.
        string problem = last["problem"].Success ? last["problem"].Value : "has been invalidated";
        return (last["segment"].Value, last["slot"].Success ? $"replication slot {last["slot"].Value} {problem}" : "");
    }

    /// <summary>Whether the text mentions any attempt to get WAL whose outcome the other methods can judge.</summary>
    /// <param name="text">The end of the log, in any of its formats.</param>
    public static bool HasAttempt(string text) => Attempt().IsMatch(text);

    /// <summary>
    /// Why whom it follows let it not even connect at the newest attempt, in PostgreSQL's words; empty when it did, when nobody answered there, or when
    /// PostgreSQL was just starting or stopping there.
    /// </summary>
    /// <param name="text">The end of the log, in any of its formats.</param>
    public static string Refusal(string text) =>
        Attempt().Matches(text) is [.., { } last] && Refused().Match(text, last.Index) is { Success: true } refused && refused.Index == last.Index
        && text.LastIndexOf("started streaming WAL", StringComparison.Ordinal) < last.Index
            ? refused.Groups["severity"].Value + refused.Groups["reason"].Value.Replace("\\\"", "\"").Replace("\"\"", "\"")
            : "";

    // xlog.c, slot.c and walreceiver.c; the first line of a stream that begins is written before it is known whether the WAL is there. Quotes are doubled or
    // escaped in some formats.
    [GeneratedRegex("""
        requested WAL segment (?<segment>[0-9A-F]{24}) has already been removed|replication slot \W+(?<slot>[a-z0-9_]+)\W+(?<problem>does not exist|is active)|can no longer access replication slot \W+(?<slot>[a-z0-9_]+)|restored log file|could not connect to the primary server
        """)]
    private static partial Regex Attempt();

    // A login that is refused, a certificate, and a name that leads nowhere. The message ends with its line, or with its field.
    [GeneratedRegex("""
        could not connect to the primary server: [^\n]*?(?:(?<severity>FATAL: ) (?!the database system is )|(?=SSL error|server certificate|root certificate|could not translate host name))(?<reason>[^\n]+?)(?="(?:,(?! )|})|\\n|\r?\n|$)
        """)]
    private static partial Regex Refused();
}
