using Patroni.Raft.StateMachine.Lease;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Simulation;

/// <summary>
/// The guard of a host, which fences at the deadline that it was told, whether the agent lives or not. Its lease stands on tmpfs and outlives both, but not
/// the boot. In worlds without a guard there is that file alone.
/// </summary>
internal sealed class GuardModel(World world, SimHost host)
{
    private bool isArmed;
    private bool isDown;
    private long? deadlineTrueMs;
    private bool hadNoEnd;
    private Epoch? addressed;
    private long? missingSince;

    /// <summary>The lease that it was told last; null for none.</summary>
    public HeldLease? Lease { get; private set; }

    /// <summary>When the lease that it was told last ends, on true time; null when it has no end or there never was one.</summary>
    public long? DeadlineTrueMs => hadNoEnd ? null : deadlineTrueMs;

    /// <summary>Whether a fault may strike the agent alone: something else fences.</summary>
    public bool IsThere => world.Options.Guard && !isDown;

    /// <summary>Whether it should be there and is not.</summary>
    public bool IsMissing => world.Options.Guard && isDown;

    /// <summary>Whether the agent takes a lease that it told for known here.</summary>
    public bool Acknowledges => !IsMissing || world.Breaks(Mutation.GuardNotRestored);

    /// <summary>Since when there is none and no other can be started, on the clock of the host; null while there is one, or will be at once.</summary>
    public long? MissingSinceMs => missingSince is { } since ? host.Clock.Local(since) : null;

    /// <summary>By declared intent, not by observation.</summary>
    public void Arm(bool mayBeWritable) => isArmed = mayBeWritable;

    /// <summary>
    /// Whether the addresses that follow the primary are up. The guard takes them away at the end of the lease; when it is gone, the kernel does, which was
    /// told no later time.
    /// </summary>
    public bool HasAddresses => host.HostUp && addressed is { } under && Lease is { } lease && lease.Epoch == under
        && (lease.Unbounded || host.LocalMs < lease.FenceStartMs - AddressRules.LeadMs);

    /// <summary>Takes the agent's word for where they belong.</summary>
    public void Address(AddressOrder order)
    {
        if (order.Duty != AddressDuty.Keep) addressed = order.Duty == AddressDuty.Hold ? order.Epoch : null;
    }

    /// <summary>The guard and the agent's own watch learn of a proof, or of its end, before anything relies on it.</summary>
    public void Tell(HeldLease? lease)
    {
        Lease = lease;
        hadNoEnd = lease is { Unbounded: true };
        if (lease is not null) deadlineTrueMs = host.Clock.TrueAt(lease.DeadlineMs);
        // An adoption that came to nothing leaves people with their PostgreSQL.
        else if (host.State.SystemIdentifier == 0) deadlineTrueMs = null;
    }

    /// <summary>What stood on tmpfs is lost.</summary>
    public void ForgetLease() => Lease = null;

    public void Tick()
    {
        if (!IsThere || !isArmed || !host.Pg.HasProcesses) return;
        if (Lease?.Permits(host.LocalMs) == true) return;
        world.Trace.Add(world.Now, host.Name.Value, "the guard fences");
        host.Pg.Kill();
        isArmed = false;
    }

    /// <summary>It dies. The agent notices at once and starts another, which knows nothing but what the agent tells it.</summary>
    public void Kill()
    {
        isDown = true;
        int life = host.Life;
        world.After(world.Rng.Between(1, 60), () => host.WhenAwake(() =>
        {
            if (!host.AgentUp || host.Life != life || world.Breaks(Mutation.GuardNotRestored)) return;
            isDown = false;
            isArmed = host.MayBeWritable;
            world.Trace.Add(world.Now, host.Name.Value, "the guard is restored");
        }));
    }

    /// <summary>It dies, and whoever starts another fails for a while.</summary>
    public void Withhold(int forMs)
    {
        long since = world.Now;
        (isDown, missingSince) = (true, since);
        world.After(forMs, () =>
        {
            if (missingSince != since) return;
            Replace();
            // Without an agent nobody has started it yet.
            isArmed = host.AgentUp && host.MayBeWritable;
            world.Trace.Add(world.Now, host.Name.Value, "a guard can be started again");
            host.Wake();
        });
    }

    /// <summary>It died with the agent; the next agent brings another.</summary>
    public void Replace()
    {
        isArmed = isDown = false;
        missingSince = null;
    }
}
