namespace Patroni.Raft.Tests.Shared;

/// <summary>The logical consumer has every row of the primary, or the cluster has reported the gap.</summary>
internal static class FeedCheck
{
    public static async Task<List<OracleFinding>> RunAsync(ProductionProfile profile, HarnessNode primary)
    {
        long[] rows = await primary.SqlAsync<long[]>("SELECT array(SELECT id FROM written ORDER BY id)");
        long[] times = await primary.SqlAsync<long[]>(
            "SELECT array(SELECT (1000 * extract(epoch FROM at))::bigint FROM written ORDER BY id)");
        bool isLossReported = false;
        try
        {
            await Wait.UntilAsync("the consumer to receive the last row", async () => profile.Consumer.Rows.Contains(rows[^1])
                || (isLossReported = await primary.HasProblemAsync("slot.trouble") && !await ProductionProfile.HasSlotAsync(primary)),
                profile.Deadline);
        }
        catch (TimeoutException)
        {
            // The rows that have not arrived are judged as a gap.
        }
        await profile.Events.FetchAsync(primary);
        long[] gaps = UnreportedGaps(rows.Zip(times), [.. profile.Consumer.Rows], profile.Events.All, isLossReported);
        return gaps.Length == 0 ? [] :
        [
            new(Violation.UnreportedFeedGap, $"{gaps.Length} gaps, which begin at the rows {string.Join(", ", gaps.Take(10))}; "
                + $"the consumer's last error: {profile.Consumer.LastFailure}"),
        ];
    }

    /// <summary>
    /// The first row of each gap without a report. An event covers a gap that began under the same leader or under its
    /// predecessor. The report of a lost slot covers only the rows after the last one received.
    /// </summary>
    public static long[] UnreportedGaps(
        IEnumerable<(long Id, long UnixMs)> rows, HashSet<long> received, IReadOnlyList<RecordedEvent> events, bool isLossReported)
    {
        int Leader(long unixMs) => events.Count(one => one.Type == "leader_elected" && one.UnixMs <= unixMs);
        bool HasEvent(long unixMs) => events.Any(one => one.Type == "slot_ended" && one["slot"] == ProductionProfile.Slot
            && Leader(one.UnixMs) - Leader(unixMs) is 0 or 1);
        long last = received.DefaultIfEmpty().Max();
        List<long> gaps = [];
        bool isInGap = false;
        foreach ((long id, long unixMs) in rows)
        {
            bool isMissing = !received.Contains(id);
            if (isMissing && !isInGap && !(isLossReported && id > last) && !HasEvent(unixMs)) gaps.Add(id);
            isInGap = isMissing;
        }
        return [.. gaps];
    }
}
