namespace Patroni.Raft.Simulation;

/// <summary>
/// The current WAL segment of a primary was deleted, and PostgreSQL has created it again with zeros. LostWalTests shows
/// each effect on PostgreSQL.
/// </summary>
/// <param name="From">The number of records before the segment.</param>
/// <param name="NoticedAt">When the agent's periodic check finds the damage; null if no check can find it.</param>
internal sealed record WalDamageModel(long From, long? NoticedAt)
{
    /// <summary>The end of the segment, once a switch and a checkpoint have followed. The primary can then start again.</summary>
    public long? Until { get; init; }

    public bool IsReported(long now) => Until is null && now >= NoticedAt;

    /// <summary>Whether a standby with this WAL needs the segment.</summary>
    public bool Affects(Wal standby) => !(standby.Length >= Until);
}
