using System.CommandLine;
using Patroni.Raft.Cli.Parsing;
using Patroni.Raft.StateMachine.Configuration;
using Command = System.CommandLine.Command;

namespace Patroni.Raft.Cli.Help;

/// <summary><c>help COMMAND</c> prints the same as <c>COMMAND --help</c>.</summary>
internal static class HelpVerb
{
    public static void AddTo(RootCommand root, Terminal terminal)
    {
        var words = new Argument<string[]>("COMMAND") { Description = "The words of a command", Arity = ArgumentArity.ZeroOrMore };
        var command = new Command("help", "Show the help of a command") { words };
        command.SetAction(parsed =>
            terminal.Output.Write(new ClickHelp(ProgramName.Product).Render((parsed.GetValue(words) ?? []).Aggregate<string, Command>(root, Find))));
        root.Subcommands.Add(command);
    }

    private static Command Find(Command parent, string word) => parent.Subcommands.FirstOrDefault(one => one.Name == word)
        ?? throw new CliException($"No such command '{word}'" + (SettingHints.Nearest(word, parent.Subcommands.Select(static one => one.Name)) is { } near
            ? $"; did you mean {near}?"
            : $". Run '{ProgramName.Product} help' for the list of commands."), 2);
}
