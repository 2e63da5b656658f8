namespace Patroni.Raft.Bench.Faults;

/// <summary>One row of the fault matrix.</summary>
/// <param name="Name">Selects the row after <c>--faults</c>.</param>
/// <param name="Title">Describes the fault in the table.</param>
/// <param name="InjectAsync">Causes the fault, calls <see cref="Trial.Begin"/>, and throws unless the fault took effect.</param>
internal sealed record Fault(string Name, string Title, Func<Trial, Task> InjectAsync)
{
    public static IReadOnlyList<Fault> All { get; } = [.. StallFaults.Rows, .. FailoverFaults.Rows, .. RestartFaults.Rows];

    public bool IsSynchronous { get; init; }

    /// <summary>Whether the cluster is a standby cluster that follows <see cref="Trial.Remote"/>.</summary>
    public bool IsStandbyCluster { get; init; }

    /// <summary>JSON merged into the dynamic configuration. $SHARED is the cluster's directory, and $DATA the data directory.</summary>
    public string Dynamic { get; init; } = "{}";

    /// <summary>JSON merged into the <c>postgresql</c> section of each node, with the same variables.</summary>
    public string Postgresql { get; init; } = "{}";

    /// <summary>Runs before the first start of the cluster.</summary>
    public Action<Trial>? Prepare { get; init; }
}
