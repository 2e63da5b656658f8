using System.Diagnostics;
using System.Text.RegularExpressions;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.CommandLine;

/// <summary>
/// Runs the commands of <c>docs/maintenance.md</c> and then <c>docs/troubleshooting.md</c> against one real cluster,
/// and compares every output that the pages show.
/// </summary>
public sealed partial class RunbookTests
{
    private const int SecondsPerCommand = 180;

    /// <summary>Bootstraps the cluster that the pages assume, with node1 as the primary.</summary>
    private const string Bootstrap = """
        ```console
        $ patroni-raft --validate-config main.json --name node1
        The configuration of node1 is valid.
        $ systemctl start patroni-raft@node1 patroni-raft@node2 patroni-raft@node3
        $ until [ "$(patronictl list -f tsv 2>/dev/null | grep -c streaming)" = 2 ]; do sleep 1; done
        $ patronictl list -f tsv | grep -q 'node1.*Leader' || patronictl switchover main --candidate node1 --force
        $ until [ "$(patronictl list -f tsv | grep -c streaming)" = 2 ]; do sleep 1; done
        $ patronictl list -f tsv | cut -f 2,4,5 | tr '\t' ' '
        Member Role State
        node1 Leader running
        node2 Replica streaming
        node3 Replica streaming
        $ patroni-raft raft status | tail -n 1 | cut -d. -f1
        Quorum: 3 of 3 voters respond, 2 votes are needed; 1 more voter can fail
        ```
        """;

    /// <summary>A page of the documentation.</summary>
    internal static string PathOf(string page) => Path.Combine(Environment.GetEnvironmentVariable("PATRONI_RAFT_ROOT") ?? FindRoot(), "docs", page);

    [Fact]
    public async Task Every_command_of_the_runbook_does_what_it_says()
    {
        await using var cluster = new TestCluster(new() { Scope = "main", Ttl = 10, LoopWait = 1, RetryTimeout = 1.5 });
        using var product = new ProductOnPath("patronictl", "patroni-raft");
        await using var systemd = new SystemctlStandIn(product.Directory, (_, verb, unit) => DoAsync(verb, cluster[unit[(unit.IndexOf('@') + 1)..]]));
        string settings = Directory.CreateDirectory(Path.Combine(product.Directory, ".config", "patroni")).FullName;
        File.Copy(cluster.File, Path.Combine(settings, "patronictl.yaml"));
        File.Copy(cluster.File, Path.Combine(product.Directory, "main.json"));
        await cluster.RunAsync(async () =>
        {
            await WalkAsync(nameof(Bootstrap), Bootstrap, product);
            foreach ((string page, int minimum) in new[] { ("maintenance.md", 20), ("troubleshooting.md", 10) })
            {
                // Runbooks written for Patroni must keep working, so the commands run under Patroni's program name.
                string document = await File.ReadAllTextAsync(PathOf(page));
                string renamed = document.Replace("$ patroni-raft ", "$ patronictl ", StringComparison.Ordinal);
                Dictionary<int, string> outputs = await WalkAsync(page, renamed, product);
                Assert.True(outputs.Count >= minimum, $"{page} has only {outputs.Count} commands");
                // RUNBOOK_OUT names a directory that receives the pages with the real outputs.
                if (Environment.GetEnvironmentVariable("RUNBOOK_OUT") is { Length: > 0 } target)
                    await File.WriteAllTextAsync(Path.Combine(target, page), Runbook.Rewrite(document, outputs));
            }
        });
    }

    /// <summary>Runs every command of a page, and returns the outputs by line number.</summary>
    private static async Task<Dictionary<int, string>> WalkAsync(string page, string document, ProductOnPath product)
    {
        var outputs = new Dictionary<int, string>();
        foreach (RunbookStep step in Runbook.Read(document))
        {
            (int code, string output, string? difference) = await StepAsync(step, product);
            outputs[step.Line] = output;
            Assert.True(code == 0, $"{page}:{step.Line}: '{step.Command}' ended with {code}: {output}");
            if (difference is not null)
                Assert.Fail($"{page}:{step.Line}: '{step.Command}' shows something else.\n{difference}\nall of it:\n{output}");
        }
        return outputs;
    }

    /// <summary>
    /// Runs a step; with how its output differs from what the document shows, or null. What only asks is asked again while it differs: when the machine is busy
    /// another node may answer, which hears of a change a moment later.
    /// </summary>
    internal static async Task<(int Code, string Output, string? Difference)> StepAsync(
        RunbookStep step, ProductOnPath product, Dictionary<string, string>? variables = null)
    {
        for (var watch = Stopwatch.StartNew(); ; await Task.Delay(200))
        {
            (int code, string output) = await BashAsync(step.Command, product, variables);
            bool isCompared = step.Output.Count > 0 && Environment.GetEnvironmentVariable("RUNBOOK_OUT") is null;
            string? difference = isCompared ? Runbook.Difference(step.Output, output) : null;
            if (code != 0 || difference is null || !Question().IsMatch(step.Command) || watch.Elapsed > TimeSpan.FromSeconds(30))
                return (code, output, difference);
        }
    }

    internal static Task<(int Code, string Output)> BashAsync(
        string command, ProductOnPath product, Dictionary<string, string>? variables = null) =>
        product.BashAsync(command, SecondsPerCommand, variables);

    /// <summary>
    /// The three "machines" are one, and a unit is an agent of the test's cluster: start, stop, restart, and kill (which systemd does to all processes of a
    /// unit, PostgreSQL's among them).
    /// </summary>
    private static async Task DoAsync(string verb, TestNode node)
    {
        if (verb == "kill") node.Crash();
        if (verb is "stop" or "restart" && node.AgentRuns)
        {
            node.SignalAgent(ProcessControl.SigTerm);
            await node.AgentExitAsync();
        }
        if (verb is not ("start" or "restart")) return;
        node.Start();
        // As the unit does, whose type is notify.
        if (verb == "restart") await Wait.UntilAsync($"{node.Name} to be ready", async () => (await node.GetAsync("/patroni")).Status != 0);
    }

    [GeneratedRegex(@"^(patronictl|patroni-raft)( -c \S+)? (list|history|raft status|dr status)\b")]
    private static partial Regex Question();

    private static string FindRoot()
    {
        string? at = AppContext.BaseDirectory;
        while (at is not null && !File.Exists(Path.Combine(at, "Patroni.Raft.sln"))) at = Path.GetDirectoryName(at);
        return at ?? throw new InvalidOperationException("no directory above holds Patroni.Raft.sln");
    }
}
