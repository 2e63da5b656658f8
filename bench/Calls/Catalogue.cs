using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace Patroni.Raft.Bench.Calls;

/// <summary>The commands and the routes, as the product itself describes them.</summary>
/// <param name="Commands">Such as <c>backup now</c>.</param>
/// <param name="Routes">Such as <c>GET /cluster</c>.</param>
internal sealed partial record Catalogue(string[] Commands, string[] Routes)
{
    /// <summary>The paths of the health checks, which alone answer HEAD too.</summary>
    public string[] HealthChecks => [.. Routes.Where(static route => route.StartsWith("HEAD ", StringComparison.Ordinal)).Select(PathOf)];

    public static string PathOf(string route) => route.Split(' ')[1];

    public static async Task<Catalogue> ReadAsync(string program)
    {
        List<string> commands = [];
        foreach (string command in Names((await Shell.MustAsync(program, "--help")).Split("\nOptions:")[0].Split(":\n", 2)[1]))
        {
            string[] parts = (await Shell.MustAsync(program, command, "--help")).Split("\nCommands:\n");
            commands.AddRange(parts is [_, var below] ? Names(below.Split("\n\n")[0]).Select(name => $"{command} {name}") : [command]);
        }
        JsonObject paths = JsonNode.Parse(Product.ReadShipped("openapi.json"))!["paths"]!.AsObject();
        return new([.. commands],
            [.. paths.SelectMany(static path => path.Value!.AsObject().Select(method => $"{method.Key.ToUpperInvariant()} {path.Key}"))]);
    }

    /// <summary>Requires that each command and route has a row or a reason, and that both name only what exists.</summary>
    /// <exception cref="InvalidOperationException">The rows and the product differ.</exception>
    public void RequireCovered(CallRow[] rows, IEnumerable<string> omitted)
    {
        IEnumerable<string> timed = Commands.Where(command => rows.Any(row => $"{row.Title} ".StartsWith($"{command} ", StringComparison.Ordinal)));
        string[] known = [.. Commands, .. Routes], named = [.. timed, .. rows.SelectMany(static row => row.Routes), .. omitted];
        if (known.Except(named).ToArray() is [_, ..] forgotten)
            throw new InvalidOperationException($"Add a row, or a reason in {nameof(Omissions)}, for: {string.Join(", ", forgotten)}.");
        if (named.Except(known).ToArray() is [_, ..] gone)
            throw new InvalidOperationException($"The product no longer has: {string.Join(", ", gone)}.");
    }

    private static IEnumerable<string> Names(string help) => CommandLine().Matches(help).Select(static match => match.Groups[1].Value);

    [GeneratedRegex(@"^  ([a-z][a-z-]*)  ", RegexOptions.Multiline)]
    private static partial Regex CommandLine();
}
