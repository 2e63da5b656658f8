using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>A standby's data that has run as a primary on the same timeline neither confirms commits nor wins.</summary>
public sealed class DivergedDataTests(SharedCluster shared) : IClassFixture<SharedCluster>
{
    /// <summary>What the operator does with the stopped standby.</summary>
    public enum Act
    {
        Rehearsal,
        /// <summary>The rehearsal ends with an immediate shutdown, and standby.signal is created again.</summary>
        TidiedRehearsal,
        ResetWal,
    }

    [Theory]
    [InlineData(Act.Rehearsal)]
    [InlineData(Act.TidiedRehearsal)]
    [InlineData(Act.ResetWal)]
    public Task Diverged_standby_is_cloned_again_and_a_failover_loses_nothing(Act act) => shared.RunAsync(async cluster =>
    {
        await cluster.StartQuorumModeAsync(strict: false);
        await using Writer writer = await Writer.StartAsync(cluster);
        TestNode primary = await cluster.PrimaryAsync(), used = await cluster.ReplicaAsync();
        string life = used.Life;
        await used.StopServiceAsync();
        await DivergeAsync(cluster, used, act);
        used.Start();

        await Wait.UntilAsync("the member to run again", () => used.PassesAsync("/health"));
        await cluster.ShortenLeaseAsync();
        await cluster.FullSetAsync();
        await writer.MoreAsync(20);
        primary.Crash();
        await cluster.SuccessorAsync(writer);
        Assert.NotEqual(life, used.Life);
        string kept = Assert.Single(used.KeptDirectories());
        Directory.Delete(kept, recursive: true);
        primary.Start();
        await cluster.VerifyAsync(writer);
    });

    [Fact]
    public Task Standby_takes_over_from_a_primary_whose_wal_was_reset() => shared.RunAsync(async cluster =>
    {
        await cluster.StartQuorumModeAsync(strict: false);
        await using Writer writer = await Writer.StartAsync(cluster);
        TestNode old = await cluster.PrimaryAsync();
        await cluster.PauseAsync(true);
        await writer.MoreAsync(20);
        await PostgresByHand.ToolAsync(cluster, "pg_ctl", "-D", old.DataDirectory, "-m", "immediate", "-w", "stop");
        await DivergeAsync(cluster, old, Act.ResetWal);
        await cluster.PauseAsync(false);

        Assert.NotSame(old, await cluster.SuccessorAsync(writer));
        await cluster.WholeAsync();
        await cluster.VerifyAsync(writer);
        Directory.Delete(Assert.Single(old.KeptDirectories()), recursive: true);
    });

