using System.Diagnostics;

namespace Patroni.Raft.Bench.Profile;

/// <summary>One measurement of a row.</summary>
/// <param name="Outage">The longest gap between two commits behind the proxy, until the cluster has settled.</param>
/// <param name="Findings">Lost commits, and the result of a restore from the archive.</param>
internal sealed record ProfileRun(TimeSpan Outage, IReadOnlyList<OracleFinding> Findings)
{
    public bool Has(Violation violation) => Findings.Any(finding => finding.Violation == violation);

    public static async Task<ProfileRun> MeasureAsync(ProfileHosts hosts, ProductionProfile profile, ProfileRow row)
    {
        var former = await profile.SettleAsync();
        HarnessNode[] voters = [.. profile.Nodes.Where(static node => node.IsVoter)], others = [.. voters.Except([former])];
        await PrepareAsync(profile, row, former, others);

        var since = Stopwatch.GetTimestamp();
        if (row.LosesHost) hosts.Lose(former);
        else
        {
            var candidate = voters[(Array.IndexOf(voters, former) + 1) % voters.Length];
            // The status 503 can mean that a long switchover is still running.
            if (await former.AskForSwitchoverAsync(candidate, profile.Deadline) is { Status: not (200 or 503) } refusal)
                throw new InvalidOperationException($"The switchover was refused: {refusal}");
        }

        await Wait.ForAsync("a new primary", () => ProductionProfile.FindPrimaryAsync(others), profile.Deadline);
        await profile.Writer.MoreAsync(100, profile.Deadline);
        // The checkpoints of the other nodes would only lengthen the run.
        await profile.SlowDownAsync(row.Slowness with { Checkpoint = 0 });
        var primary = await profile.SettleAsync(row.LosesHost ? [former] : []);
        var outage = profile.Writer.LongestGapSince(since);

        await profile.SlowDownAsync(Slowness.None);
        return new(outage, await ProfileOracle.WithoutWritesAsync(profile, async () =>
            [.. await ProfileOracle.LostCommitsAsync(profile, primary),
                .. await new RestoreCheck(profile.Cluster, profile.Archive, profile.Deadline).RunAsync(primary)]));
    }

    private static async Task PrepareAsync(ProductionProfile profile, ProfileRow row, HarnessNode primary, HarnessNode[] standbys)
    {
        // With its own backup, a run does not inherit a gap in the archive.
        await profile.BackUpAsync();
        await profile.SlowDownAsync(row.Slowness);
        if (row.Slowness.Checkpoint > 0) await profile.DirtyPagesAsync();
        await profile.SwitchWalAsync(row.Segments);
        await ReplicaCheck.CatchUpAsync(primary, standbys, profile.Deadline);
        // Meanwhile the members report their new positions.
        await profile.Writer.MoreAsync(200);
        var waiting = Directory.GetFiles(Path.Combine(primary.DataDirectory, "pg_wal", "archive_status"), "*.ready").Length;
        if (2 * waiting < row.Segments)
            throw new InvalidOperationException($"Only {waiting} of {row.Segments} segments still wait for the archiver.");
    }
}
