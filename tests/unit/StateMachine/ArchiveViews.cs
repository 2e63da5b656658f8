using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>Views of members that archive segments of 1 MB.</summary>
internal static class ArchiveViews
{
    public const int SegmentBytes = 1 << 20;

    /// <summary>A position within a segment.</summary>
    public static ulong In(int segment) => ((ulong)segment * SegmentBytes) + 1000;

    public static WalSet Files(uint timeline, long first, long last) => new(new SegmentRange(new(timeline), first, last + 1));

    public static NodeView Archiving(this NodeView view) => view.WithTraits(view.Traits with { RestoresFromArchive = true })
        .WithPostgres(static seen => seen with { SegmentBytes = SegmentBytes, MajorVersion = 15, ArchivesAlone = true });

    public static NodeView WithPostgres(this NodeView view, Func<PostgresObservation, PostgresObservation> change) =>
        view with { Observed = view.Observed with { Postgres = change(view.Observed.Postgres) } };

    public static NodeView WithBacklog(this NodeView view, ArchiveObservation backlog) =>
        view with { Observed = view.Observed with { Archive = backlog with { SystemIdentifier = TestCluster.SystemIdentifier } } };

    public static NodeView WithPreparation(this NodeView view, StopPreparation? preparation) =>
        view with { Observed = view.Observed with { Action = view.Observed.Action with { Preparation = preparation } } };
}
