using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Simulation;

/// <summary>Holds a guest together with its clocks. Some time after the guest goes on something sets its wall clock, by which its agent finds out.</summary>
internal sealed class Hypervisor(World world, SimHost guest)
{
    /// <summary>What the guard gets, and then some.</summary>
    private const int NoticeMs = 500;
    private long? heldSince;
    private long setAfterMs;
    private int heldLife;
    private long resumedAt = long.MinValue / 2;
    private long? clockSetAt;
    private long? noticedAt;

    /// <summary>Whether the wall clock still lacks the time that the guest was held: nobody can know of it.</summary>
    public bool IsClockUnset => HasHeldBack && clockSetAt is null;

    /// <summary>
    /// Whether what the guest was told before it was held may still seem to be in force: the known limit. It ends when the lease does; earlier, when an agent
    /// that has watched the clocks since noticed that the wall clock was set: retry_timeout after that.
    /// </summary>
    public bool HasHeldBack
    {
        get
        {
            DynamicConfiguration settings = guest.State.Settings;
            long limit = resumedAt + Math.Max(settings.TtlMs, guest.State.Lease?.TtlMs ?? 0) + NoticeMs;
            if (noticedAt is { } noticed) limit = Math.Min(limit, noticed + settings.RetryTimeoutMs + NoticeMs);
            return world.Now < limit;
        }
    }

    public void Hold(long forMs, long clockSetAfterMs)
    {
        if (!guest.HostUp || guest.HostIsFrozen) return;
        (heldSince, setAfterMs, heldLife) = (world.Now, clockSetAfterMs, guest.Life);
        guest.FreezeHost(forMs);
    }

    /// <summary>The guest crashed: there is nothing to go on with.</summary>
    public void LetGo() => heldSince = null;

    public void Resume()
    {
        if (heldSince is not { } since) return;
        long lost = world.Now - since, boot = guest.Clock.BootId;
        heldSince = null;
        clockSetAt = noticedAt = null;
        resumedAt = world.Now;
        guest.Clock.StandStill(lost);
        guest.WallClockJumpMs -= lost;
        world.Trace.Add(world.Now, guest.Name.Value, $"goes on and knows nothing of {lost} ms");
        world.After(setAfterMs, () =>
        {
            if (guest.Clock.BootId != boot || resumedAt != since + lost) return;
            guest.WallClockJumpMs += lost;
            clockSetAt = world.Now;
            world.Trace.Add(world.Now, guest.Name.Value, "the wall clock is set");
        });
    }

    /// <summary>The agent reads both clocks.</summary>
    public void ClocksAreRead()
    {
        if (clockSetAt is not null && heldLife == guest.Life) noticedAt ??= world.Now;
    }
}
