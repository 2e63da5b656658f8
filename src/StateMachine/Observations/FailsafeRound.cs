using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Observations;

/// <summary>A round of questions.</summary>
/// <param name="Question">What is asked.</param>
/// <param name="Members">Name and API URL of those who all must say yes.</param>
/// <param name="Others">API URLs of the other voters: they cannot win, and their no counts for nothing; their yes keeps them from proposing the lease's
/// end.</param>
/// <param name="TimeoutMs">How long to wait for answers.</param>
public sealed record FailsafeRound(
    FailsafeQuestion Question, ImmutableArray<(NodeName Name, string ApiUrl)> Members, ImmutableArray<(NodeName Name, string ApiUrl)> Others, long TimeoutMs);

/// <summary>A round of questions to which everybody asked said yes.</summary>
/// <param name="Round">The round.</param>
/// <param name="CapturedMs">CLOCK_BOOTTIME milliseconds before the first question was sent.</param>
public sealed record PromisedRound(FailsafeRound Round, long CapturedMs);
