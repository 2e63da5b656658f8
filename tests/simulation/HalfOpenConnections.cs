using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Simulation;

/// <summary>
/// In <see cref="Plot.HostLoss"/>, a primary keeps the row of a standby that it cannot reach, as PostgreSQL does until
/// <c>wal_sender_timeout</c>. In the other plots, such a connection ends at once.
/// </summary>
internal sealed class HalfOpenConnections(World world, SimHost primary)
{
    private (int Life, ConnectedStandby[] Rows) last = (0, []);

    /// <summary>The rows of the connected standbys, and those that have fallen silent.</summary>
    public IEnumerable<ConnectedStandby> With(IEnumerable<ConnectedStandby> connected)
    {
        if (world.HostLoss is null) return connected;
        IEnumerable<ConnectedStandby> silent =
            from row in last.Life == primary.Pg.Life ? last.Rows : []
            let standby = world.NodeOf(new(row.ApplicationName))!
            where !world.CanReach(primary, standby) || world.AwaitsRetransmission(primary, standby)
            select row with { SentLsn = primary.Pg.Wal.End, FlushLsn = standby.Pg.Wal.End.As<FlushEnd>() };
        last = (primary.Pg.Life, [.. connected.UnionBy(silent, static row => row.ApplicationName)]);
        return last.Rows;
    }
}
