using System.Diagnostics;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>
/// A replication connection with a member's name protects commits only if it comes from that member's server. The
/// tests share a cluster of two data nodes and a witness.
/// </summary>
public sealed class ForeignConnectionTests(SharedWitnessCluster shared) : IClassFixture<SharedWitnessCluster>
{
    internal const string Foreign = "sync.foreign-connection";
    internal const string Unchecked = "sync.unchecked-connection";

    /// <summary>Twice the time after which the primary gives up the check of a new connection.</summary>
    private static readonly TimeSpan LongSilence = TimeSpan.FromSeconds(10);

    [Fact]
    public Task Standby_whose_slot_is_taken_by_a_copy_is_not_promoted() =>
        RunAsync(strict: false, async (cluster, primary, standby, writer) =>
    {
        await using var copy = new StandbyCopy(cluster);
        await copy.CreateAsync(standby, usesSlot: true);
        await copy.StartAsync();
        await standby.StopServiceAsync();
        await Wait.UntilAsync("the copy to take the slot", async () => await primary.TrySqlAsync(
            $"SELECT active FROM pg_replication_slots WHERE slot_name = '{standby.Name}'") is true);
        standby.Start();
        await Wait.UntilAsync($"{standby.Name} to run again", () => standby.PassesAsync("/health"));

        string? message = await primary.AwaitProblemAsync(Foreign);
        if (message is not null) await ExcludedAsync(cluster, primary, standby);
        await cluster.ShortenLeaseAsync();
        await writer.MoreAsync(20);
        primary.Crash();

        Assert.Null(await cluster.ElectionResultAsync(writer));
        Assert.Contains("127.0.0.1", message, StringComparison.Ordinal);
        await copy.StopAsync();
        primary.Start();
    });

    [Fact]
    public Task Copy_without_a_slot_blocks_commits_in_strict_mode_until_it_is_stopped() =>
        RunAsync(strict: true, async (cluster, primary, standby, writer) =>
    {
        await using var copy = new StandbyCopy(cluster);
        await copy.CreateAsync(standby, usesSlot: false);
        await copy.StartAsync();
        string? message = await primary.AwaitProblemAsync(Foreign);
        await standby.StopServiceAsync();
        await cluster.ShortenLeaseAsync();
        long before = writer.Acknowledged;
        await Wait.UntilAsync("commits to block, or the copy to confirm them",
            async () => await AreCommitsBlockedAsync(primary) || writer.Acknowledged > before + 20);
        primary.Crash();
        standby.Start();

        await cluster.ElectionResultAsync(writer);
        Assert.Contains("127.0.0.1", message, StringComparison.Ordinal);
        await copy.StopAsync();
        primary.Start();
        await cluster.WholeAsync();
        await cluster.FullSetAsync();

        // Without a crash, stopping the copy is the only step that the operator has to take.
        (primary, standby) = (await cluster.PrimaryAsync(), await cluster.ReplicaAsync());
        await cluster.CaughtUpAsync();
        await using var second = new StandbyCopy(cluster);
        await second.CreateAsync(standby, usesSlot: false);
        await second.StartAsync();
        Assert.NotNull(await primary.AwaitProblemAsync(Foreign));
        await ExcludedAsync(cluster, primary, standby);
        await Wait.UntilAsync("commits to block", () => AreCommitsBlockedAsync(primary));
        Printed switchover =
            await cluster.CommandAsync("switchover", "--candidate", standby.Name, "--make-synchronous", "--force");
        Assert.NotEqual(0, switchover.ExitCode);
        Assert.Contains(Foreign, switchover.Output + switchover.Error, StringComparison.Ordinal);
        await second.StopAsync();
        await primary.ProblemEndsAsync(Foreign);
    });

