namespace Patroni.Raft.Tests.Shared;

/// <summary>Every standby passes <c>pg_amcheck --heapallindexed</c>, and has the rows of the primary.</summary>
internal static class ReplicaCheck
{
    public static async Task<List<OracleFinding>> RunAsync(
        ProductionProfile profile, HarnessNode primary, HarnessNode[] standbys)
    {
        string expected = await TableContents.ReadAsync(primary.ConnectionString());
        await CatchUpAsync(primary, standbys, ProductionProfile.Patience);
        List<OracleFinding> findings = [];
        foreach (HarnessNode standby in standbys)
        {
            Printed printed = await Shell.RunAsync(Path.Combine(profile.Cluster.PostgresBinaries, "pg_amcheck"),
                ["--heapallindexed", "-h", standby.Directory, "-p", $"{standby.PostgresPort}", "-U", "postgres", "postgres"],
                seconds: profile.Deadline);
            if (printed.ExitCode != 0)
                findings.Add(new(Violation.CorruptStandby, $"{standby.Name}: {printed.Output}{printed.Error}"));
            string found = await TableContents.ReadAsync(standby.ConnectionString());
            if (found != expected)
                findings.Add(new(Violation.DifferentContents, $"{standby.Name} has {found}, but the primary has {expected}"));
        }
        return findings;
    }

    /// <summary>Waits until the standbys have replayed the WAL that the primary has now.</summary>
    public static async Task CatchUpAsync(HarnessNode primary, HarnessNode[] standbys, int seconds)
    {
        // The position of an idle primary can lie behind a page header, which no standby replays.
        long end = await primary.SqlAsync<long>("SELECT (pg_create_restore_point('caught up') - '0/0')::bigint FROM txid_current()");
        foreach (HarnessNode standby in standbys)
        {
            await Wait.UntilAsync($"{standby.Name} to replay the WAL of {primary.Name}", async () =>
                await standby.TrySqlAsync($"SELECT pg_last_wal_replay_lsn() - '0/0' >= {end}") is true, seconds);
        }
    }
}
