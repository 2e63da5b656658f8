using System.Collections.Immutable;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Narrative;

/// <summary>How the last primary was lost, and what came between it and the election that is judged.</summary>
/// <param name="Record">The vacancy that it left.</param>
/// <param name="Opening">The event of that.</param>
/// <param name="Data">The life of its data then; none when the events do not tell.</param>
internal sealed record PrimaryLoss(EventRecord Record, VacancyOpened Opening, Incarnation Data)
{
    /// <summary>Winners since then whose lease expired before they reported a promotion: each may have been a primary all the same.</summary>
    public ImmutableArray<NodeName> Vanished { get; init; } = [];

    /// <summary>The winners since then that lacked WAL which they were elected with.</summary>
    public ImmutableArray<WalGapFound> Gaps { get; init; } = [];

    /// <summary>The synchronous set that the last of those left who may have acknowledged commits.</summary>
    public SyncState Set { get; init; } = Opening.Sync;

    /// <summary>Whether the last position is its own. A standby leader, and a winner until its promotion, keep that of the leader before them.</summary>
    public bool HasWritten { get; init; }

    /// <summary>When it reported that its shutdown had begun, in Unix milliseconds; null if it reported none.</summary>
    public long? StoppingMs { get; init; }

    /// <summary>When its last known position was current, in Unix milliseconds; 0 if that is unknown.</summary>
    public long PositionUnixMs => Opening.Outage?.PositionUnixMs ?? Opening.LastRenewalUnixMs;

    /// <summary>How far the WAL went, in words.</summary>
    public string Reach => HasWritten
        ? $"{Opening.FormerHolder} had written up to {Opening.LastLeaderLsn}"
        : $"the cluster's WAL had reached {Opening.LastLeaderLsn}";
}

/// <summary>What a change of leadership may have lost, as far as the log can tell: positions at renewals, a clean stop, the synchronous set.</summary>
internal static class StoryLoss
{
    private const string Unconfirmed = "A commit can be missing although its client saw success, if the wait for the standby was cancelled "
        + "or if synchronous_commit was off or local.";

