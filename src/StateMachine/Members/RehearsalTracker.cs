using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Members;

/// <summary>Something that a member has tried, and that definitely failed. A timeout or a full server is no such failure.</summary>
/// <param name="Code">One of <see cref="RehearsalRules.Codes"/>.</param>
/// <param name="Message">The cause and the next step.</param>
/// <param name="Target">The member that rejected a login; null for a local check.</param>
public sealed record RehearsalFailure(string Code, string Message, NodeName? Target = null);

/// <summary>The rounds of one rehearsal. A failure counts when two rounds in a row find it, because one round can race with a change.</summary>
/// <param name="Latest">The failures of the last round.</param>
/// <param name="Confirmed">The failures of the last round that the round before it had too.</param>
public sealed record RehearsalTracker(ImmutableArray<RehearsalFailure> Latest, ImmutableArray<RehearsalFailure> Confirmed)
{
    /// <summary>The pause before the first round, in milliseconds. A server that has just started has more urgent work.</summary>
    public const long FirstPauseMs = 20_000;

    private const long HealthyPauseMs = 30_000, ConfirmPauseMs = 2_000, FailingPauseMs = 10_000;

    /// <summary>No round has failed.</summary>
    public static RehearsalTracker None { get; } = new([], []);

    /// <summary>The pause before the next round, in milliseconds.</summary>
    public long PauseMs => Latest.IsEmpty ? HealthyPauseMs : Confirmed.Length < Latest.Length ? ConfirmPauseMs : FailingPauseMs;

    /// <summary>Takes note of a round. A check that passed or could not be made ends its earlier failure.</summary>
    public RehearsalTracker Observe(ImmutableArray<RehearsalFailure> found) => found.IsEmpty ? None
        : new(found, [.. found.Where(now => Latest.Any(before => before.Code == now.Code && before.Target == now.Target))]);
}
