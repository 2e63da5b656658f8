using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.DataSafety;

/// <summary>Why a data directory cannot be used as it is.</summary>
public enum DataDefect
{
    /// <summary>An operator asked for a re-clone.</summary>
    OperatorRequest,
    /// <summary>The agent's own initdb, clone or rewind left the directory unusable, or unused.</summary>
    OwnLeftovers,
    /// <summary>Its WAL continues past the point at which the leader's history left its timeline.</summary>
    Diverged,
    /// <summary>This agent promoted it, and the log recorded the promotion of another member instead.</summary>
    SupersededPromotion,
    /// <summary>It has WAL of unknown origin, or recovery cannot continue, and no recorded promotion explains that.</summary>
    Unexplained,
    /// <summary>Its WAL files lack records that PostgreSQL has received.</summary>
    WalGap,
}

/// <summary>The answer of <see cref="DataPermits.Judge"/>.</summary>
public abstract record DataVerdict
{
    private DataVerdict() { }

    /// <summary>What is or will be done to the data; null if it is kept.</summary>
    public DataTreatment? Treatment { get; init; }

    /// <summary>The treatment in the permit is allowed now.</summary>
    public sealed record Granted(DataPermit Permit) : DataVerdict;

    /// <summary>The treatment is allowed as soon as its source is known to be sound.</summary>
    /// <param name="Why">What is missing.</param>
    public sealed record AwaitsSource(string Why) : DataVerdict;

    /// <summary>The treatment is allowed as soon as this member has the turn.</summary>
    /// <param name="Holder">The member that is being repaired; null when the turn is free and has to be claimed.</param>
    public sealed record NeedsTurn(NodeName? Holder) : DataVerdict;

    /// <summary>The files stay until an operator decides.</summary>
    /// <param name="Why">The missing permission or evidence.</param>
    public sealed record Kept(string Why) : DataVerdict;
}

/// <summary>
/// The one rule for destructive actions: a data directory is rewound or removed only with permission and with evidence. With permission or evidence missing it
/// is at most renamed. Every automatic repair also has to pass <see cref="CopyRules"/>.
/// </summary>
public static class DataPermits
{
    /// <summary>Decides what may be done to this node's data directory.</summary>
    /// <param name="view">The node's view.</param>
    /// <param name="defect">Why the data cannot be used.</param>
    /// <param name="reason">The same in words.</param>
    /// <param name="canRewind">Whether pg_rewind could repair the defect.</param>
    public static DataVerdict Judge(NodeView view, DataDefect defect, string reason, bool canRewind = false)
    {
        DataVerdict verdict = ByEvidence(view, defect, reason, canRewind);
        if (defect == DataDefect.OperatorRequest || verdict.Treatment is not { } treatment) return verdict;
        bool isLeftover = defect == DataDefect.OwnLeftovers && treatment == DataTreatment.Remove;
        return CopyRules.Hold(view, treatment, isCopy: !isLeftover) switch
        {
            null => verdict,
            DataVerdict.Kept kept => kept,
            var later => later with { Treatment = treatment },
        };
    }

    private static DataVerdict ByEvidence(NodeView view, DataDefect defect, string reason, bool canRewind)
    {
        NodeTraits traits = view.Traits;
        var data = view.Data as PresentData;
        DataVerdict Grant(DataTreatment treatment) =>
            new DataVerdict.Granted(new(treatment, data?.Incarnation ?? default, reason)
            {
                IsRequested = defect == DataDefect.OperatorRequest,
            })
            { Treatment = treatment };

        if (defect == DataDefect.OperatorRequest) return Grant(DataTreatment.Remove);
        if (defect == DataDefect.WalGap) return Grant(DataTreatment.Restream);
        bool hasFailed = canRewind && view.Memory.Actions.Last is { Kind: ActionKind.Rewind, Succeeded: false, TimedOut: false } last
            && last.Context == ActionContexts.ContextOf(view.State);
        bool replacesAfterFailure = hasFailed && traits.UsePgRewind && !view.State.IsStandbyCluster
            && (traits.RemoveDataOnRewindFailure || (traits.RemoveDataOnDivergedTimelines && view.Memory.Actions.Last!.IsUnavailable));
        bool isExplained = defect switch
        {
            DataDefect.OwnLeftovers => IsOwnLeftover(view),
            DataDefect.Diverged => view.Data is UnfinishedData { Work: UnfinishedWork.Rewind } || (data is not null && IsExplainedByPromotion(view, data)),
            DataDefect.SupersededPromotion => WalOrigin.IsOutsideLineage(view),
            _ => false,
        };
        if (isExplained && defect == DataDefect.OwnLeftovers) return Grant(DataTreatment.Remove);
        if (isExplained && canRewind && traits.UsePgRewind && !replacesAfterFailure) return Grant(DataTreatment.Rewind);
        if (view.State.IsStandbyCluster) return new DataVerdict.Kept("pg_rewind cannot be used on this member");

        bool mayRemove = replacesAfterFailure || (traits.RemoveDataOnDivergedTimelines && !(canRewind && traits.UsePgRewind));
        if (canRewind && !traits.UsePgRewind && !mayRemove)
            return new DataVerdict.Kept("use_pg_rewind and remove_data_directory_on_diverged_timelines are both off");
        // Below this feature level the log cannot keep two members from removing their data at the same time.
        bool removes = isExplained && mayRemove && view.State.FeatureLevel >= FeatureLevels.DataSafetyLevel;
        return Grant(removes ? DataTreatment.Remove : DataTreatment.SetAside);
    }

    private static bool IsOwnLeftover(NodeView view) => view.Data switch
    {
        UnfinishedData => true,
        PresentData { IsUnused: true } => true,
        // The agent cloned or rewound it, and it never became consistent.
        PresentData { NeverConsistent: true, IsBackup: false } => view.Report.Origin is DataOrigin.Cloned or DataOrigin.Rewound,
        _ => false,
    };

    /// <summary>
    /// Whether a recorded promotion left the newest timeline of the data. That is never true for a copy on the leader's own timeline, so a copy that is ahead
    /// of its leader is never rewound or removed. In a standby cluster the remote primary's timeline history is the record, and pg_rewind reads it.
    /// </summary>
    private static bool IsExplainedByPromotion(NodeView view, PresentData data)
    {
        ClusterState state = view.State;
        if (state.IsStandbyCluster) return true;
        if (state.LatestPromotion is not { } latest) return false;
        // WAL of the leader's timeline may have arrived before recovery found that it cannot switch to it.
        TimelineId timeline = view.Server is StandbyServer standby ? standby.Timeline : data.Timeline;
        // A primary on a timeline that the cluster never recorded was promoted by hand.
        bool isAbandoned = RestoreRules.IsAbandoned(state, timeline) && (data.IsStandby || state.Lineage.Any(promotion => promotion.Timeline == timeline));
        return timeline < latest.Timeline && (state.SwitchPointOf(timeline) is not null || isAbandoned || timeline < state.Lineage[0].Timeline);
    }

    /// <summary>The permit for a case that needs no judgement: an operator's request, or the agent's own leftovers.</summary>
    internal static DataPermit PermitFor(NodeView view, DataDefect defect, string reason) =>
        ((DataVerdict.Granted)ByEvidence(view, defect, reason, canRewind: false)).Permit;
}
