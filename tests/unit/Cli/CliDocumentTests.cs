using System.Text.RegularExpressions;
using Patroni.Raft.Cli;
using Patroni.Raft.Cli.Dispatch;
using Patroni.Raft.Cli.Parsing;
using Xunit;
using Command = System.CommandLine.Command;

namespace Patroni.Raft.UnitTests.Cli;

/// <summary>The help texts describe the options. <c>docs/cli.md</c> has only what they do not say.</summary>
public sealed class CliDocumentTests
{
    private readonly Command root = CommandLine.Build(
        new Terminal(TextReader.Null, TextWriter.Null, TextWriter.Null, interactive: false), ProgramName.Product);

    [Fact]
    public void Every_option_that_the_page_names_exists()
    {
        string page = File.ReadAllText(Path.Combine(RepositoryFiles.Root, "docs/cli.md"));
        string[] named = [.. Regex.Matches(page, @"(?<=[ `])--[a-z][a-z-]*").Select(static match => match.Value)];
        Assert.NotEmpty(named);
        Assert.Empty(named.Except(OptionsOf(root)));
    }

    private static IEnumerable<string> OptionsOf(Command command) =>
        command.Options.SelectMany(static option => option.Aliases.Append(option.Name)).Concat(command.Subcommands.SelectMany(OptionsOf));
}
