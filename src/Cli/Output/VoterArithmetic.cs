using System.Globalization;
using Patroni.Raft.StateMachine.Members;

namespace Patroni.Raft.Cli.Output;

/// <summary>What a number of voters means for the group, in sentences for confirmations.</summary>
public static class VoterArithmetic
{
    /// <summary>Votes that a decision needs.</summary>
    public static int Majority(int voters) => (voters / 2) + 1;

    /// <summary>How many voters may be lost while all others answer.</summary>
    public static int Tolerated(int voters) => Math.Max(0, voters - Majority(voters));

    /// <summary>How many more voters can fail while the quorum holds, and whether a failover survives that many.</summary>
    public static string Margin(int spare, FailoverLimit? limit) =>
        spare == 0 ? "one more failure would lose the quorum"
        : limit?.HowToReach(spare) is { } remedy
            ? $"{Count(spare, "more voter")} can fail, but a failover survives {Count(limit.Failures, "failure")} ({remedy})"
        : $"{Count(spare, "more voter")} can fail";

    /// <summary>"3 voters, 2 votes are needed, 1 failure is tolerated".</summary>
    public static string Describe(int voters, FailoverLimit? limit = null) => string.Create(CultureInfo.InvariantCulture,
        $"{Count(voters, "voter")}, {Count(Majority(voters), "vote")} {(Majority(voters) == 1 ? "is" : "are")} needed, ")
        + (limit?.HowToReach(Tolerated(voters)) is { } remedy
            ? $"{Losses(limit.Failures)} (to tolerate {Tolerated(voters)}, {remedy})"
            : Losses(Tolerated(voters)));

    /// <summary>What adding a voter brings.</summary>
    /// <param name="address">The new voter.</param>
    /// <param name="voters">The number of voters without it.</param>
    /// <param name="limit">The limit with it, or null if unknown.</param>
    public static string Adding(string address, int voters, FailoverLimit? limit)
    {
        int before = Tolerated(voters), after = Tolerated(voters + 1);
        return $"With {address}, the Raft group will have {Describe(voters + 1, limit)}"
            + (after == before ? ". An even number of voters does not improve fault tolerance."
                : limit?.Failures < after ? "."
                : $" instead of {before}.");
    }

    /// <summary>What removing a voter costs.</summary>
    /// <param name="who">The voter.</param>
    /// <param name="remaining">The others.</param>
    /// <param name="answering">How many of them answer now.</param>
    /// <param name="limit">The limit without the voter, or null if unknown.</param>
    public static string Removing(string who, IReadOnlyList<string> remaining, int answering, FailoverLimit? limit)
    {
        if (remaining.Count == 0)
        {
            return $"{who} is the only voter and cannot be removed.";
        }

        var text = $"Removing {who} leaves {string.Join(", ", remaining)}: {Describe(remaining.Count, limit)}.";
        return answering < Majority(remaining.Count)
            ? $"{text}\nOnly {answering} of these voters respond{(answering == 1 ? "s" : "")}. "
                + "The Raft group would have no quorum, and no leader could be elected."
            : text;
    }

    private static string Losses(int tolerated) =>
        tolerated == 0 ? "no failure is tolerated" : $"{Count(tolerated, "failure")} {(tolerated == 1 ? "is" : "are")} tolerated";

    private static string Count(int number, string thing) =>
        string.Create(CultureInfo.InvariantCulture, $"{number} {thing}{(number == 1 ? "" : "s")}");
}
