using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cli;

/// <summary>The command line on a terminal: questions and answers, colors, live views and progress.</summary>
[Collection(SharedClusterCollection.Name)]
public sealed class HumanTests(SharedCluster shared)
{
    private const string Scope = "badday";

    private static PseudoTerminal Start(TestCluster cluster, params string[] arguments) => Start(cluster, null, arguments);

    private static PseudoTerminal Start(TestCluster cluster, IReadOnlyDictionary<string, string>? environment, params string[] arguments) =>
        PseudoTerminal.Start(cluster.Root, new Dictionary<string, string>(environment ?? new Dictionary<string, string>())
        {
            ["DCS_URL"] = string.Join(',', cluster.Nodes.Select(node => node.ApiUrl)),
        }, arguments);

    [Fact]
    public Task Switchover_asks_everything_in_patronictls_order() => shared.RunAsync(async cluster =>
    {
        (_, TestNode target) = await cluster.MoveAsync(async (primary, candidate) =>
        {
            string candidates = string.Join(", ", cluster.DataNodes.Where(node => node != primary).Select(node => $"'{node.Name}'"));
            await using PseudoTerminal terminal = Start(cluster, "switchover");
            await terminal.ExpectAsync("Current cluster topology\n+ Cluster: badday (");
            await terminal.AnswerAsync($"Primary [{primary.Name}]: ", "");
            await terminal.AnswerAsync($"Candidate [{candidates}] []: ", candidate.Name);
            await terminal.AnswerAsync("When should the switchover take place (e.g. ", "");
            await terminal.AnswerAsync($"Are you sure you want to switchover cluster {Scope}, demoting current leader {primary.Name}? [y/N]: ", "maybe");
            await terminal.ExpectAsync("Error: invalid input");
            await terminal.AnswerAsync("[y/N]: ", "y");
            await terminal.ExpectAsync($"Successfully switched over to \"{candidate.Name}\"\n+ Cluster: badday (");
            Assert.Equal(0, await terminal.EndAsync());
            Assert.Contains("\u001b[1mLeader", terminal.Raw);
        });
        await cluster.WholeAsync();
        Assert.Equal(target, await cluster.PrimaryAsync());
    });

    [Fact]
    public Task No_answer_changes_nothing() => shared.RunAsync(async cluster =>
    {
        string epoch = await cluster.EpochAsync();
        await using (PseudoTerminal refused = Start(cluster, "restart", Scope, "-r", "replica"))
        {
            await refused.AnswerAsync("When should the restart take place (e.g. ", "");
            await refused.AnswerAsync("Are you sure you want to restart members node", "");
            await refused.ExpectAsync("Error: Aborted restart");
            Assert.Equal(1, await refused.EndAsync());
        }
        await using (PseudoTerminal ended = Start(cluster, "failover"))
        {
            await ended.ExpectAsync("Candidate [");
            await ended.TypeAsync("\u0004"); // Ctrl-D
            await ended.ExpectAsync("Aborted!");
            Assert.Equal(1, await ended.EndAsync());
        }
        await using PseudoTerminal interrupted = Start(cluster, "switchover");
        await interrupted.ExpectAsync("Primary [");
        await interrupted.TypeAsync("\u0003"); // Ctrl-C
        await interrupted.ExpectAsync("Aborted!");
        Assert.Equal(1, await interrupted.EndAsync());
        Assert.Equal(epoch, await cluster.EpochAsync());
    });

