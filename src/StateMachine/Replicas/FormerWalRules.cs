using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Replicas;

/// <summary>
/// Makes an election count the WAL that a standby had before its start. Recovery prefers an archived file to the one in
/// <c>pg_wal</c>, even if the archived file is shorter. The check before the promotion then finds the gap.
/// </summary>
internal static class FormerWalRules
{
    /// <summary>The reading that comes before the start of a standby; null if none is needed.</summary>
    public static Decision? BeforeStart(NodeView view, NodeRule rule) =>
        Applies(view) && view.Memory.Replication.Reading is null ? Read(rule) : null;

    /// <summary>The same before the restart of a standby that cannot be queried. An older reading may lack its last WAL.</summary>
    public static Decision? BeforeRestart(NodeView view) =>
        Applies(view) && !(view.Memory.Replication.Reading?.LookedMs > view.Observed.Raft.Timers.VacancyAtMs)
            ? Read(NodeRule.ElectionReadWal)
            : null;

    private static Decision Read(NodeRule rule) =>
        Decision.Do(rule, "reading the WAL files before restore_command can replace them", new ReadWal());

    /// <summary>The position with which a member stands, given the end that PostgreSQL reports now.</summary>
    public static Lsn<ProvenEnd> EndOf(NodeView view, TimelineId timeline, Lsn<ProvenEnd> end) =>
        Applies(view) && view.Memory.Replication.Longest is { } former && former.End.Timeline == timeline
        && former.Incarnation == ((PresentData)view.Data).Incarnation && !view.Verdict.Has(DataFinding.Reverted)
            ? Lsn.Max(former.End.Lsn, end).As<ProvenEnd>()
            : end;

    private static bool Applies(NodeView view) =>
        view.Traits.RestoresFromArchive && view.State is { Sync.Leader: not null, IsStandbyCluster: false };
}
