using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Members;

/// <summary>Something that a member has tried, and that failed or had no result.</summary>
/// <param name="Code">A code of the catalog of conditions.</param>
/// <param name="Message">The cause and the next step.</param>
/// <param name="Target">The member that rejected a login; null for a local check.</param>
public sealed record RehearsalFailure(string Code, string Message, NodeName? Target = null)
{
    /// <summary>False after a timeout or on a full server, which prove nothing.</summary>
    public bool IsDefinite { get; private init; } = true;

    /// <summary>Whether the cause is in the server's memory, so that a restart removes it.</summary>
    public bool RestartHelps { get; init; }

    /// <summary>Tells apart the things that one check tries, if they are not members.</summary>
    public string? Subject { get; init; }

    /// <summary>A check that could not be made.</summary>
    public static RehearsalFailure NotChecked(string code, string message, NodeName? target = null) =>
        new(code, message, target) { IsDefinite = false };
}

/// <summary>The rounds of one rehearsal. A failure counts when two rounds in a row find it, because one round can race with a change.</summary>
/// <param name="Latest">The failures of the last round.</param>
/// <param name="Confirmed">The failures of the last round that the round before it had too.</param>
public sealed record RehearsalTracker(ImmutableArray<RehearsalFailure> Latest, ImmutableArray<RehearsalFailure> Confirmed)
{
    /// <summary>The pause before the first round, in milliseconds. A server that has just started has more urgent work.</summary>
    public const long FirstPauseMs = 20_000;

    /// <summary>The pause between rounds without a failure. The rest of a minute is for two rounds and the report.</summary>
    public const long HealthyPauseMs = 45_000;

    private const long ConfirmPauseMs = 2_000, FailingPauseMs = 10_000;

    /// <summary>No round has failed.</summary>
    public static RehearsalTracker None { get; } = new([], []);

    /// <summary>Whether the last round had a definite failure.</summary>
    public bool HasFailed => Latest.Any(static failure => failure.IsDefinite);

    /// <summary>The pause before the next round, in milliseconds. A slow or full server gets no additional rounds.</summary>
    public long PauseMs => Confirmed.Length < Latest.Length ? ConfirmPauseMs : HasFailed ? FailingPauseMs : HealthyPauseMs;

    /// <summary>
    /// Takes note of a round. A check that passed or could not be made ends its earlier failure. A check without a result
    /// keeps its first message, because the symptoms of an overload vary and each change is an entry in the Raft log.
    /// </summary>
    public RehearsalTracker Observe(ImmutableArray<RehearsalFailure> found) => found.IsEmpty ? None
        : new(found, [.. from now in found where Same(Latest, now) is not null select now.IsDefinite ? now : Same(Confirmed, now) ?? now]);

    private static RehearsalFailure? Same(ImmutableArray<RehearsalFailure> earlier, RehearsalFailure now) =>
        earlier.FirstOrDefault(before =>
            (before.Code, before.Target, before.Subject, before.IsDefinite) == (now.Code, now.Target, now.Subject, now.IsDefinite));
}
