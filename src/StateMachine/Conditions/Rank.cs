namespace Patroni.Raft.StateMachine.Conditions;

/// <summary>
/// How a problem counts against a member in an election, and in the choice of synchronous standbys. The lower number
/// wins among members with the same WAL. A rank outweighs sites and priorities, so a further code gets one only if
/// applications would fail on that member.
/// </summary>
/// <remarks>Every node replays elections from the log, so the numbers of a released feature level never change.</remarks>
/// <param name="AtLevel9">The number up to feature level 9.</param>
/// <param name="AtLevel10">The number from feature level 10.</param>
public readonly record struct Rank(int AtLevel9, int AtLevel10)
{
    /// <summary>The problem does not affect the choice.</summary>
    public static Rank None => new(0, 0);

    /// <summary>The member would not archive WAL.</summary>
    public static Rank NoArchive => new(1, 1);

    /// <summary>A standby or a proxy could not connect. This counts against the server, which another member reports.</summary>
    public static Rank Unreachable => new(2, 2);

    /// <summary>Applications would get errors.</summary>
    public static Rank QueriesFail => new(0, 3);

    /// <summary>No application could log in.</summary>
    public static Rank NoLogins => new(3, 4);

    /// <summary>The number at a feature level.</summary>
    public int At(int featureLevel) => featureLevel >= 10 ? AtLevel10 : AtLevel9;
}
