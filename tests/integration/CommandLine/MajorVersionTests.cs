using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.CommandLine;

/// <summary>
/// A section of <c>docs/upgrades.md</c>, word by word: a cluster moves from PostgreSQL 15 to 17 with its rows and its dynamic configuration, and goes back to
/// the data that it had, as the section says.
/// </summary>
public sealed class MajorVersionTests
{
    private const string Heading = "\n## PostgreSQL major upgrade\n", Stop = "\n2. ";

    [Fact]
    public async Task A_cluster_moves_to_a_new_major_version_as_the_page_says_and_back()
    {
        string page = await File.ReadAllTextAsync(RunbookTests.PathOf("upgrades.md"));
        int begin = page.IndexOf(Heading, StringComparison.Ordinal);
        Assert.True(begin > 0, $"the page has no '{Heading.Trim()}'");
        int end = page.IndexOf("\n## ", begin + Heading.Length, StringComparison.Ordinal), stop = page.IndexOf(Stop, begin, StringComparison.Ordinal);
        Assert.True(stop > begin && end > stop, $"the section has no '{Stop.Trim()}', or is the last one");

        await using var cluster = new TestCluster(ClusterOptions.Calm with { Scope = "main" });
        using var product = new ProductOnPath("patroni-raft");
        await using var systemd = new SystemctlStandIn(product.Directory, (machine, verb, _) => DoAsync(cluster, cluster[machine], verb));
        await PrepareAsync(cluster, product);
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            // The first member of the section is the primary.
            if (await cluster.PrimaryAsync() != cluster.Nodes[0]) await cluster.SwitchOverAsync();
            await cluster.WholeAsync();
            await cluster.Nodes[0].SqlAsync("CREATE TABLE kept AS SELECT generate_series(1, 1000) AS id");
            JsonNode patch = JsonNode.Parse("""{"postgresql": {"parameters": {"work_mem": "7MB"}}}""")!;
            Assert.Equal(200, (await cluster.PatchConfigAsync(patch)).Status);
            await RunsAsync(cluster, 15);
            string[] lives = [.. cluster.Nodes.Select(static node => node.Life)];

            await WalkAsync(cluster, product, page, begin..end, isBack: false);
            await RunsAsync(cluster, 17);
            await cluster.Nodes[0].SqlAsync("DROP TABLE kept");

            await WalkAsync(cluster, product, page, stop..end, isBack: true);
            await RunsAsync(cluster, 15);
            // Nobody was copied anew.
            Assert.Equal(lives, cluster.Nodes.Select(static node => node.Life));
        });
    }

    /// <summary>Programs and data are at places that have the version in their names, as the page's have.</summary>
    private static async Task PrepareAsync(TestCluster cluster, ProductOnPath product)
    {
        foreach (int major in new[] { 15, 17 })
        {
            string programs = Directory.CreateDirectory(Path.Combine(cluster.Root, "postgresql", $"{major}")).FullName;
            Directory.CreateSymbolicLink(Path.Combine(programs, "bin"), await OtherPostgres.BinariesAsync(major));
        }
        cluster.Document["postgresql"]!["bin_dir"] = Path.Combine(cluster.Root, "postgresql", "15", "bin");
        foreach (TestNode node in cluster.Nodes)
        {
            node.DataDirectory = Path.Combine(node.Directory, "postgresql", "15", "main-ha");
            cluster.Document["nodes"]![node.Name]!["postgresql"]!["data_dir"] = node.DataDirectory;
            await File.WriteAllTextAsync(PgBackRestFile(cluster, node), $"[main]\npg1-path={node.DataDirectory}\n");
        }
        cluster.WriteFile();
        string settings = Directory.CreateDirectory(Path.Combine(product.Directory, ".config", "patroni")).FullName;
        File.Copy(cluster.File, Path.Combine(settings, "patronictl.yaml"));
    }

    /// <summary>Waits until every member runs that version, and has the rows and the configuration of the beginning.</summary>
    private static async Task RunsAsync(TestCluster cluster, int major)
    {
        const string Sql = "SELECT current_setting('server_version_num')::int / 10000 || ' ' || current_setting('work_mem') || ' ' || count(*) FROM kept";
        await cluster.WholeAsync();
        Assert.Same(cluster.Nodes[0], await cluster.PrimaryAsync());
        foreach (TestNode node in cluster.Nodes)
            await Wait.UntilAsync($"the rows and settings on {node.Name}", async () => await node.TrySqlAsync(Sql) as string == $"{major} 7MB 1000");
    }

    /// <summary>Types the commands of a part. The way back is the same without what makes the new data, and with the versions exchanged.</summary>
    private static async Task WalkAsync(TestCluster cluster, ProductOnPath product, string page, Range range, bool isBack)
    {
        int linesBefore = page[..range.Start.GetOffset(page.Length)].Count(static c => c == '\n');
        foreach ((bool isEverywhere, IReadOnlyList<RunbookStep> steps) in Runbook.Blocks(page[range]))
        {
            if (isBack && steps.Any(static step => step.Command.Contains("pg_upgrade", StringComparison.Ordinal))) continue;
            foreach (TestNode node in isEverywhere ? cluster.Nodes : [cluster.Nodes[0]])
            {
                foreach (RunbookStep step in steps)
                {
                    string command = CommandOn(cluster, node, isBack ? Exchanged(step.Command) : step.Command);
                    (int code, string shown) = await RunbookTests.BashAsync(command, product);
                    string place = $"upgrades.md:{linesBefore + step.Line}, {node.Name}: '{step.Command}'";
                    Assert.True(code == 0, $"{place} ended with {code}: {shown}");
                    if (step.Output.Count > 0 && Runbook.Difference(step.Output, shown) is { } difference)
                        Assert.Fail($"{place} shows something else.\n{difference}\nall of it:\n{shown}");
                }
            }
        }
    }

    private static string PgBackRestFile(TestCluster cluster, TestNode node) =>
        Path.Combine(cluster.Root, node.Name + ".pgbackrest.conf");

    private static string Exchanged(string command) => command.Replace("/15/", "/former/", StringComparison.Ordinal)
        .Replace("/17/", "/15/", StringComparison.Ordinal).Replace("/former/", "/17/", StringComparison.Ordinal);

    /// <summary>A command as on a machine of its own, with PostgreSQL at its usual place. One file describes all nodes: its first edit is for all.</summary>
    private static string CommandOn(TestCluster cluster, TestNode node, string command)
    {
        string machine = $"export {SystemctlStandIn.Machine}={node.Name} LC_ALL=C PGHOST='{cluster.Root}' PGPORT={node.PostgresPort} PGUSER=postgres\n";
        return machine + command.Replace("/usr/lib/postgresql/", $"{cluster.Root}/postgresql/", StringComparison.Ordinal)
            .Replace("/var/lib/postgresql/", $"{node.Directory}/postgresql/", StringComparison.Ordinal)
            .Replace("/etc/pgbackrest.conf", PgBackRestFile(cluster, node), StringComparison.Ordinal)
            .Replace("/etc/patroni-raft/main.yml", cluster.File, StringComparison.Ordinal);
    }

    private static async Task DoAsync(TestCluster cluster, TestNode node, string verb)
    {
        if (verb == "stop")
        {
            node.SignalAgent(ProcessControl.SigTerm);
            Assert.Equal(0, await node.AgentExitAsync());
            return;
        }
        JsonNode file = JsonNode.Parse(await File.ReadAllTextAsync(cluster.File))!;
        node.DataDirectory = file["nodes"]![node.Name]!["postgresql"]!["data_dir"]!.ToString();
        // With a stale pg1-path, pgBackRest's replica method would overwrite the data of the other version.
        Assert.Contains($"pg1-path={node.DataDirectory}", await File.ReadAllLinesAsync(PgBackRestFile(cluster, node)));
        node.Start();
        // A unit has started when its API answers.
        await Wait.UntilAsync($"{node.Name} to answer", async () => (await node.GetAsync("/patroni")).Status != 0);
    }
}