    /// <summary>The verdict.</summary>
    /// <param name="loss">How the last primary was lost.</param>
    /// <param name="elected">The election.</param>
    /// <param name="fence">What the guard of that primary did; null when nothing is known of it.</param>
    /// <param name="data">The life of its data that each member had reported when the election closed.</param>
    /// <param name="promotion">The winner's promotion, if it was reported.</param>
    public static LossVerdict Of(PrimaryLoss? loss, LeaderElected? elected, FenceFacts? fence, IReadOnlyDictionary<NodeName, Incarnation> data,
        Promotion? promotion)
    {
        if (loss is not { Opening: { FormerHolder: { } former } opening }) return Nothing(LossKind.NotApplicable, "Not applicable: there was no earlier primary.");
        if (elected is null)
            return Nothing(LossKind.NotApplicable, $"Not known until a leader is elected: {loss.Reach}.") with { LeaderLsn = opening.LastLeaderLsn };
        bool HasOtherData(SyncMember member) =>
            member.Incarnation != Incarnation.None && data.GetValueOrDefault(member.Node) is var now && now != Incarnation.None && now != member.Incarnation;
        Lsn had = elected.Candidates.FirstOrDefault(verdict => verdict.Node == elected.Winner)?.EndOfWal ?? default;
        if (promotion is not null && elected.WalSource is not null
            && elected.Candidates.FirstOrDefault(verdict => verdict.Node == elected.Winner)?.Timeline == promotion.ParentTimeline)
            had = Lsn.Max(had, promotion.ForkLsn);
        bool isNewGroup = elected.Epoch.Generation != opening.FormerEpoch.Generation;
        bool isReverted = elected.Continuity == DataContinuity.Reverted;
        // WAL after a fork is not the former primary's, however far it goes.
        had = elected.ForkLsn ?? had;
        if (WithoutEvidence(loss, elected, promotion, had) is { } unproven) return unproven;
        NodeName[] vanished = [.. loss.Vanished.Where(node => node != elected.Winner).Distinct()];
        string unknown = isNewGroup ? " The Raft group was re-created, so commits of a primary that only the lost voters knew about may be missing."
            : vanished.Length > 0 ? $" {EventSentences.Names(vanished)} won an earlier election and then lost the lease. Any commits made there may be missing."
            : "";
        bool isRefilled = elected.Continuity == DataContinuity.Refilled;
        bool mayLackOwnWal = isReverted || isRefilled || elected.AbandonedTimeline is not null
            || (elected.ForkLsn is not null && !loss.Vanished.Contains(elected.Winner));
        bool hasOwnWal = elected.Winner == former && !mayLackOwnWal && !HasOtherData(new(former, loss.Data));
        if (unknown.Length == 0 && hasOwnWal)
            return new(LossKind.Nothing, 0, opening.LastLeaderLsn, had, 0,
                $"No data loss: {former} was elected again with its own WAL, up to {had}.{Restarted(elected)}");
        long missing = Lsn.Lag(had, opening.LastLeaderLsn);
        bool hasShutdownCheckpoint = opening.ShutdownLsn.IsValid && had > opening.ShutdownLsn;
        if (unknown.Length == 0 && hasShutdownCheckpoint)
            return new(LossKind.Nothing, 0, opening.ShutdownLsn, had, 0,
                $"No data loss: {former} stopped cleanly with its shutdown checkpoint at {opening.ShutdownLsn}, and {elected.Winner} had WAL up to {had}.");
        long unseen = opening.ShutdownLsn.IsValid || loss.PositionUnixMs == 0 ? 0 : Math.Max(0, End(loss.Record, fence) - loss.PositionUnixMs);
        // Who leads from outside of the set was wanted all the same, by an operator; and whose data were replaced is outside of it.
        SyncState set = vanished.Length > 0 ? loss.Set : opening.Sync;
        NodeName[] counted = isNewGroup || set.Leader is not { } primary ? []
            : [.. set.Standbys.Add(new(primary, set.LeaderIncarnation)).Where(member => !HasOtherData(member)).Select(static member => member.Node).Order()];
        WalGapFound? closed = isNewGroup || set.Leader is null || vanished.Length > 0 ? null
            : loss.Gaps.LastOrDefault(found =>
                found.Gap is { Elected.IsPromised: true, MayHaveCommitted: false } && had >= found.Gap.Elected.End.Lsn);
        // The election records confirmations for an abandoned timeline only if the winner has no record of that timeline.
        bool isAbandonedSafely = elected is { AbandonedTimeline: not null, ConfirmedBy: not null }
            && !isReverted && !isRefilled && closed is null && vanished.Length == 0;
        // A substitute is promoted only with all WAL of the candidate that it replaces.
        NodeName proven = elected.Replaced ?? elected.Winner;
        if ((closed is not null || (counted.Contains(proven) && proven != set.Leader))
            && (!mayLackOwnWal || isAbandonedSafely))
        {
            (bool areEnough, string answers) = closed is null
                ? Answers(set.Quorum, [.. counted.Where(node => loss.Gaps.All(found => found.Node != node))], elected)
                : (true, $" {elected.Winner} had all WAL with which {closed.Node} was elected before.");
            if (areEnough && elected.ChecksWal && promotion is null) return NotPromoted(loss);
            if (areEnough && isAbandonedSafely)
                answers += $" No commit was confirmed on timeline {elected.AbandonedTimeline}, which the cluster has abandoned.";
            return new(areEnough ? LossKind.NothingAcknowledged : LossKind.Possible, missing, opening.LastLeaderLsn, had, unseen, areEnough
                ? $"No confirmed commit was lost: {elected.Winner} had every commit that was confirmed by the synchronous standbys "
                    + $"({Standbys(set)}).{answers}{Behind(missing, loss, had)} {Unconfirmed}{Restarted(elected)}"
                : $"Possible data loss: commits that only other standbys confirmed may be missing. "
                    + $"{elected.Winner} was elected with WAL up to {had}, without enough confirmations.{answers}");
        }
        string why = isReverted ? $"the data of {elected.Winner} had gone back in time, and an operator accepted the loss"
            : isRefilled ? $"the data directory of {elected.Winner} is a copy from before its last promotion"
            : elected.AbandonedTimeline is { } abandoned ? $"{elected.Winner} had not followed timeline {abandoned}, which the cluster has abandoned"
            : mayLackOwnWal ? $"{elected.Winner} is on a timeline that forks from the old primary's timeline at {had}"
            : set.Leader is null ? "replication is asynchronous"
            : set.Leader == elected.Winner || set.Standbys.Any(member => member.Node == elected.Winner)
                ? $"{elected.Winner} did not have the data directory that the synchronous set relied on"
                : $"{elected.Winner} was not a synchronous standby ({(set.Standbys.IsEmpty ? "there was none" : $"the synchronous set was {Standbys(set)}")})";
        string because = isNewGroup ? "" : $", because {why}";
        string positions = $"Last known positions: {loss.Reach}, and {elected.Winner} had WAL up to {had}.";
        string atRisk = !loss.HasWritten ? $"WAL that only {former} had received"
            : unseen > 0 ? $"commits made on {former} after {TimeText.Utc(loss.PositionUnixMs)}"
            : $"the last commits made on {former}";
        if (missing > 0)
            return new(LossKind.Known, missing, opening.LastLeaderLsn, had, unseen,
                $"Data loss: at least {missing} bytes of WAL are missing{because}. {positions}"
                    + $"{(unseen > 0 ? $" In addition, {atRisk} may be missing." : "")}{unknown}");
        // A winner with all WAL of the old primary can only lack the commits of another, unrecorded primary.
        return new(LossKind.Possible, 0, opening.LastLeaderLsn, had, unseen, hasOwnWal || hasShutdownCheckpoint
            ? $"Possible data loss.{unknown} {positions}"
            : $"Possible data loss: {atRisk} may be missing{because}.{unknown} {positions}");
    }

