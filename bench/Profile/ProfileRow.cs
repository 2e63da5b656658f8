namespace Patroni.Raft.Bench.Profile;

/// <summary>One scenario of <see cref="ProfileTable"/>.</summary>
/// <param name="Name">The name for <c>--rows</c>.</param>
/// <param name="Title">The first column.</param>
/// <param name="Slowness">In effect from the preparation until the cluster has settled.</param>
/// <param name="Segments">The WAL segments that are completed just before the change.</param>
/// <param name="LosesHost">Whether the primary's host is lost, instead of a switchover.</param>
internal sealed record ProfileRow(string Name, string Title, Slowness Slowness, int Segments, bool LosesHost = false)
{
    /// <summary>Short rows are repeated on each cluster.</summary>
    public bool IsShort => !LosesHost && Slowness.Checkpoint == 0;

    /// <summary>The baseline is first. The loss of a host is last, because the host does not return.</summary>
    public static ProfileRow[] All(int backlog, int checkpointSeconds) =>
    [
        new("switchover", "Switchover", Slowness.None, 0),
        new("slow-archive", "Switchover, 8 s per archived segment", new(Archive: 8), 1),
        new("backlog", $"Switchover, backlog of {backlog} segments at 3 s", new(Archive: 3), backlog),
        new("checkpoint", $"Switchover, checkpoint of {checkpointSeconds} s", new(Checkpoint: checkpointSeconds), 0),
        new("host-loss", "Host stops answering, 2 segments not archived", new(Archive: 8), 2, LosesHost: true),
    ];
}