    [Fact]
    public Task The_editor_a_colored_diff_and_somebody_who_was_quicker() => shared.RunAsync(async cluster =>
    {
        string editor = Path.Combine(cluster.Root, "editor.sh");
        File.WriteAllText(editor, "#!/bin/sh\nsed -i 's/^maximum_lag_on_failover:.*/maximum_lag_on_failover: 99000000/' \"$1\"\n");
        File.SetUnixFileMode(editor, (UnixFileMode)0b111_101_101);
        await using (PseudoTerminal terminal = Start(cluster, new Dictionary<string, string> { ["EDITOR"] = editor }, "edit-config"))
        {
            await terminal.ExpectAsync("+maximum_lag_on_failover: 99000000");
            await terminal.AnswerAsync("Apply these changes? [y/N]: ", "y");
            await terminal.ExpectAsync("Configuration changed");
            Assert.Equal(0, await terminal.EndAsync());
            Assert.Contains("\u001b[32m+maximum_lag_on_failover: 99000000", terminal.Raw);
        }
        await using (PseudoTerminal slow = Start(cluster, new Dictionary<string, string> { ["NO_COLOR"] = "1" }, "edit-config", "-s",
            "maximum_lag_on_failover=98000000"))
        {
            await slow.ExpectAsync("Apply these changes? [y/N]: ");
            Assert.Equal(200, (await cluster.PatchConfigAsync(new JsonObject { ["maximum_lag_on_failover"] = 104857600 })).Status);
            await slow.TypeAsync("y\n");
            await slow.ExpectAsync("Error: Config modification aborted due to concurrent changes");
            Assert.Equal(1, await slow.EndAsync());
            Assert.DoesNotContain("\u001b[3", slow.Raw);
        }
    });

    [Fact]
    public Task A_watched_list_is_drawn_over_itself() => shared.RunAsync(async cluster =>
    {
        await using PseudoTerminal terminal = Start(cluster, "list", "-w", "0.2");
        for (int i = 0; i < 3; i++) await terminal.ExpectAsync("+ Cluster: badday (");
        await terminal.TypeAsync("\u0003");
        await terminal.EndAsync();
        Assert.Contains("\u001b[2J\u001b[1;1H+ Cluster", terminal.Raw);
        Assert.True(terminal.Raw.Split("\u001b[H+ ").Length > 2, terminal.Raw);
    });

    [Fact]
    public Task Watching_goes_on_when_the_node_dies_that_was_asked() => shared.RunAsync(async cluster =>
    {
        TestNode primary = await cluster.PrimaryAsync(), first = await cluster.ReplicaAsync();
        await using PseudoTerminal terminal = PseudoTerminal.Start(cluster.Root, new Dictionary<string, string> { ["DCS_URL"] = first.ApiUrl }, "watch");
        await terminal.ExpectAsync($"{Scope}: {primary.Name} is the primary on timeline ");
        await terminal.ExpectAsync("1 more voter can fail; 3 of 3 voters are up, 2 are needed");
        await terminal.ExpectAsync("data from node");
        // The client changes to another node if a response takes 250 ms, as the first ones of a managed build can.
        TestNode asked = cluster.Nodes.MaxBy(node => terminal.Text.LastIndexOf($"data from {node.Name}", StringComparison.Ordinal))!;
        asked.KillAgent();
        await terminal.ExpectAsync("one more failure would lose the quorum; 2 of 3 voters are up");
        await terminal.ExpectAsync($"{asked.Name}: the REST API does not respond");
        asked.Start();
        await terminal.ExpectAsync("3 of 3 voters are up");
        await terminal.TypeAsync("q");
        Assert.Equal(0, await terminal.EndAsync());
        await cluster.WholeAsync();
    });

    [Theory]
    [InlineData("q", 0)]
    [InlineData("\u0003", 0)]
    [InlineData("", ProcessControl.SigTerm)]
    [InlineData("", ProcessControl.SigInt)]
    public Task Watching_leaves_the_terminal_as_it_was(string keys, int signal) => shared.RunAsync(async cluster =>
    {
        await using PseudoTerminal terminal = Start(cluster, "watch");
        await terminal.ExpectAsync("q: quit | data from");
        if (signal == 0) await terminal.TypeAsync(keys);
        else terminal.Signal(signal);
        Assert.Equal(0, await terminal.EndAsync());
        string raw = terminal.Raw;
        Assert.True(raw.IndexOf("\u001b[?1049h", StringComparison.Ordinal) < raw.IndexOf(Scope, StringComparison.Ordinal), raw);
        // Back on the ordinary screen with a cursor, and nothing drawn behind that.
        Assert.EndsWith("\u001b[?1049l", raw);
        Assert.True(raw.LastIndexOf("\u001b[?25h", StringComparison.Ordinal) > raw.LastIndexOf("\u001b[?25l", StringComparison.Ordinal), raw);
        Assert.True(raw.LastIndexOf("\u001b[?1l", StringComparison.Ordinal) > raw.LastIndexOf("\u001b[?1h", StringComparison.Ordinal), raw);
    });

