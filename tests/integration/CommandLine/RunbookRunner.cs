using System.Diagnostics;
using System.Text.RegularExpressions;
using Patroni.Raft.IntegrationTests.Cluster.Harness;

namespace Patroni.Raft.IntegrationTests.CommandLine;

/// <summary>Runs the commands of a page of the manual, and compares their output with the page.</summary>
internal static partial class RunbookRunner
{
    private const int SecondsPerCommand = 180;

    /// <summary>A page of the documentation.</summary>
    internal static string PathOf(string page) => Path.Combine(Environment.GetEnvironmentVariable("PATRONI_RAFT_ROOT") ?? FindRoot(), "docs", page);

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
            string? difference = step.Output.Count > 0 ? Runbook.Difference(step.Output, output) : null;
            if (code != 0 || difference is null || !Question().IsMatch(step.Command) || watch.Elapsed > TimeSpan.FromSeconds(30))
                return (code, output, difference);
        }
    }

    internal static Task<(int Code, string Output)> BashAsync(
        string command, ProductOnPath product, Dictionary<string, string>? variables = null) =>
        product.BashAsync(command, SecondsPerCommand, variables);

    [GeneratedRegex(@"^(patronictl|patroni-raft)( -c \S+)? (list|history|raft status|dr status)\b")]
    private static partial Regex Question();

    private static string FindRoot()
    {
        string? at = AppContext.BaseDirectory;
        while (at is not null && !File.Exists(Path.Combine(at, "Patroni.Raft.sln"))) at = Path.GetDirectoryName(at);
        return at ?? throw new InvalidOperationException("no directory above holds Patroni.Raft.sln");
    }
}
