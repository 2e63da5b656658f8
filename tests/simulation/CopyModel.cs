using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Simulation;

/// <summary>
/// A copy of a standby that an operator runs beside the cluster. It streams from one primary under a member's name.
/// </summary>
internal sealed class CopyModel(World world)
{
    /// <summary>
    /// The documented time in which a new connection may confirm commits unchecked, and the time of a look.
    /// </summary>
    public const long UncheckedMs = 9_000;

    private (SimNode Member, SimNode Primary, bool HasSlot, long SinceMs)? running;
    private Wal wal;

    /// <summary>Whether the cluster may still trust the copy.</summary>
    public bool IsNew => world.Now - running?.SinceMs < UncheckedMs;

    /// <summary>
    /// Whether the copy runs while the member's agent does not. Strict mode then keeps committing through it.
    /// </summary>
    public bool IsUncheckable => running is { Member.AgentUp: false };

    public void Start(SimNode member, SimNode primary, bool hasSlot) =>
        (running, wal) = ((member, primary, hasSlot, world.Now), primary.Pg.Wal);

    public void Stop() => running = null;

    public void Tick()
    {
        if (running is { Primary.Pg: { State: Processes.Primary } primary }) wal = primary.Wal;
    }

    public bool HoldsSlotOf(SimHost member, SimHost upstream) =>
        running is { HasSlot: true } copy && copy.Member == member && copy.Primary == upstream;

    /// <summary>The name and the flushed WAL that the copy confirms to a server.</summary>
    public IEnumerable<(NodeName Standby, long Length)> Confirms(SimHost server) =>
        running is { } copy && copy.Primary == server ? [(copy.Member.Name, wal.Length)] : [];

    public IEnumerable<ConnectedStandby> RowsOn(SimHost server) => Confirms(server).Select(one =>
        new ConnectedStandby(one.Standby.Value, true, wal.End.As<WriteEnd>(), wal.End.As<FlushEnd>(),
            wal.End.As<ReplayEnd>())
        {
            SentLsn = wal.End,
            Id = ulong.MaxValue - (ulong)running!.Value.SinceMs,
            Client = "the copy",
        });
}