    [Fact]
    public Task Standby_that_only_lacks_its_signal_file_keeps_its_data() => shared.RunAsync(async cluster =>
    {
        TestNode standby = await cluster.ReplicaAsync();
        string life = standby.Life;
        await standby.StopServiceAsync();
        File.Delete(Path.Combine(standby.DataDirectory, "standby.signal"));
        standby.Start();
        await cluster.WholeAsync();
        Assert.Equal(life, standby.Life);
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public Task Cold_copy_of_the_primary_streams_unless_it_was_written(bool isWritten) => shared.RunAsync(async cluster =>
    {
        await cluster.StopSynchronousModeAsync();
        TestNode primary = await cluster.PrimaryAsync(), seeded = await cluster.ReplicaAsync();
        await cluster.PauseAsync(true);
        seeded.KillAgent();
        foreach (TestNode node in new[] { seeded, primary })
            await PostgresByHand.ToolAsync(cluster, "pg_ctl", "-D", node.DataDirectory, "-m", "fast", "-w", "stop");
        // The standby's own marker files stay, as after rsync without --delete.
        await Shell.MustAsync("/bin/cp", "-aT", primary.DataDirectory, seeded.DataDirectory);
        File.Delete(Path.Combine(seeded.DataDirectory, "standby.signal"));
        await PostgresByHand.ToolAsync(cluster, "pg_ctl", "-D", primary.DataDirectory,
            "-l", primary.Log + ".pg", "-w", "restart");
        if (isWritten) await DivergeAsync(cluster, seeded, Act.Rehearsal);
        seeded.Start();
        await cluster.PauseAsync(false);
        if (isWritten)
        {
            await Wait.UntilAsync("the advice to re-clone", async () =>
            {
                Assert.False(await seeded.PassesAsync("/health"));
                return (await seeded.GetAsync("/patroni")).Body.Contains("started by hand", StringComparison.Ordinal);
            });
            Printed reinit = await cluster.CommandAsync("reinit", TestCluster.Scope, seeded.Name, "--force", "--wait");
            Assert.True(reinit.ExitCode == 0, reinit.ToString());
        }
        await cluster.WholeAsync();
        Assert.Empty(seeded.KeptDirectories());
    });

    [OtherGroupFact]
    public Task Primary_that_is_started_by_hand_under_another_group_is_fenced() => shared.RunAsync(async cluster =>
    {
        TestNode old = await cluster.PrimaryAsync();
        await old.StopServiceAsync();
        await cluster.OtherPrimaryAsync(old);
        string control = Path.Combine(cluster.PostgresBinaries, "pg_ctl");
        await Shell.MustAsync("/usr/bin/sg", OtherGroupFactAttribute.Group!,
            $"{control} -D {old.DataDirectory} -l {old.Log}.pg -w start >/dev/null 2>&1");
        int postmaster = old.PostmasterId();
        try
        {
            old.Start();
            await cluster.WholeAsync();
            Assert.NotEqual(postmaster, old.PostmasterId());
        }
        catch
        {
            ProcessControl.Signal(postmaster, ProcessControl.SigQuit);
            throw;
        }
    });

    [Fact]
    public Task Diverged_standby_that_is_started_by_hand_in_a_pause_does_not_stream() => shared.RunAsync(async cluster =>
    {
        await cluster.StartQuorumModeAsync(strict: false);
        TestNode primary = await cluster.PrimaryAsync(), used = await cluster.ReplicaAsync();
        string life = used.Life;
        await cluster.PauseAsync(true);
        await PostgresByHand.ToolAsync(cluster, "pg_ctl", "-D", used.DataDirectory, "-m", "fast", "-w", "stop");
        string options = Path.Combine(used.DataDirectory, "postmaster.opts"), asStandby = await File.ReadAllTextAsync(options);
        await DivergeAsync(cluster, used, Act.TidiedRehearsal);
        Assert.NotNull(await used.AwaitProblemAsync("data.diverged"));
        await File.WriteAllTextAsync(options, asStandby);
        await PostgresByHand.ToolAsync(cluster, "pg_ctl", "-D", used.DataDirectory, "-l", used.Log + ".pg", "-w", "restart");
        // The control file no longer shows the rehearsal, and a new agent has not seen it.
        used.KillAgent();
        used.Start();

        await Wait.UntilAsync("the standby to lose its upstream", async () =>
            await used.TrySqlAsync("SHOW primary_conninfo") is "" && !(await cluster.RecordedSetAsync()).Contains(used.Name));
        Assert.Equal(life, used.Life);
        await cluster.PauseAsync(false);
        await cluster.FullSetAsync();
        Assert.NotEqual(life, used.Life);
        Assert.Same(primary, await cluster.PrimaryAsync());
        Directory.Delete(Assert.Single(used.KeptDirectories()), recursive: true);
    });

    [Fact]
    public Task Diverged_member_wins_only_on_request_and_the_others_are_then_cloned_from_it() =>
        shared.RunAsync(async cluster =>
    {
        await cluster.StopSynchronousModeAsync();
        TestNode primary = await cluster.PrimaryAsync(), used = await cluster.ReplicaAsync();
        TestNode other = cluster.DataNodes.Single(node => node != primary && node != used);
        await used.StopServiceAsync();
        await DivergeAsync(cluster, used, Act.Rehearsal);
        await primary.SqlAsync("CREATE TABLE later AS SELECT 1");
        await primary.ReceivedAsync(other);
        await cluster.ShortenLeaseAsync();
        Printed fence = await cluster.CommandAsync("fence", other.Name, "--force");
        Assert.True(fence.ExitCode == 0, fence.ToString());
        primary.Crash();
        used.Start();

        await cluster.LeaderlessAsync($"failover --candidate {used.Name} --accept-data-loss");
        await cluster.RestoreTtlAsync();
        Assert.Equal(1, (await cluster.CommandAsync("failover", "--candidate", used.Name, "--force")).ExitCode);
        Printed failover = await cluster.CommandAsync("failover", "--candidate", used.Name, "--accept-data-loss", "--force");
        Assert.True(failover.ExitCode == 0, failover.ToString());
        Assert.Equal("Known", (string?)(await cluster.LastChangeAsync(used))["loss"]!["kind"]);

        Assert.Equal(0, (await cluster.CommandAsync("unfence", other.Name)).ExitCode);
        primary.Start();
        await cluster.WholeAsync();
        Assert.Empty(used.KeptDirectories());
        foreach (TestNode node in new[] { primary, other })
        {
            Assert.Equal(true, await node.SqlAsync("SELECT to_regclass('later') IS NULL AND count(*) > 0 FROM rehearsal"));
            Directory.Delete(Assert.Single(node.KeptDirectories()), recursive: true);
        }
        await used.SqlAsync("DROP TABLE rehearsal");

        // The winner's data is now the cluster's, so it rejoins like any former primary.
        await cluster.SwitchOverAsync();
        await cluster.WholeAsync();
        Assert.Empty(used.KeptDirectories());
    });

    private static async Task DivergeAsync(TestCluster cluster, TestNode node, Act act)
    {
        string data = node.DataDirectory, signal = Path.Combine(data, "standby.signal"), port = $"{Ports.Free()}";
        if (act == Act.ResetWal)
        {
            await PostgresByHand.ToolAsync(cluster, "pg_resetwal", "-f", data);
            return;
        }
        File.Delete(signal);
        await PostgresByHand.ToolAsync(cluster, "pg_ctl", "-D", data, "-l", node.Log + ".pg", "-w", "start",
            "-o", $"-c port={port} -c synchronous_standby_names=");
        await PostgresByHand.ToolAsync(cluster, "psql", "-X",
            $"host=127.0.0.1 port={port} user=postgres password={TestCluster.SuperuserPassword}",
            "-c", "CREATE TABLE rehearsal AS SELECT md5(i::text) FROM generate_series(1, 60000) i");
        await PostgresByHand.ToolAsync(cluster, "pg_ctl", "-D", data,
            "-m", act == Act.Rehearsal ? "fast" : "immediate", "stop");
        if (act == Act.TidiedRehearsal) await File.WriteAllTextAsync(signal, "");
    }

    /// <summary>Reports the test as not run if the user has no second group.</summary>
    private sealed class OtherGroupFactAttribute : FactAttribute
    {
        public OtherGroupFactAttribute()
        {
            if (Group is null || !File.Exists("/usr/bin/sg")) Skip = "This needs sg, and a user with a supplementary group.";
        }

        public static string? Group { get; } = File.ReadLines("/etc/group").Select(static line => line.Split(':'))
            .FirstOrDefault(static fields => fields[0] != Environment.UserName
                && fields[^1].Split(',').Contains(Environment.UserName))?[0];
    }
}
