namespace Patroni.Raft.StateMachine.Sites;

/// <summary>
/// Tells a cut link from the end of a network interruption. After an interruption, the links to a voter recover one
/// after the other, which looks like a cut link for a moment. Moving the Raft leadership then would delay the renewal
/// of a lease that is about to end.
/// </summary>
/// <param name="SinceMs">When the voters fell silent, in CLOCK_BOOTTIME milliseconds.</param>
public sealed record SilenceTracker(long SinceMs)
{
    /// <summary>The first probes may fail only because they have to open the connections.</summary>
    private const long OpeningMs = 500;

    /// <summary>TCP retransmits ever more slowly during an interruption, so its connections take seconds to recover.</summary>
    private const long RecoveryMs = 5_000;

    private bool WasInterrupted { get; init; }

    /// <summary>Since when another voter has reached a silent one; null while none does.</summary>
    private long? ReachedSinceMs { get; init; }

    /// <summary>The result after a round of probes that began at this time.</summary>
    public SilenceTracker After(long beganMs, bool isReachedByOthers) => isReachedByOthers
        ? this with { ReachedSinceMs = ReachedSinceMs ?? beganMs }
        : this with { ReachedSinceMs = null, WasInterrupted = WasInterrupted || beganMs - SinceMs >= OpeningMs };

    /// <summary>Whether only the Raft leader's link to a silent voter is cut.</summary>
    public bool IsCutLink(long nowMs) => ReachedSinceMs is { } since && (!WasInterrupted || nowMs - since >= RecoveryMs);
}
