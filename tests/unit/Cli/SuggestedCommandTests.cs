using System.Text.RegularExpressions;
using Patroni.Raft.Cli;
using Patroni.Raft.Cli.Dispatch;
using Patroni.Raft.Cli.Parsing;
using Xunit;

namespace Patroni.Raft.UnitTests.Cli;

/// <summary>The commands that messages give as a next step can be typed as printed.</summary>
public sealed partial class SuggestedCommandTests
{
    [Fact]
    public void Every_quoted_command_without_a_computed_part_parses()
    {
        var root = CommandLine.Build(new Terminal(TextReader.Null, TextWriter.Null, TextWriter.Null, interactive: false), ProgramName.Product);
        string[] commands =
        [
            .. Directory.EnumerateFiles(Path.Combine(RepositoryFiles.Root, "src"), "*.cs", SearchOption.AllDirectories)
                .SelectMany(static file => Quoted().Matches(File.ReadAllText(file))).Select(static match => match.Groups[1].Value).Distinct(),
        ];
        Assert.Contains("explain", commands);
        string[] refused = [.. commands.SelectMany(command => root.Parse(command).Errors.Take(1).Select(error => $"{command}: {error.Message}"))];
        Assert.True(refused.Length == 0, string.Join('\n', refused));
    }

    [GeneratedRegex("""'(?:sudo )?patroni-raft ([^'"{\n]+)'""")]
    private static partial Regex Quoted();
}
