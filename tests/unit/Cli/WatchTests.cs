using System.Collections.Immutable;
using System.Text.RegularExpressions;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Watching;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Values;
using Patroni.Raft.UnitTests.Api;
using Xunit;

namespace Patroni.Raft.UnitTests.Cli;

/// <summary>What <c>watch</c> draws of the answers that the API really gives; Golden/screens has the windows.</summary>
public sealed partial class WatchTests : IAsyncLifetime
{
    private static readonly WindowSize Usual = new(100, 26);
    private ApiFixture api = null!;
    private ClusterClient client = null!;
    private ClusterWatcher watcher = null!;

    public async Task InitializeAsync()
    {
        api = await ApiFixture.StartAsync();
        client = new(
            new ClusterDiscovery(new Dictionary<string, string>(), new LocalNodes("/nowhere", "/nowhere")).Find(
                new(null, $"http://127.0.0.1:{api.Host.Port}", false)), false, static _ => { })
        { ElectionPatience = TimeSpan.Zero };
        watcher = new(client);
    }

    public async Task DisposeAsync()
    {
        client.Dispose();
        await api.DisposeAsync();
    }

    /// <summary>A look, with nodes that answer under addresses which only exist here.</summary>
    private async Task<ClusterSight> LookAsync(params string[] answering)
    {
        ClusterSight seen = await watcher.LookAsync(CancellationToken.None);
        // A look waits for the voters only for a moment, which may be too short on a busy machine: then a later one has their answers.
        for (int i = 0; i < 300 && seen.Voters.IsEmpty; i++) seen = await watcher.LookAsync(CancellationToken.None);
        Assert.Equal(["node0", "node1", "node2"], seen.Voters.Select(static voter => voter.Name));
        // The age grows with the real clock, and its length must not decide where a line wraps.
        string headline = Ages().Replace(seen.Now.Headline!, "for (long) s");
        return seen with
        {
            Explained = seen.Explained with { Now = seen.Now with { Headline = headline } },
            Lags = [],
            ToldBy = seen.Voters.First(voter => answering.Contains(voter.Name)).Api!,
            Voters = [.. seen.Voters.Select(
                voter => voter with
                    { Status = !answering.Contains(voter.Name)
                        ? null
                        : voter.Name == seen.State.Leader?.Value
                            ? new AgentStatus()
                            : new AgentStatus(Upstream: seen.State.Leader?.Value ?? "") })],
        };
    }

    private static string Draw(ClusterSight sight, WindowSize size, string? trouble = null, long afterMs = 1700, bool colors = false)
    {
        string picture = new WatchPicture(size, colors).Draw(sight, trouble, (sight.Lease?.SeenMs ?? 0) + afterMs);
        string[] lines = picture.Split('\n');
        Assert.Equal(size.Height, lines.Length);
        Assert.All(lines, line => Assert.True(colors || line.Length < size.Width, line));
        return picture;
    }

    private static void MustBe(string name, string picture) =>
        RepositoryFiles.MustBe($"tests/unit/Cli/Golden/screens/{name}.txt",
            string.Concat(Ages().Replace(picture, "for (long) s").Split('\n').Select(static line => line.TrimEnd() + "\n")));

    [GeneratedRegex("for [0-9]{5,}[0-9.]+ s")]
    private static partial Regex Ages();

    [Fact]
    public async Task A_member_that_was_taken_out_of_use_says_by_whom()
    {
        Assert.Equal(200, (await api.SendAsync("POST", "/maintenance/node2", null, ("Raft-Reason", "new%20disk"), ("Raft-Login", "ann@desk"))).Status);
        Assert.Contains("node2: in maintenance by ann@desk: new disk", Draw(await LookAsync("node0", "node1", "node2"), Usual));
    }

