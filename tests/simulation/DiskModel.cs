using Patroni.Raft.StateMachine.Observations;

namespace Patroni.Raft.Simulation;

/// <summary>One disk of a host, and what the probe of the agent says of it. A disk with which nothing was ever wrong is not probed.</summary>
internal sealed class DiskModel(World world, SimHost host)
{
    private const long ProbeEveryMs = 1_000, RoomyBytes = 1L << 40, FullBytes = 4L << 20;
    private DiskState trouble;
    private long since;

    /// <summary>When it is well again, on true time.</summary>
    public long TroubledUntil { get; private set; }

    /// <summary>Whether nothing that is written to it comes to its end.</summary>
    public bool Hangs => trouble == DiskState.Hung && world.Now < TroubledUntil;

    public void Trouble(DiskState kind, int forMs) => (trouble, since, TroubledUntil) = (kind, world.Now, world.Now + forMs);

    /// <summary>The latest probe.</summary>
    /// <param name="startedMs">When the agent that probes began.</param>
    public DiskProbeResult Probe(long startedMs)
    {
        if (trouble == DiskState.Healthy) return DiskProbeResult.None;
        if (Hangs) return new(Math.Max(host.Clock.Local(since), startedMs), null, -1, "");
        long began = Math.Max(host.LocalMs / ProbeEveryMs * ProbeEveryMs, startedMs);
        DiskState now = world.Now < TroubledUntil ? trouble : DiskState.Healthy;
        return new(began, began, now == DiskState.Full ? FullBytes : RoomyBytes, now == DiskState.Failing ? "Input/output error" : "");
    }
}
