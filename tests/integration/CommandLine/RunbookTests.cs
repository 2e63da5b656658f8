using System.Diagnostics;
using System.Text.RegularExpressions;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.CommandLine;

/// <summary>
/// <c>docs/runbook.md</c>, word by word: bash runs its commands in their order against a real cluster, with the product as
/// <c>patronictl</c> and <c>patroni-raft</c> in the path, and every output that the document shows is compared.
/// </summary>
public sealed partial class RunbookTests
{
    private const int SecondsPerCommand = 180;

    /// <summary>The runbook, or the document that RUNBOOK_FILE names: for writing the outputs of docs/cli.md.</summary>
    private static string Document => Environment.GetEnvironmentVariable("RUNBOOK_FILE") is { Length: > 0 } other ? other : PathOf("runbook.md");

    /// <summary>A page of the documentation.</summary>
    internal static string PathOf(string page) => Path.Combine(Environment.GetEnvironmentVariable("PATRONI_RAFT_ROOT") ?? FindRoot(), "docs", page);

    [Fact]
    public async Task Every_command_of_the_runbook_does_what_it_says()
    {
        string document = await File.ReadAllTextAsync(Document);
        IReadOnlyList<RunbookStep> steps = Runbook.Read(document);
        Assert.True(steps.Count > 20, $"{Document} has {steps.Count} commands only");
        var outputs = new Dictionary<int, string>();
        await using var cluster = new TestCluster(new() { Scope = "main", Ttl = 10, LoopWait = 1, RetryTimeout = 1.5 });
        using var product = new ProductOnPath("patronictl", "patroni-raft");
        await using var systemd = new SystemctlStandIn(product.Directory, (_, verb, unit) => DoAsync(verb, cluster[unit[(unit.IndexOf('@') + 1)..]]));
        string settings = Directory.CreateDirectory(Path.Combine(product.Directory, ".config", "patroni")).FullName;
        File.Copy(cluster.File, Path.Combine(settings, "patronictl.yaml"));
        File.Copy(cluster.File, Path.Combine(product.Directory, "main.json"));
        await cluster.RunAsync(async () =>
        {
            foreach (RunbookStep step in steps)
            {
                (int code, string output, string? difference) = await StepAsync(step, product);
                outputs[step.Line] = output;
                Assert.True(code == 0, $"runbook.md:{step.Line}: '{step.Command}' ended with {code}: {output}");
                if (difference is not null)
                    Assert.Fail($"runbook.md:{step.Line}: '{step.Command}' shows something else.\n{difference}\nall of it:\n{output}");
            }
        });
        // For whoever changes the document: the same text with what was really printed.
        if (Environment.GetEnvironmentVariable("RUNBOOK_OUT") is { Length: > 0 } target)
            await File.WriteAllTextAsync(target, Runbook.Rewrite(document, outputs));
    }

    /// <summary>
    /// Runs a step; with how its output differs from what the document shows, or null. What only asks is asked again while it differs: when the machine is busy
    /// another node may answer, which hears of a change a moment later.
    /// </summary>
    internal static async Task<(int Code, string Output, string? Difference)> StepAsync(RunbookStep step, ProductOnPath product)
    {
        for (var watch = Stopwatch.StartNew(); ; await Task.Delay(200))
        {
            (int code, string output) = await BashAsync(step.Command, product);
            bool isCompared = step.Output.Count > 0 && Environment.GetEnvironmentVariable("RUNBOOK_OUT") is null;
            string? difference = isCompared ? Runbook.Difference(step.Output, output) : null;
            if (code != 0 || difference is null || !Question().IsMatch(step.Command) || watch.Elapsed > TimeSpan.FromSeconds(30))
                return (code, output, difference);
        }
    }

    internal static Task<(int Code, string Output)> BashAsync(string command, ProductOnPath product) => product.BashAsync(command, SecondsPerCommand);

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