    /// <summary>The verdict if the promotion has not kept the WAL that the election counted; otherwise null.</summary>
    private static LossVerdict? WithoutEvidence(PrimaryLoss loss, LeaderElected elected, Promotion? promotion, Lsn had)
    {
        Lsn last = loss.Opening.LastLeaderLsn;
        if (elected.Continuity == DataContinuity.Diverged)
        {
            return new(LossKind.Known, 0, last, default, 0,
                $"Data loss: the data of {elected.Winner} had diverged without an election, and an operator "
                + "accepted the loss. It lacks all commits that the cluster made since then.");
        }
        if (loss.Gaps.LastOrDefault(found => found.Node == elected.Winner)?.Gap is { } gap
            && (gap.Epoch == elected.Epoch || had < gap.Elected.End.Lsn || elected.ForkLsn is not null))
        {
            if (promotion is null) return NotPromoted(loss);
            Lsn kept = gap.Epoch == elected.Epoch ? Lsn.Max(gap.Found, promotion.ForkLsn) : had;
            long missing = Lsn.Lag(kept, Lsn.Max(last, gap.Elected.End.Lsn));
            if (missing > 0)
            {
                return new(LossKind.Known, missing, last, kept, 0,
                    $"Data loss: at least {missing} bytes of WAL are missing, because the WAL files of "
                    + $"{elected.Winner} ended at {kept}, although {elected.Winner} had received WAL up to {gap.Elected.End.Lsn}.");
            }
        }
        // Earlier versions promoted without a check, so the difference may be more than an incomplete record.
        bool isUnchecked = elected is { ChecksWal: false, Follows: false, ForkLsn: null } && loss.Set.Leader is not null
            && elected.Candidates.FirstOrDefault(verdict => verdict.Node == elected.Winner)?.Timeline
                == promotion?.ParentTimeline;
        return isUnchecked && promotion is { ForkLsn: { IsValid: true } fork } && fork < had
            ? new(LossKind.Possible, Lsn.Lag(fork, last), last, fork, 0,
                $"Possible data loss: {elected.Winner} was elected with WAL up to {had}, "
                + $"but its promotion ended at {fork}. Commits are missing, unless the rest was one incomplete record.")
            : null;
    }

    private static LossVerdict NotPromoted(PrimaryLoss loss) =>
        Nothing(LossKind.NotApplicable, $"Not known until a member is promoted: {loss.Reach}.") with
        {
            LeaderLsn = loss.Opening.LastLeaderLsn,
        };

