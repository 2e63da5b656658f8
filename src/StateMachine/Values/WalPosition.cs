namespace Patroni.Raft.StateMachine.Values;

/// <summary>A WAL position on a timeline.</summary>
/// <param name="Timeline">The timeline.</param>
/// <param name="Lsn">The position.</param>
public sealed record WalPosition(TimelineId Timeline, Lsn Lsn)
{
    /// <summary>Whether this position is on an earlier timeline than the other, or earlier on the same timeline.</summary>
    public bool IsBefore(WalPosition other) => Timeline != other.Timeline ? Timeline < other.Timeline : Lsn < other.Lsn;

    /// <summary>For example <c>0/3000060 on timeline 2</c>.</summary>
    public override string ToString() => $"{Lsn} on timeline {Timeline}";
}
