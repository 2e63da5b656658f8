using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Members;

/// <summary>
/// Elects a substitute for a best candidate that may not lead, or that sorts text differently than the primary did. The
/// election proves only that the best candidate has every acknowledged commit. That candidate therefore becomes the
/// leader of the synchronous set, and its position is the substitute's <see cref="ElectedWal"/>. The substitute fetches
/// that WAL (<see cref="Elections.CatchUpRules"/>), and takes over the set only after the check of its files. If the
/// substitute fails earlier, the next election still has the best candidate.
/// </summary>
internal static class SubstituteRules
{
    /// <summary>The cluster has no primary while a substitute fetches WAL, so a standby that is far behind is a last resort.</summary>
    private const long MostMissingBytes = 256 << 20;

    /// <summary>The candidate that wins in place of the best one, or null.</summary>
    /// <param name="state">The applied state.</param>
    /// <param name="vacancy">The election.</param>
    /// <param name="best">The best eligible candidate, or else the member that only its priority of 0 keeps from winning.</param>
    public static Stand? For(ClusterState state, Vacancy vacancy, Stand best)
    {
        if (state.IsStandbyCluster || vacancy.Candidate is not null || !HasRecordedHistory(state, best)) return null;
        bool isOnlyWay = best.FailoverPriority <= 0;
        if (!isOnlyWay && (Fitness.IsWanted(state, best.Node) || !CollationRules.DiffersFromPrimary(state, best.Node))) return null;
        Stand[] able =
        [
            .. vacancy.Stands.Values
                .Where(stand => state.Members.GetValueOrDefault(stand.Node) is { Report.IsDelayed: false }
                    && !(stand.IsFromFiles && state.FeatureLevel >= FeatureLevels.FileAnswerLevel)
                    && HasRecordedHistory(state, stand) && stand.History.SequenceEqual(best.History)
                    && ElectionRules.LacksOnlyWal(state, vacancy, stand))
                .Order(new CandidateOrder(state, vacancy.FormerHolder, isPlanned: false)),
        ];
        return able.FirstOrDefault(stand => !CollationRules.DiffersFromPrimary(state, stand.Node)
                && !vacancy.Barred.Contains(stand.Node) && state.Members[stand.Node].Maintenance is null
                && Lsn.Lag(stand.EndOfWal, best.EndOfWal) <= MostMissingBytes)
            ?? (isOnlyWay ? able.OrderBy(stand => vacancy.Barred.Contains(stand.Node)).FirstOrDefault() : null);
    }

    /// <summary>Whether a substitute may still come, for a winner that has other collation libraries.</summary>
    public static bool IsAwaited(ClusterState state, Vacancy vacancy, Stand winner) =>
        !state.IsStandbyCluster && vacancy.Candidate is null && CollationRules.DiffersFromPrimary(state, winner.Node)
        && state.Members.Values.Any(member => member.Name != vacancy.FormerHolder
            && member is { Presence: MemberPresence.Alive, Fence: null } && Fitness.WhyDeclines(member.Report) is null
            && !vacancy.HasAnswered(member.Name)
            && !CollationRules.DiffersFromPrimary(state, member.Name));

    /// <summary>Only such WAL can be continued by streaming from another member.</summary>
    private static bool HasRecordedHistory(ClusterState state, Stand stand) =>
        stand.Timeline == state.LatestPromotion?.Timeline && DataVerdict.Of(state, stand).IsComplete;
}