    /// <summary>The verdict on a major upgrade or its rollback, across which WAL positions cannot be compared; null for any other change.</summary>
    public static LossVerdict? OfVersionChange(UpgradeCommitted? upgrade, UpgradeRolledBack? rollback) =>
        rollback is not null ? Nothing(LossKind.Known,
            $"Data loss: the rollback gave up every write since the upgrade at {TimeText.Utc(rollback.UpgradedUnixMs)}.")
        : upgrade is not null ? Nothing(LossKind.Nothing, "No data loss: the primary stopped cleanly before pg_upgrade.")
        : null;

    /// <summary>
    /// Adds what members found in the WAL that they gave up. Discarded commits turn a possible loss into a known one, and disprove that nothing was lost. In
    /// synchronous mode they are commits that no standby had confirmed.
    /// </summary>
    public static LossVerdict With(LossVerdict verdict, IReadOnlyList<WalDiscarded> discarded)
    {
        if (discarded.Count == 0) return verdict;
        string found = string.Join(". ", discarded.Select(EventSentences.Of));
        return verdict.Kind is LossKind.Possible or LossKind.Nothing && discarded.Any(static member => member.Wal.Commits > 0)
            ? verdict with { Kind = LossKind.Known, Sentence = $"Data loss: commits were lost. {found}." }
            : verdict with { Sentence = $"{verdict.Sentence} {found}." };
    }

    /// <summary>When the former primary could not commit any more: its own clock says so when its guard killed all of it, else the vacancy does.</summary>
    private static long End(EventRecord vacancy, FenceFacts? fence) =>
        fence is { Left: 0 } ? Math.Min(vacancy.UnixMs, fence.AtUnixMs + fence.SignalledMs) : vacancy.UnixMs;

    /// <summary>The log cannot detect a snapshot that is newer than the member's last report.</summary>
    private static string Restarted(LeaderElected elected) => elected.Continuity == DataContinuity.Restarted
        ? $" {elected.Winner} was restarted before the election, so this result assumes that its disk kept all flushed WAL."
        : "";

    private static string Standbys(SyncState set) => EventSentences.Names(set.Standbys.Select(static member => member.Node));

    private static LossVerdict Nothing(LossKind kind, string sentence) => new(kind, 0, default, default, 0, sentence);

    /// <summary>
    /// In quorum mode any member of the set may be the only one with a commit: who had to say that it has no more than the winner, and who did. An operator
    /// who accepts the loss of data has a member elected without them.
    /// </summary>
    private static (bool AreEnough, string Sentence) Answers(int quorum, NodeName[] counted, LeaderElected elected)
    {
        if (quorum == 0) return (true, "");
        NodeName[] others = [.. counted.Where(node => node != (elected.Replaced ?? elected.Winner))];
        CandidateVerdict? won = elected.Candidates.FirstOrDefault(verdict => verdict.Node == elected.Winner);
        // Without recorded confirmations, the event proves something only about members on the winner's timeline.
        string[] answers = [.. elected.Candidates
            .Where(verdict => others.Contains(verdict.Node) && verdict.EndOfWal.IsValid)
            .Where(verdict => elected.ConfirmedBy?.Contains(verdict.Node)
                ?? (verdict.Timeline == won?.Timeline && verdict.EndOfWal <= won.EndOfWal))
            .Select(static verdict => $"{verdict.Node} (WAL up to {verdict.EndOfWal})")];
        return (answers.Length >= quorum, $" Quorum mode needed {quorum} of {EventSentences.Names(others)} to confirm having no newer WAL. "
            + $"Confirmed by: {(answers.Length == 0 ? "no member" : string.Join(", ", answers))}.");
    }

    private static string Behind(long missing, PrimaryLoss loss, Lsn had) => missing > 0
        ? $" {missing} bytes {(loss.HasWritten ? $"that {loss.Opening.FormerHolder} wrote" : "of the cluster's WAL")} up to {loss.Opening.LastLeaderLsn} "
            + $"are missing on the new leader, whose WAL ended at {had}."
        : "";
}