    /// <summary>In pause nobody is demoted: left behind, the wish would stop the primary when the pause is over.</summary>
    [Fact]
    public Task Whoever_interrupts_a_demotion_takes_it_back() => shared.RunAsync(async cluster =>
    {
        TestNode primary = await cluster.PrimaryAsync();
        Assert.Equal(200, (await cluster.PatchConfigAsync(new JsonObject { ["pause"] = true })).Status);
        await using PseudoTerminal terminal = Start(cluster, "demote-cluster", Scope, "--host", "127.0.0.1", "--port", "1", "--force");
        await terminal.ExpectAsync("leader role: primary");
        await terminal.TypeAsync("\u0003");
        await terminal.ExpectAsync("the configuration was reverted");
        Assert.Equal(1, await terminal.EndAsync());
        // The command may have asked a member that applies the Raft log sooner.
        await Wait.UntilAsync("the primary to follow nobody", async () => (string?)(await primary.GetAsync("/site")).Json!["follows"] == "nobody");
        Assert.Equal(200, (await cluster.PatchConfigAsync(new JsonObject { ["pause"] = null })).Status);
    });

    [Fact]
    public Task Reinit_asks_whom_and_shows_its_progress() => shared.RunAsync(async cluster =>
    {
        TestNode replica = await cluster.ReplicaAsync();
        // A small cluster is copied within one look at its progress.
        var slow = new JsonObject { ["basebackup"] = new JsonObject { ["max-rate"] = "8M" }, ["parameters"] = new JsonObject { ["work_mem"] = "5MB" } };
        Assert.Equal(200, (await cluster.PatchConfigAsync(new JsonObject { ["postgresql"] = slow })).Status);
        // The replica takes both at once, and only one of them can be seen.
        await Wait.UntilAsync("the replica to have taken the configuration", async () => await replica.TrySqlAsync("SHOW work_mem") is "5MB");
        await using PseudoTerminal terminal = Start(cluster, "reinit", Scope, "--wait");
        await terminal.AnswerAsync("Which member do you want to reinitialize [", replica.Name);
        await terminal.AnswerAsync($"Are you sure you want to reinitialize members {replica.Name}? [y/N]: ", "y");
        await terminal.ExpectAsync($"Success: reinitialize for member {replica.Name}");
        await terminal.ExpectAsync($"Waiting for reinitialize to complete on: {replica.Name}");
        await terminal.ExpectAsync($"{replica.Name}: cloning from node"); // The bar.
        await terminal.ExpectAsync($"Reinitialize is completed on: {replica.Name}");
        Assert.Equal(0, await terminal.EndAsync());
        Assert.EndsWith("\u001b[?25h", terminal.Raw[..(terminal.Raw.LastIndexOf("\u001b[?25h", StringComparison.Ordinal) + 6)]); // The cursor is back.
        var usual = new JsonObject { ["basebackup"] = null, ["parameters"] = new JsonObject { ["work_mem"] = null } };
        Assert.Equal(200, (await cluster.PatchConfigAsync(new JsonObject { ["postgresql"] = usual })).Status);
    });

    [Fact]
    public Task A_password_is_asked_for_and_not_shown() => shared.RunAsync(async cluster =>
    {
        await using PseudoTerminal terminal = Start(cluster, "query", "-U", "postgres", "-d", "postgres", "--password", "-c", "SELECT 42 AS answer");
        await terminal.AnswerAsync("Password: ", TestCluster.SuperuserPassword);
        await terminal.ExpectAsync("answer\n42\n");
        Assert.Equal(0, await terminal.EndAsync());
        Assert.DoesNotContain(TestCluster.SuperuserPassword, terminal.Raw);
    });
}
