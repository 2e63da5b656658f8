using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.CommandLine;

/// <summary>
/// <c>docs/migration.md</c>, the way over to other machines, word by word: a new cluster follows one of the distribution's Patroni, takes over from it, and
/// gives back. Nothing that was acknowledged is lost either way.
/// </summary>
public sealed class OtherMachinesTests
{
    private const string Over = "## Migrate to other machines", Following = "Point the clients", Back = "### Return to the old machines";

    [Fact]
    public async Task A_new_cluster_follows_one_of_Patroni_takes_over_and_gives_back()
    {
        string page = await File.ReadAllTextAsync(RunbookRunner.PathOf("migration.md"));
        int over = page.IndexOf(Over, StringComparison.Ordinal), following = page.IndexOf(Following, StringComparison.Ordinal);
        int back = page.IndexOf(Back, StringComparison.Ordinal);
        Assert.True(over > 0 && following > over && back > following, "the page has lost its parts");

        await using var old = new TestCluster(new() { Scope = "sales", DataNodes = 2 });
        await using var patroni = new PatroniAgents(old, isSynchronous: false);
        await using var next = new TestCluster(SecondSite.Options(SecondSite.Behind(old), nodes: 2));
        using var product = new ProductOnPath("patroni-raft");
        try
        {
            await old.RunAsync(() => next.RunAsync(async () =>
            {
                foreach (TestNode node in old.Nodes) patroni.Start(node);
                await patroni.WholeAsync();
                foreach (TestNode node in next.Nodes) node.Start();
                TestNode primary = await old.PrimaryAsync();

                await using Writer before = await Writer.StartAsync(old);
                await before.MoreAsync(50);
                await WalkAsync(over..following, primary);
                TestNode leader = await next.PrimaryAsync();
                await HasAllAsync(leader, before);

                await WalkAsync(following..back, leader);
                await using Writer after = await Writer.StartAsync(next);
                await after.MoreAsync(50);
                await WalkAsync(back.., await old.StandbyLeaderAsync());
                await HasAllAsync(await old.PrimaryAsync(), after);
                await next.FollowsAsync();
                await next.ReceivesAsync(old);
            }));
        }
        catch (ScenarioFailedException e)
        {
            throw new ScenarioFailedException($"{e.Message}\n{patroni.Describe()}", e);
        }

        // The server is the one whose data directory or address the commands of this part name.
        async Task WalkAsync(Range part, TestNode server)
        {
            var variables = new Dictionary<string, string> { ["HOST"] = "127.0.0.1", ["PORT"] = $"{server.PostgresPort}" };
            (string OfPage, string Here)[] places =
            [
                ("/etc/patroni/config.yml", PatroniAgents.FileOf(old.Nodes[0])), ("/etc/patroni-raft/main.yml", next.File), ("/var/lib/postgresql/15/main", server.DataDirectory),
            ];
            int linesBefore = page[..part.Start.GetOffset(page.Length)].Count(static c => c == '\n');
            IReadOnlyList<RunbookStep> steps = Runbook.Read(page[part]);
            Assert.NotEmpty(steps);
            foreach (RunbookStep step in steps)
            {
                string command = places.Aggregate(step.Command, static (text, place) => text.Replace(place.OfPage, place.Here, StringComparison.Ordinal));
                (int code, string shown) = await RunbookRunner.BashAsync(command, product, variables);
                string place = $"migration.md:{linesBefore + step.Line}: '{step.Command}'";
                Assert.True(code == 0, $"{place} ended with {code}: {shown}");
                if (step.Output.Count > 0 && Runbook.Difference(step.Output, shown) is { } difference) Assert.Fail($"{place} shows something else.\n{difference}\nall of it:\n{shown}");
            }
        }
    }

    /// <summary>Ends a client, and looks for everything that it was told is there.</summary>
    private static async Task HasAllAsync(TestNode node, Writer writer)
    {
        await writer.StopAsync();
        string rows = string.Join(',', writer.AcknowledgedRows);
        Assert.Equal((long)writer.AcknowledgedRows.Count, await node.SqlAsync($"SELECT count(*) FROM written WHERE id = ANY ('{{{rows}}}')"));
    }
}
