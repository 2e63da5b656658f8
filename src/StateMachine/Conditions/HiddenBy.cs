using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Conditions;

/// <summary>The cause of which a condition is only a consequence. Displays show the cause in its place.</summary>
/// <param name="Code">The code of the cause, or null.</param>
public readonly record struct HiddenBy(string? Code)
{
    /// <summary>The condition is always shown.</summary>
    public static HiddenBy Nothing => new(null);

    /// <summary>The check needs the other members. While one of them is absent, the lack of a result is no news.</summary>
    public static HiddenBy AbsentMember => new(ProblemCodes.Absent);

    /// <summary>A problem of the same member.</summary>
    public static HiddenBy Problem(string code) => new(code);
}
