using Patroni.Raft.StateMachine.Node;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Simulation;

/// <summary>A standby's <c>restore_command</c>. Before it streams or is promoted, a standby asks the archive until a call fails.</summary>
internal sealed class RestoreModel(World world, SimHost host)
{
    private (long BeganMs, long EndsAt)? call;
    private long busySinceMs;
    private long? suspendedMs;

    public ArchiveProbe? TimelineProbe { get; private set; }
    public ArchiveProbe? SegmentProbe { get; private set; }
    public bool IsCalling => call is not null;

    public RecoveryView View => new()
    {
        WithoutArchiveSinceMs = suspendedMs,
        RestoreSilentMs = host.LocalMs - (call?.BeganMs ?? host.LocalMs),
        RestoreBusyMs = call is null ? 0 : host.LocalMs - busySinceMs,
    };

    private ArchiveModel Archive => world.Archive;

    public void Start(bool isSuspended) => (call, suspendedMs) = (null, isSuspended ? host.LocalMs : null);

    public void Forget() => TimelineProbe = SegmentProbe = null;

    public void Suspend(bool isSuspended)
    {
        suspendedMs = isSuspended ? host.LocalMs : null;
        host.Wake();
    }

    /// <summary>One step of a standby that does not stream. Returns whether it may now stream or be promoted.</summary>
    public bool IsExhausted()
    {
        if (call is null && suspendedMs is not null) return true;
        if (call is null) (busySinceMs, call) = (host.LocalMs, Call());
        if (world.Now < call.Value.EndsAt) return false;
        Wal wal = host.Pg.Wal;
        long segment = ArchiveModel.SegmentOf(wal.Length);
        bool isLeft = Archive.Get(SegmentRange.Of(wal.Timeline.Next, 0)) is not null;
        Branch? found = isLeft ? null : Archive.Get(SegmentRange.Of(wal.Timeline, segment));
        if (found is not null) host.Pg.Wal = Wal.Of(found, ArchiveModel.StartOf(segment + 1));
        call = found is not null && suspendedMs is null ? Call() : null;
        return found is null;
    }

    public void Probe(ProbeArchive order)
    {
        var probe = new ArchiveProbe(order.File, host.LocalMs);
        int life = host.Life;
        Publish(probe);
        world.After(Archive.CallMs(Archive.LongestRestoreMs), () =>
        {
            if (host.Life == life) Publish(probe with { EndedMs = host.LocalMs, IsFound = Archive.Get(order.File) is not null });
            host.Wake();
        });
    }

    private void Publish(ArchiveProbe probe) => (TimelineProbe, SegmentProbe) = probe.File.First == 0 ? (probe, SegmentProbe) : (TimelineProbe, probe);

    private (long, long) Call() => (host.LocalMs, world.Now + Archive.CallMs(Archive.LongestRestoreMs));
}