    [Fact]
    public void Nothing_is_lost_of_a_word_that_is_wider_than_the_window()
    {
        string word = string.Concat(Enumerable.Range(10, 20));
        string[] lines = [.. ScreenText.Wrap("12:00  ", $"changed to {word} now", 20)];
        Assert.All(lines, static line => Assert.InRange(line.Length, 1, 20));
        Assert.Equal($"changedto{word}now", string.Concat(lines.Select(static line => line[7..])).Replace(" ", "", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_whole_cluster()
    {
        ClusterSight sight = await LookAsync("node0", "node1", "node2");
        long[] behind = [0, 0, 200_000, 3_000_000, 40_000_000, 90_000_000, 20_000_000, 0];
        MustBe(
            "whole", Draw(
                sight with
                {
                    Lags = [.. behind.Select(
                        static bytes => new LagSample(ImmutableSortedDictionary<string, long>.Empty.Add("node1", 0).Add("node2", bytes)))]
                }, Usual));
    }

    [Fact]
    public async Task A_lost_primary()
    {
        ClusterSight sight = await LookAsync("node1", "node2");
        Assert.Contains("expired 2.0 s ago", Draw(sight, Usual, afterMs: 12_000));
        api.Node.Change(snapshot => snapshot with { LeaseAtMs = api.Node.NowMs - 8_000 });
        Assert.StartsWith("lab: node0 has not renewed its lease for 8 s", Draw(await LookAsync("node1", "node2"), Usual));
        api.Node.Change(static snapshot => snapshot with { LeaseAtMs = 0 });
        api.Node.Cluster.ClockMs += 20_000;
        api.Node.Do(new ExpireLeader(api.Node.Cluster.Lease.Epoch, api.Node.Cluster.Lease.LastRenewalIndex, false, new("node2")));
        api.Node.Do(new ExpireMember(new("node0"), api.Node.Cluster.State.Members[new("node0")].LastTouchIndex));
        MustBe("vacant", Draw(await LookAsync("node1", "node2"), Usual));
        RecordedCluster.TakeOver(api.Node, new("node1"));
        MustBe("taken-over", Draw(await LookAsync("node1", "node2"), Usual));
    }

    [Fact]
    public async Task Next_step_without_a_member_is_shown()
    {
        api.Node.Do(new PatchConfig("""{"pause":true}""", 0));
        api.Node.Do(new ExpireLeader(api.Node.Cluster.Lease.Epoch, api.Node.Cluster.Lease.LastRenewalIndex, false, new("node2")));
        Assert.Contains("run: patroni-raft resume", Draw(await LookAsync("node1", "node2"), Usual));
    }

    [Fact]
    public async Task Any_window()
    {
        ClusterSight sight = await LookAsync("node0", "node1", "node2");
        MustBe("narrow", Draw(sight, new(60, 16)));
        for (int width = 21; width < 120; width += 7)
        {
            for (int height = 1; height < 40; height += 3)
                Draw(sight, new(width, height), "no node can be reached: http://127.0.0.1:8008 (Connection refused)");
        }
    }

    [Fact]
    public async Task Without_anybody_who_answers_the_past_is_called_the_past()
    {
        ClusterSight sight = await LookAsync("node0", "node1", "node2");
        Assert.StartsWith("lab: This view is out of date. no node can be reached", Draw(sight, Usual, "no node can be reached"));
    }

    [Fact]
    public async Task Colors_change_no_place()
    {
        ClusterSight sight = await LookAsync("node0", "node1");
        string colored = Draw(sight, Usual, colors: true);
        Assert.Contains("\u001b[32m", colored);
        Assert.Equal(Draw(sight, Usual), Regex.Replace(colored, "\u001b\\[[0-9]*m", ""));
    }

    [Fact]
    public async Task The_lease_runs_until_its_renewal_is_seen()
    {
        ClusterSight first = await LookAsync("node0");
        Assert.Same(first.Lease, (await LookAsync("node0")).Lease);
        api.Node.Do(new RenewLeader(api.Node.Cluster.Lease.Epoch, new("node0"), 20_000, false, RecordedCluster.Position, []));
        Assert.NotSame(first.Lease, (await LookAsync("node0")).Lease);
    }

    [Fact]
    public void Nothing_that_is_told_moves_the_cursor() =>
        Assert.Equal(["- a [2J b", "  longword"], ScreenText.Wrap("- ", "a\u001b[2J\nb longword", 10));
}
