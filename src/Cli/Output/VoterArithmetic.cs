using System.Globalization;

namespace Patroni.Raft.Cli.Output;

/// <summary>What a number of voters means for the group, in sentences for confirmations.</summary>
public static class VoterArithmetic
{
    /// <summary>Votes that a decision needs.</summary>
    public static int Majority(int voters) => (voters / 2) + 1;

    /// <summary>How many voters may be lost while all others answer.</summary>
    public static int Tolerated(int voters) => Math.Max(0, voters - Majority(voters));

    /// <summary>How many more voters can fail while the quorum holds.</summary>
    public static string Margin(int spare) =>
        spare == 0 ? "one more failure would lose the quorum" : $"{Count(spare, "more voter")} can fail";

    /// <summary>"3 voters, 2 votes are needed, 1 failure is tolerated".</summary>
    public static string Describe(int voters) => string.Create(CultureInfo.InvariantCulture,
        $"{Count(voters, "voter")}, {Count(Majority(voters), "vote")} {(Majority(voters) == 1 ? "is" : "are")} needed, {Losses(Tolerated(voters))}");

    /// <summary>What adding a voter brings.</summary>
    public static string Adding(string address, int voters)
    {
        int before = Tolerated(voters), after = Tolerated(voters + 1);
        return $"With {address}, the Raft group will have {Describe(voters + 1)}"
            + (after == before ? ". An even number of voters does not improve fault tolerance." : $" instead of {before}.");
    }

    /// <summary>What removing a voter costs.</summary>
    /// <param name="who">The voter.</param>
    /// <param name="remaining">The others.</param>
    /// <param name="answering">How many of them answer now.</param>
    public static string Removing(string who, IReadOnlyList<string> remaining, int answering)
    {
        if (remaining.Count == 0)
        {
            return $"{who} is the only voter and cannot be removed.";
        }

        var text = $"Removing {who} leaves {string.Join(", ", remaining)}: {Describe(remaining.Count)}.";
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
