using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Patroni.Raft.IntegrationTests.Api;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Sandbox;

/// <summary>The command of docs/sandbox.md finds each bug of payments.cjs, and passes the correct version.</summary>
public sealed class ClientBugTests : IDisposable
{
    private static readonly Series<int> CorrectRuns = new("client", Enumerable.Range(1, 10), static seed => $"correct/{seed}");

    private static readonly Series<(string Bug, int Seed)> BugRuns = new("client",
        from bug in new[] { "pays-twice", "stale-pool", "no-timeout" } from seed in Enumerable.Range(1, 10) select (bug, seed),
        static run => $"{run.Bug}/{run.Seed}");

    private readonly SandboxProject project = new();

    public static TheoryData<int> Seeds => [.. CorrectRuns.Chosen];

    public static IEnumerable<object[]> Bugs => BugRuns.Chosen.Select(static run => new object[] { run.Bug, run.Seed });

    public void Dispose() => project.Dispose();

    [Theory]
    [Series(nameof(CorrectRuns))]
    [MemberData(nameof(Seeds))]
    public async Task Correct_client_passes(int seed)
    {
        BackgroundProgram sandbox = Start("correct", seed, hangs: false);
        await sandbox.EndsWithAsync(0);
        Assert.Matches(@"(?m)^([1-9]\d*) invoices, \1 payments", sandbox.Output);
        Assert.Contains("Retrying:", sandbox.Output);
    }

    [Theory]
    [Series(nameof(BugRuns))]
    [MemberData(nameof(Bugs))]
    public async Task Bug_is_found(string bug, int seed)
    {
        bool hangs = bug != "pays-twice";
        BackgroundProgram sandbox = Start(bug, seed, hangs);
        await sandbox.EndsWithAsync(1);
        JsonNode run = project.Report["runs"]![0]!;
        Assert.Equal(hangs ? "command_timeout" : "command_failed", (string?)run["failure"]!["code"]);
        Assert.Equal(3, run["faults"]!.AsArray().Count);
        if (hangs) return;
        Match counts = Regex.Match(sandbox.Output, @"(\d+) invoices, (\d+) payments");
        Assert.True(counts.Success && int.Parse(counts.Groups[2].Value) > int.Parse(counts.Groups[1].Value), sandbox.Output);
    }

    private BackgroundProgram Start(string version, int seed, bool hangs)
    {
        string manual = ManualBlocks.Of("sandbox.md", "sh").Single(static block => block.Contains("payments.cjs", StringComparison.Ordinal));
        string options = manual[..manual.IndexOf(" -- ", StringComparison.Ordinal)];
        // A client that is expected to end gets the default timeout, because the machine may be overloaded.
        if (!hangs) options = Regex.Replace(options, @"--timeout \d+", "");
        // The short timeout must not apply to the start of Node.js, so only lost-ack waits for the client.
        else options = options.Replace("--wait-ready", "");
        return project.Start($"{options} --seed {seed} --no-shrink --json report.json -- "
            + $"\"${{SANDBOX_TEST_NODE:-node}}\" '{Repository.Root}/docs/examples/payments.cjs' {version}");
    }
}
