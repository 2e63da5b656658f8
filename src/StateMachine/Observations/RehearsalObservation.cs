using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Members;

namespace Patroni.Raft.StateMachine.Observations;

/// <summary>The results of the member's rehearsals.</summary>
/// <param name="Failures">The confirmed failures.</param>
public sealed record RehearsalObservation(ImmutableArray<RehearsalFailure> Failures)
{
    /// <summary>Nothing has failed.</summary>
    public static RehearsalObservation None { get; } = new([]);

    /// <summary>
    /// The checks that had no result in two rounds in a row, at most one for each code. Each has the code that a failure
    /// would have, and a stable message. They have no effect on candidates.
    /// </summary>
    public ImmutableArray<RehearsalFailure> NotChecked { get; init; } = [];

    /// <summary>
    /// Since when all new logins have failed for a reason that a restart removes, on the clock of the node's decisions.
    /// Null otherwise, and after a restart that did not help.
    /// </summary>
    public long? NeedsRestartSinceMs { get; init; }

    /// <summary>Whether a restart would repair the logins.</summary>
    public bool NeedsRestart => NeedsRestartSinceMs is not null;

    /// <summary>While all new logins fail: whether the upstream has accepted a new replication login.</summary>
    public bool UpstreamAccepts { get; init; }

    /// <summary>Divides confirmed results. A code that has a definite failure is not also listed as not checked.</summary>
    public static RehearsalObservation Of(ImmutableArray<RehearsalFailure> results)
    {
        ImmutableArray<RehearsalFailure> failures = results.RemoveAll(static result => !result.IsDefinite);
        return new(failures) { NotChecked = [.. results.ExceptBy(failures.Select(static one => one.Code), static one => one.Code)] };
    }
}
