using Microsoft.Extensions.Logging;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Agent;

/// <summary>Keeps internal steps and harmless races out of the agent log, unless they persist.</summary>
internal static class LogPolicy
{
    private const long LongWaitMs = 30_000;
    private const int HarmlessRejections = 5;

    /// <summary>Rules that only record or await the result of a step that has its own log line.</summary>
    public static IReadOnlySet<string> Bookkeeping { get; } = new HashSet<string>
    {
        "action.look-again", "action.running", "election.look-again", "follow.mark", "init.mark", "init.register",
        "leader.report-checkpointed", "leader.report-history", "lease.first-renewal", "pledge.removal",
    };

    /// <summary>The level of a decision whose rule has applied for the given time.</summary>
    public static LogLevel OfDecision(NodeRule rule, long durationMs) =>
        Bookkeeping.Contains(rule) && durationMs < LongWaitMs ? LogLevel.Debug : LogLevel.Information;

    /// <summary>
    /// The level of a command that was rejected so many times in a row. Agents compete for the bootstrap and in
    /// elections, so the commands of the slower agents routinely arrive after the cluster state has changed.
    /// </summary>
    public static LogLevel OfRejection(OutcomeCode code, int times) =>
        IsLostRace(code) && times <= HarmlessRejections ? LogLevel.Debug : LogLevel.Information;

    private static bool IsLostRace(OutcomeCode code) => code is OutcomeCode.IllegalTransition or OutcomeCode.StaleEpoch
        or OutcomeCode.StaleVersion or OutcomeCode.StaleVacancy or OutcomeCode.LeaseRenewed or OutcomeCode.NotReady;
}
