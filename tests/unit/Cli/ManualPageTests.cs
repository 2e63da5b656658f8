using System.CommandLine;
using Patroni.Raft.Cli;
using Patroni.Raft.Cli.Dispatch;
using Patroni.Raft.Cli.Parsing;
using Xunit;
using Command = System.CommandLine.Command;

namespace Patroni.Raft.UnitTests.Cli;

/// <summary>The man pages tell of every command and option that exists.</summary>
public sealed class ManualPageTests
{
    [Theory]
    [InlineData(ProgramName.Product, "run [CONFIG]")]
    [InlineData(ProgramName.Patronictl, "switchover [CLUSTER_NAME]")]
    public async Task Every_command_and_option_is_in_it(string program, string usage)
    {
        using var output = new StringWriter();
        var terminal = new Terminal(TextReader.Null, output, TextWriter.Null, interactive: false);
        Assert.Equal(0, await CommandLine.RunAsync(["manual"], terminal, program));
        string page = output.ToString().Replace("\\-", "-", StringComparison.Ordinal);
        Assert.StartsWith($".TH {program.ToUpperInvariant()} 1 ", page, StringComparison.Ordinal);
        Assert.Contains($".SS \"{usage}\"\n", page);
        foreach (Command command in Below(CommandLine.Build(terminal, program)))
        {
            if (command.Subcommands.Count == 0) Assert.Contains($"{command.Name}", page);
            foreach (Option option in command.Options.Where(static one => !one.Hidden)) Assert.Contains(option.Name, page);
        }
        // A line that begins with a dot is a request of roff's, and only these are meant.
        Assert.All(page.Split('\n').Where(static line => line.StartsWith('.')), static line => Assert.Matches(@"^\.(TH|SH|SS|PP|TP|B|BR)( |$)", line));
    }

    private static IEnumerable<Command> Below(Command command) =>
        command.Subcommands.Where(static one => !one.Hidden).SelectMany(Below).Prepend(command);
}
