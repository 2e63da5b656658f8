using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>The primary is lost under load, with WAL that its standbys have not received, or have received in part.</summary>
public sealed class UnsentWalTests
{
    private static readonly ClusterOptions Options = new() { Ttl = 10, RetryTimeout = 3 };

    [Fact]
    public Task Synchronous_winner_does_not_wait_for_a_hung_archive() => RunAsync(restores: true, async (cluster, archive, old) =>
    {
        await SuspendSendersAsync(old);
        await archive.HasAsync([await WriteUnconfirmedAsync(old)]);
        string end = await old.SqlAsync<string>("SELECT pg_current_wal_lsn()::text");
        await Wait.UntilAsync("the lease to have the last position", async () => await old.SqlAsync<bool>(
            $"SELECT '{(await cluster.StateAsync())["lifecycle"]!["lease"]!["last_lsn"]}'::pg_lsn >= '{end}'"));
        archive.Close("restore-held");
        old.Crash();

        await FollowerAsync(cluster, old);
    });

    /// <summary>A WAL sender stops where its file ends, so both standbys get the same part of the record.</summary>
    [Theory]
    [InlineData(0)]
    [InlineData(256 << 10)]
    public Task Standby_with_half_a_record_follows(int bytesOfLastSegment) => RunAsync(restores: false, async (cluster, _, old) =>
    {
        TestNode[] standbys = [.. cluster.DataNodes.Where(node => node != old)];
        Dictionary<TestNode, int> postmasters = standbys.ToDictionary(static node => node, static node => node.PostmasterId());
        int[] senders = await SuspendSendersAsync(old);
        string inside = await old.SqlAsync<string>("SELECT (pg_current_wal_insert_lsn() + (2 << 20))::text");
        string segment = await old.SqlAsync<string>($"SELECT pg_walfile_name('{inside}')");
        string end = await old.SqlAsync<string>(
            $"SELECT ('{inside}'::pg_lsn - file_offset + {bytesOfLastSegment})::text FROM pg_walfile_name_offset('{inside}')");
        await WriteUnconfirmedAsync(old);
        using (FileStream file = File.OpenWrite(Path.Combine(old.DataDirectory, "pg_wal", segment))) file.SetLength(bytesOfLastSegment);
        foreach (int sender in senders) ProcessControl.Signal(sender, ProcessControl.SigCont);
        foreach (TestNode standby in standbys)
        {
            await Wait.UntilAsync($"half the record on {standby.Name}",
                async () => await standby.TrySqlAsync($"SELECT pg_last_wal_receive_lsn() = '{end}'") is true);
        }
        old.Crash();

        TestNode follower = await FollowerAsync(cluster, old);

        // At the end of a segment, PostgreSQL cannot give up the record without a restart.
        if (bytesOfLastSegment > 0) Assert.Equal(postmasters[follower], follower.PostmasterId());
    });

    [Fact]
    public Task Standby_ignores_wal_that_is_archived_after_the_promotion() => RunAsync(restores: true, async (cluster, archive, old) =>
    {
        TestNode late = await cluster.ReplicaAsync();
        Assert.Equal(0, (await cluster.CommandAsync("fence", late.Name, "--force")).ExitCode);
        await Wait.UntilAsync("one synchronous standby", async () =>
            !(await old.SqlAsync<string>("SHOW synchronous_standby_names")).Contains(late.Name, StringComparison.Ordinal)
            && (int?)(await cluster.StateAsync())["sync"]?["quorum"] == 0);
        archive.Close($"broken-{old.Name}");
        await SuspendSendersAsync(old);
        await old.SqlAsync("SET synchronous_commit = local; INSERT INTO rows VALUES (0)");
        string segment = await old.SqlAsync<string>("SELECT pg_walfile_name(pg_switch_wal())");
        old.Crash();
        await cluster.OtherPrimaryAsync(old);

        File.Copy(Path.Combine(old.DataDirectory, "pg_wal", segment), Path.Combine(archive.Directory, segment));
        Assert.Equal(0, (await cluster.CommandAsync("unfence", late.Name)).ExitCode);

        Assert.Same(late, await FollowerAsync(cluster, old));
    });

    /// <summary>Runs a scenario in strict quorum mode, after 101 acknowledged rows.</summary>
    private static Task RunAsync(bool restores, Func<TestCluster, GatedArchive, TestNode, Task> scenario) =>
        GatedArchive.RunAsync(Options, restores, async (cluster, archive) =>
        {
            await cluster.ConfigureAsync("""{"synchronous_mode": "quorum", "synchronous_mode_strict": true, "primary_stall_timeout": 300}""");
            await Wait.UntilAsync("two quorum standbys",
                async () => (await cluster.WhereAsync(static node => node.PassesAsync("/quorum"))).Length == 2);
            await archive.SettleAsync();
            TestNode primary = await cluster.PrimaryAsync();
            await primary.SqlAsync("INSERT INTO rows VALUES (1)");
            await cluster.CaughtUpAsync();
            await scenario(cluster, archive, primary);
        });

    private static async Task<int[]> SuspendSendersAsync(TestNode primary)
    {
        int[] senders = await primary.SqlAsync<int[]>("SELECT array_agg(pid) FROM pg_stat_replication");
        foreach (int sender in senders) ProcessControl.Signal(sender, ProcessControl.SigStop);
        return senders;
    }

    /// <summary>Writes a record of four segments, and returns the name of the last one.</summary>
    private static async Task<string> WriteUnconfirmedAsync(TestNode primary)
    {
        await primary.SqlAsync("SET synchronous_commit = local; SELECT pg_logical_emit_message(true, 'load', repeat('x', 4 << 20))::text");
        return await primary.SqlAsync<string>("SELECT pg_walfile_name(pg_switch_wal())");
    }

    /// <summary>Returns the remaining standby, after it has replayed a synchronous commit of the new primary without a repair.</summary>
    private static async Task<TestNode> FollowerAsync(TestCluster cluster, TestNode old)
    {
        await cluster.OtherPrimaryAsync(old);
        TestNode primary = await cluster.PrimaryAsync(), follower = cluster.DataNodes.Single(node => node != old && node != primary);
        await Wait.UntilAsync("a synchronous standby", async () =>
            await primary.TrySqlAsync("SELECT count(*) FROM pg_stat_replication WHERE sync_state <> 'async' AND state = 'streaming'") is 1L);
        await primary.SqlAsync("INSERT INTO rows VALUES (2)");
        await Wait.UntilAsync("the new row", async () => await follower.TrySqlAsync("SELECT count(*) FROM rows WHERE id > 0") is 102L);
        Assert.DoesNotContain("pg_rewind", await File.ReadAllTextAsync(Path.Combine(follower.DataDirectory, "backup_label.old")));
        Assert.Empty(follower.KeptDirectories());
        return follower;
    }
}
