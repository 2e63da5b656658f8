using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Events;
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

    /// <summary>The synchronous set that the last of those left who may have acknowledged commits.</summary>
    public SyncState Set { get; init; } = Opening.Sync;

    /// <summary>Whether the last position is its own. A standby leader, and a winner until its promotion, keep that of the leader before them.</summary>
    public bool HasWritten { get; init; }

    /// <summary>How far the WAL went, in words.</summary>
    public string Reach => HasWritten
        ? $"{Opening.FormerHolder} had written up to {Opening.LastLeaderLsn}"
        : $"the cluster's WAL was known to go to {Opening.LastLeaderLsn}";
}

/// <summary>What a change of leadership may have lost, as far as the log can tell: positions at renewals, a clean stop, the synchronous set.</summary>
internal static class StoryLoss
{
    /// <summary>The verdict.</summary>
    /// <param name="loss">How the last primary was lost.</param>
    /// <param name="elected">The election.</param>
    /// <param name="fence">What the guard of that primary did; null when nothing is known of it.</param>
    /// <param name="data">The life of its data that each member had reported when the election closed.</param>
    public static LossVerdict Of(PrimaryLoss? loss, LeaderElected? elected, FenceFacts? fence, IReadOnlyDictionary<NodeName, Incarnation> data)
    {
        if (loss is not { Opening: { FormerHolder: { } former } opening }) return Nothing(LossKind.NotApplicable, "there was no primary before");
        if (elected is null)
            return Nothing(LossKind.NotApplicable, $"nobody has won yet; {loss.Reach}") with { LeaderLsn = opening.LastLeaderLsn };
        bool HasOtherData(SyncMember member) =>
            member.Incarnation != Incarnation.None && data.GetValueOrDefault(member.Node) is var now && now != Incarnation.None && now != member.Incarnation;
        Lsn had = elected.Candidates.FirstOrDefault(verdict => verdict.Node == elected.Winner)?.EndOfWal ?? default;
        bool isNewGroup = elected.Epoch.Generation != opening.FormerEpoch.Generation;
        bool isReverted = elected.Continuity == DataContinuity.Reverted;
        // WAL after a fork is not the former primary's, however far it goes.
        had = elected.ForkLsn ?? had;
        NodeName[] vanished = [.. loss.Vanished.Where(node => node != elected.Winner).Distinct()];
        string unknown = isNewGroup ? "; the group was formed anew, and what primaries committed of which the lost group alone knew may be missing"
            : vanished.Length > 0 ? $"; {EventSentences.Names(vanished)} won before and vanished, and may have committed as primary without the log knowing it"
            : "";
        bool isRefilled = elected.Continuity == DataContinuity.Refilled;
        bool mayLackOwnWal = isReverted || isRefilled || (elected.ForkLsn is not null && !loss.Vanished.Contains(elected.Winner));
        if (unknown.Length == 0 && elected.Winner == former && !mayLackOwnWal && !HasOtherData(new(former, loss.Data)))
            return new(LossKind.Nothing, 0, opening.LastLeaderLsn, had, 0,
                $"{former} leads again with its own WAL, to {had}: nothing is lost{Restarted(elected)}");
        long missing = Lsn.Lag(had, opening.LastLeaderLsn);
        if (unknown.Length == 0 && opening.ShutdownLsn.IsValid && had > opening.ShutdownLsn)
            return new(LossKind.Nothing, 0, opening.ShutdownLsn, had, 0,
                $"nothing: {former} stopped cleanly with its last checkpoint at {opening.ShutdownLsn}, and {elected.Winner} had its WAL to {had}");
        long unseen = opening.ShutdownLsn.IsValid || opening.LastRenewalUnixMs == 0 ? 0 : Math.Max(0, End(loss.Record, fence) - opening.LastRenewalUnixMs);
        // Who leads from outside of the set was wanted all the same, by an operator; and whose data were replaced is outside of it.
        SyncState set = vanished.Length > 0 ? loss.Set : opening.Sync;
        NodeName[] counted = isNewGroup || set.Leader is not { } primary ? []
            : [.. set.Standbys.Add(new(primary, set.LeaderIncarnation)).Where(member => !HasOtherData(member)).Select(static member => member.Node).Order()];
        if (counted.Contains(elected.Winner) && elected.Winner != set.Leader && !mayLackOwnWal)
        {
            (bool areEnough, string answers) = Answers(set.Quorum, counted, elected);
            return new(areEnough ? LossKind.NothingAcknowledged : LossKind.Possible, missing, opening.LastLeaderLsn, had, unseen, areEnough
                ? $"no commit that waited for the synchronous standbys ({Standbys(set)}): "
                    + $"{elected.Winner} may lead only because it has all of them{answers}{Behind(missing, loss, had)}{Restarted(elected)}"
                : $"commits that other standbys confirmed, and {elected.Winner} did not: it leads with WAL to {had}, without the answers that prove it to have "
                    + $"them all{answers}");
        }
        string why = isReverted ? $"the data of {elected.Winner} had gone back in time, and an operator accepted the loss"
            : isRefilled ? $"the data directory of {elected.Winner} is a copy from before its last promotion"
            : mayLackOwnWal ? $"{elected.Winner} is on a timeline that forks from the former primary's at {had}"
            : set.Leader is null ? "replication was asynchronous as far as the cluster manages it"
            : set.Leader == elected.Winner || set.Standbys.Any(member => member.Node == elected.Winner)
                ? $"the data of {elected.Winner} are not those that the synchronous set relied on"
                : $"{elected.Winner} was no synchronous standby ({(set.Standbys.IsEmpty ? "there was none" : $"those were: {Standbys(set)}")})";
        return missing > 0
            ? new(LossKind.Known, missing, opening.LastLeaderLsn, had, unseen,
                $"{missing} bytes of WAL at least: {loss.Reach}, the WAL of {elected.Winner} ended at {had}"
                    + $"{(isNewGroup ? "" : $"; {why}")}{Tail(unseen, former)}{unknown}")
            : new(LossKind.Possible, 0, opening.LastLeaderLsn, had, unseen,
                $"nothing is known to be missing: {loss.Reach}{(loss.HasWritten ? " when it last said so" : "")}, and the WAL of {elected.Winner} "
                    + $"went to {had}{(isRefilled ? $"; {why}" : "")}{Tail(unseen, former)}{unknown}");
    }