    [Fact]
    public Task Member_with_an_unchecked_connection_leaves_the_set_and_strict_mode_keeps_committing() =>
        RunAsync(strict: true, async (cluster, primary, standby, writer) =>
    {
        standby.KillAgent();
        await primary.TerminateSenderAsync(standby);

        Assert.True(await primary.AwaitProblemAsync(Unchecked) is not null, $"the primary does not report {Unchecked}");
        await Wait.UntilAsync("an empty synchronous set", async () => await cluster.RecordedSetAsync() is []);
        await writer.MoreAsync(20);
        string names = await primary.SqlAsync<string>("SHOW synchronous_standby_names");
        Assert.Contains(standby.Name, names, StringComparison.Ordinal);
        Assert.False(await primary.HasProblemAsync(Foreign));

        standby.Start();
        await primary.ProblemEndsAsync(Unchecked);
    });

    [Fact]
    public Task Proven_connection_keeps_its_member_in_the_set_when_the_agents_are_killed() =>
        RunAsync(strict: true, async (cluster, primary, standby, writer) =>
    {
        await using BackgroundCheck problems = WatchProblems(cluster);
        // A restarted agent shows an old state until it has caught up, so the witness is asked.
        TestNode witness = cluster.Nodes.Single(static node => node.IsWitness);
        await Wait.UntilAsync("the witness to know the synchronous set", async () =>
            (string?)(await witness.GetAsync("/state")).Json?["sync"]?["sync_standby"] == standby.Name);
        await using var membership = new BackgroundCheck(async () =>
            await witness.GetAsync("/state") is { Status: 200, Json: { } state } && state["sync"]?["sync_standby"] is null
                ? [$"{standby.Name} left the synchronous set"]
                : []);

        foreach (TestNode node in cluster.DataNodes)
        {
            node.KillAgent();
            node.Start();
            await cluster.WholeAsync();
        }
        // The restarted agent of the primary cannot repeat the check, so the earlier result must have survived.
        standby.KillAgent();
        primary.KillAgent();
        primary.Start();
        await Wait.UntilAsync($"{primary.Name} to lead again", () => primary.IsPrimaryAsync());
        for (var silence = Stopwatch.StartNew(); silence.Elapsed < LongSilence;) await writer.MoreAsync(20);

        await problems.VerifyAsync();
        await membership.VerifyAsync();
        standby.Start();
    });

    /// <summary>Fails if any node reports a problem that puts confirmed commits at risk.</summary>
    internal static BackgroundCheck WatchProblems(TestCluster cluster) => new(async () =>
    {
        ApiAnswer[] answers = await Task.WhenAll(cluster.Nodes.Select(static node => node.GetAsync("/patroni")));
        return answers.SelectMany(static answer => answer.Json?["raft"]?["problems"]?.AsArray() ?? [])
            .Where(static problem => (string?)problem!["code"]
                is Foreign or Unchecked or "replication.recovery-target" or "archive.partial-restore")
            .Select(static problem => $"{problem!["code"]}: {problem["message"]}");
    });

    /// <summary>Waits until the member is neither in the recorded set nor in the names that commits wait for.</summary>
    internal static Task ExcludedAsync(TestCluster cluster, TestNode primary, TestNode member) =>
        Wait.UntilAsync($"{member.Name} to leave the synchronous set and synchronous_standby_names", async () =>
            !(await cluster.RecordedSetAsync()).Contains(member.Name)
            && await primary.TrySqlAsync("SHOW synchronous_standby_names") is string names
            && !names.Contains(member.Name, StringComparison.Ordinal));

    private static async Task<bool> AreCommitsBlockedAsync(TestNode primary) => await primary.TrySqlAsync("""
        SELECT current_setting('synchronous_standby_names') LIKE '%placeholder%'
            AND EXISTS (SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep')
        """) is true;

    /// <summary>Runs a scenario under write load. Afterwards the standby must become synchronous again.</summary>
    private Task RunAsync(bool strict, Func<TestCluster, TestNode, TestNode, Writer, Task> scenario) =>
        shared.RunAsync(async cluster =>
        {
            await cluster.StartQuorumModeAsync(strict);
            await using Writer writer = await Writer.StartAsync(cluster);
            await scenario(cluster, await cluster.PrimaryAsync(), await cluster.ReplicaAsync(), writer);
            await cluster.FullSetAsync();
            await writer.MoreAsync(5);
            await cluster.VerifyAsync(writer);
        });
}
