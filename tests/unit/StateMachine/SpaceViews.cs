using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>Views of members with measured volumes. Sizes are in MiB.</summary>
internal static class SpaceViews
{
    public static DiskHealth Disk(long free, long total = 1000, long? dataFree = null)
    {
        var probe = new DiskProbeResult(1, 2, Math.Min(free, dataFree ?? free) << 20, "")
        {
            Volumes = (new(free << 20, total << 20), new((dataFree ?? free) << 20, total << 20)),
        };
        return DiskView.Healthy.Data.Observe(probe, 2, 5_000).Observe(probe with { BeganMs = 2 }, 2, 5_000);
    }

    public static NodeView WithSpace(this NodeView view, DiskHealth disk) => view.WithDisks(DiskView.Healthy with { Data = disk });

    public static NodeView WithStoredWal(this NodeView view, StoredWal? stored) =>
        view with { Observed = view.Observed with { Directory = view.Observed.Directory with { StoredWal = stored } } };
}
