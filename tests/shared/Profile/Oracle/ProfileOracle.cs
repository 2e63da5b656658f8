namespace Patroni.Raft.Tests.Shared;

/// <summary>Judges the data after a run. <see cref="DisruptionCheck"/> judges the run while it lasts.</summary>
internal static class ProfileOracle
{
    /// <summary>Ends the slowness, and runs all checks of the data. Other writers must have stopped.</summary>
    /// <param name="profile">The profile.</param>
    /// <param name="absent">The nodes that are lost for good.</param>
    public static async Task<List<OracleFinding>> JudgeAsync(ProductionProfile profile, params HarnessNode[] absent)
    {
        await profile.SlowDownAsync(Slowness.None);
        HarnessNode primary = await profile.SettleAsync(absent);
        HarnessNode[] standbys = [.. profile.Nodes.Except([primary, .. absent])];
        return await WithoutWritesAsync(profile, async () =>
        [
            .. await LostCommitsAsync(profile, primary),
            .. await FeedCheck.RunAsync(profile, primary),
            .. await ReplicaCheck.RunAsync(profile, primary, standbys),
            .. await new RestoreCheck(profile.Cluster, profile.Archive, profile.Deadline).RunAsync(primary),
        ]);
    }

    /// <summary>Pauses the application, as the single checks require.</summary>
    public static async Task<List<OracleFinding>> WithoutWritesAsync(
        ProductionProfile profile, Func<Task<List<OracleFinding>>> checks)
    {
        await profile.Writer.PauseAsync();
        try
        {
            return await checks();
        }
        finally
        {
            profile.Writer.Resume();
        }
    }

    public static async Task<List<OracleFinding>> LostCommitsAsync(ProductionProfile profile, HarnessNode primary)
    {
        IReadOnlyCollection<long> acknowledged = profile.Writer.AcknowledgedRows;
        long[] lost = [.. acknowledged.Except(await primary.SqlAsync<long[]>("SELECT array(SELECT id FROM written)"))];
        return lost.Length == 0
            ? []
            : [new(Violation.LostCommit, $"{primary.Name} lacks {lost.Length} acknowledged rows, from row {lost[0]} on")];
    }
}
