using Patroni.Raft.StateMachine.Apply;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Elections;

/// <summary>How long a leader election waits for members that have not answered.</summary>
internal static class ElectionTimeouts
{
    private const long LongestWaitMs = 1_000;

    /// <summary>The usual wait, in milliseconds.</summary>
    public static long UsualMs(ClusterState state) => Math.Min(state.Settings.LoopWaitMs, LongestWaitMs);

    /// <summary>When the election is closed, CLOCK_BOOTTIME milliseconds.</summary>
    /// <param name="state">The applied state.</param>
    /// <param name="vacancy">Its open election.</param>
    /// <param name="clock">The Raft leader's timers.</param>
    /// <param name="startedMs">When the Raft leader's agent started.</param>
    public static long DueMs(ClusterState state, Vacancy vacancy, ExpiryTimers clock, long startedMs)
    {
        bool awaitsSubstitute = ElectionRules.Judge(state, vacancy).Winner is { } best && SubstituteRules.IsAwaited(state, vacancy, best);
        // A longer wait protects no data if the winner has every acknowledged commit.
        if (!awaitsSubstitute && PreferredWinner(state, vacancy) is { } winner)
        {
            bool mayHaveLostCandidate =
                vacancy is { Reason: VacancyReason.Switchover } or { Reason: VacancyReason.Shutdown, LastFruitlessIndex: > 0 };
            if (mayHaveLostCandidate && ElectionRules.HasShutdown(state, vacancy, winner)) return clock.VacancyAtMs + UsualMs(state);
            if (IsProvenSynchronous(state, vacancy, winner)) return clock.VacancyAtMs + UsualMs(state);
        }
        long ttlMs = state.Settings.TtlMs;
        bool triedWithTheseAnswers = vacancy.LastFruitlessIndex > 0 && vacancy.LastAnswerIndex <= vacancy.LastFruitlessIndex;
        // A candidate on an earlier timeline becomes eligible when the member that it waits for stops reporting.
        if (triedWithTheseAnswers && !HasSupersedingWinner(state, vacancy)) return clock.FruitlessAtMs + ttlMs;
        // Whoever else is slow to answer is better than a node that people work on.
        bool onlySpared = vacancy.Candidate is null && vacancy.Stands.Keys.All(node => state.Members.GetValueOrDefault(node) is { Maintenance: not null });
        bool awaitsMember = awaitsSubstitute || AwaitsCandidate(state, vacancy) || AwaitsNewAnswer(state, vacancy);
        long due = clock.VacancyAtMs + (onlySpared ? ttlMs : awaitsMember ? Math.Min(ttlMs, Takeover.CandidateWaitMs) : UsualMs(state));
        // After a restart of the whole cluster, the member with the most WAL may be the last one to start.
        bool groupJustStarted = clock.VacancyAtMs - startedMs < ttlMs;
        return groupJustStarted ? Math.Max(due, startedMs + ttlMs + RebootDelayMs(state, vacancy)) : due;
    }

    /// <summary>After a power loss, a member watches its old heartbeat before it can answer.</summary>
    private static long RebootDelayMs(ClusterState state, Vacancy vacancy) =>
        state.Members.Any(member => member.Value.Presence == MemberPresence.Alive && !vacancy.HasAnswered(member.Key))
            ? DirectoryOwnership.StandstillMs
            : 0;

    private static bool HasSupersedingWinner(ClusterState state, Vacancy vacancy) =>
        ElectionRules.Judge(state, vacancy).Winner is { } winner && SupersedingRules.Applies(state, winner);

    /// <summary>Whether the candidate of a switchover has yet to answer. A timeout opens the election to all members.</summary>
    private static bool AwaitsCandidate(ClusterState state, Vacancy vacancy) =>
        state.Handover is not null && vacancy is { Reason: VacancyReason.Switchover, Candidate: { } candidate } && !vacancy.HasAnswered(candidate)
        && state.Members.GetValueOrDefault(candidate) is { Presence: MemberPresence.Alive };

    /// <summary>Whether a member has withdrawn its answer after a round without a winner, as it does for a restart.</summary>
    private static bool AwaitsNewAnswer(ClusterState state, Vacancy vacancy) =>
        vacancy.LastFruitlessIndex > 0 && vacancy.NewestAnswers.Keys.Any(node => !vacancy.HasAnswered(node)
            && state.Members.GetValueOrDefault(node) is { Presence: MemberPresence.Alive });

    /// <summary>The present winner of an election that is open to all members; null if there is none, or if it wins only as a last resort.</summary>
    private static Stand? PreferredWinner(ClusterState state, Vacancy vacancy) =>
        vacancy.Candidate is null && vacancy.FormerEpoch.Generation == state.Generation && ElectionRules.Judge(state, vacancy).Winner is { } winner
        && !vacancy.Barred.Contains(winner.Node) && state.Members.GetValueOrDefault(winner.Node) is { Maintenance: null }
            ? winner
            : null;

    /// <summary>
    /// Whether the synchronous set proves that the winner has every acknowledged commit. A standby that was restarted proves
    /// nothing, because its files may have been replaced by a snapshot.
    /// </summary>
    private static bool IsProvenSynchronous(ClusterState state, Vacancy vacancy, Stand winner) =>
        state.Handover is not { AcceptsDataLoss: true }
        && state.Sync.Contains(winner.Node, winner.Incarnation)
        && vacancy.Stands.Values.All(stand => stand.Continuity == DataContinuity.Continuous || !state.Sync.Contains(stand.Node, stand.Incarnation));
}
