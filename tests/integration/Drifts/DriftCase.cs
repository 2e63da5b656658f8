namespace Patroni.Raft.IntegrationTests.Drifts;

/// <summary>A drift in one place. The seed chooses the standby and the event.</summary>
internal sealed record DriftCase(Drift Drift, string Place, int Seed)
{
    /// <summary>The reported code, or null if the case needs the cluster for itself.</summary>
    private string? SharedCode => Drift.Lines.Contains("alone") ? null : Drift.Lines["reports"].SingleOrDefault()?.Split(':')[0].Split(' ')[^1];

    /// <summary>Most of the time goes into waiting for the next round, so cases with distinct reports share that wait.</summary>
    public static List<List<DriftCase>> Group(IEnumerable<DriftCase> cases)
    {
        List<List<DriftCase>> groups = [];
        foreach (DriftCase next in cases)
        {
            if (groups.Find(group => group.All(next.IsDistinctFrom)) is { } fitting) fitting.Add(next);
            else groups.Add([next]);
        }
        return groups;
    }

    public override string ToString() => $"{Drift.Name}@{Place}";

    private bool IsDistinctFrom(DriftCase other) => SharedCode is not null && other.SharedCode is not null
        && (SharedCode != other.SharedCode || (Place, other.Place) is ("primary", "standby") or ("standby", "primary"));
}