    /// <summary>
    /// Adds what members found in the WAL that they gave up. Discarded commits turn a possible loss into a known one, and disprove that nothing was lost. In
    /// synchronous mode they are commits that had not been acknowledged yet.
    /// </summary>
    public static LossVerdict With(LossVerdict verdict, IReadOnlyList<WalDiscarded> discarded)
    {
        if (discarded.Count == 0) return verdict;
        string found = string.Join(". ", discarded.Select(EventSentences.Of));
        return verdict.Kind is LossKind.Possible or LossKind.Nothing && discarded.Any(static member => member.Wal.Commits > 0)
            ? verdict with { Kind = LossKind.Known, Sentence = $"commits were lost: {found}" }
            : verdict with { Sentence = $"{verdict.Sentence}. {found}" };
    }

    /// <summary>When the former primary could not commit any more: its own clock says so when its guard killed all of it, else the vacancy does.</summary>
    private static long End(EventRecord vacancy, FenceFacts? fence) =>
        fence is { Left: 0 } ? Math.Min(vacancy.UnixMs, fence.AtUnixMs + fence.SignalledMs) : vacancy.UnixMs;

    /// <summary>The log cannot detect a snapshot that is newer than the member's last report.</summary>
    private static string Restarted(LeaderElected elected) => elected.Continuity == DataContinuity.Restarted
        ? $". {elected.Winner} was restarted before the election, so this assumes that its disk kept the WAL that it flushed after its last report"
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
        NodeName[] others = [.. counted.Where(node => node != elected.Winner)];
        CandidateVerdict? won = elected.Candidates.FirstOrDefault(verdict => verdict.Node == elected.Winner);
        // Of another timeline the event does not tell whether the winner has it all.
        string[] answers = [.. elected.Candidates
            .Where(verdict => others.Contains(verdict.Node) && verdict.EndOfWal.IsValid)
            .Where(verdict => verdict.Timeline == won?.Timeline && verdict.EndOfWal <= won.EndOfWal)
            .Select(static verdict => $"{verdict.Node} (WAL to {verdict.EndOfWal})")];
        return (answers.Length >= quorum, $"; {quorum} of {EventSentences.Names(others)} had to answer without being ahead of it, and "
            + $"{(answers.Length == 0 ? "nobody" : string.Join(", ", answers))} did");
    }

    private static string Behind(long missing, PrimaryLoss loss, Lsn had) => missing > 0
        ? $"; {missing} bytes {(loss.HasWritten ? $"that {loss.Opening.FormerHolder} wrote" : "of the cluster's WAL")} up to {loss.Opening.LastLeaderLsn} "
            + $"are not in its WAL to {had}: of them only what did not wait for standbys was acknowledged"
        : "";

    private static string Tail(long unseenMs, NodeName former) => unseenMs > 0
        ? $"; what {former} committed within the {EventSentences.Seconds(unseenMs)} after its last renewal is there only if a standby received it before"
        : "";
}
