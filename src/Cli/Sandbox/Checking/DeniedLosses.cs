using Patroni.Raft.StateMachine.Narrative;

namespace Patroni.Raft.Cli.Sandbox.Checking;

/// <summary>
/// Compares what <c>explain</c> says with the rows that clients lost. A row was lost by one of the failovers between its own timeline and the timeline of
/// the next write that survived. At least one of those failovers has to admit the loss.
/// </summary>
internal static class DeniedLosses
{
    /// <summary>One anomaly for each failover that denies a loss.</summary>
    /// <param name="history">The history.</param>
    /// <param name="pulses">The pulses that are judged.</param>
    public static IEnumerable<Anomaly> Find(History history, IEnumerable<Pulse> pulses)
    {
        if (history.LossClaims.Count == 0) return [];
        HashSet<long> final = [.. history.Final.Values.SelectMany(static ids => ids)];
        Write[] writes =
        [
            .. history.Appends.Where(static append => append.Accepted is not null)
                .Select(append => new Write(append.Span, append.Accepted!.Reign.Timeline, IsSynchronous: true, final.Contains(append.Id))),
            .. pulses.Select(pulse => new Write(pulse.Span, pulse.Reign.Timeline, IsSynchronous: false, history.FinalPulses.Contains(pulse.Span.Begin))),
        ];
        Write[] kept = [.. writes.Where(static write => write.IsKept).OrderBy(static write => write.Span.Begin)];
        Dictionary<LossClaim, int> denied = [];
        foreach (Write lost in writes.Where(static write => !write.IsKept))
        {
            int last = Array.Find(kept, write => write.Span.Begin > lost.Span.End)?.Timeline ?? int.MaxValue;
            LossClaim[] claims = [.. history.LossClaims.Where(claim => claim.Timeline > lost.Timeline && claim.Timeline <= last)];
            if (claims.Length == 0 || !claims.All(claim => Denies(claim.Loss, lost))) continue;
            LossClaim first = claims.MinBy(static claim => claim.Timeline)!;
            denied[first] = denied.GetValueOrDefault(first) + 1;
        }
        return denied.Select(static pair => new Anomaly(AnomalyKind.DeniedLoss,
            $"explain reports the loss kind {pair.Key.Loss} for the failover to timeline {pair.Key.Timeline}, and clients lost {pair.Value} rows"));
    }

    /// <summary>A pulse waits for no standby, so only the claim that nothing at all was lost covers it.</summary>
    private static bool Denies(LossKind kind, Write lost) => kind == LossKind.Nothing || (kind == LossKind.NothingAcknowledged && lost.IsSynchronous);

    private sealed record Write(Span Span, int Timeline, bool IsSynchronous, bool IsKept);
}
