using System.CommandLine;
using System.CommandLine.Help;
using System.CommandLine.Invocation;
using System.Text;
using Patroni.Raft.Cli.Checks;
using Patroni.Raft.Cli.Parsing;
using Patroni.Raft.Cli.Verbs;

namespace Patroni.Raft.Cli.Help;

/// <summary>
/// <c>--help</c> in the layout of Click, the library behind patronictl: 78 columns, names of options up to column 30, the
/// description beside or below them. Documentation and completion scripts of others read this form.
/// </summary>
internal sealed class ClickHelp(string program) : SynchronousCommandLineAction
{
    private const int Width = 78;
    private const int FirstColumn = 30;
    private const int Gap = 2;

    /// <inheritdoc/>
    public override int Invoke(ParseResult parseResult)
    {
        parseResult.InvocationConfiguration.Output.Write(Render(parseResult.CommandResult.Command));
        return 0;
    }

    /// <summary>The words that call a command: program, verb, verb below it.</summary>
    public string Path(Command command) =>
        command.Parents.OfType<Command>().FirstOrDefault() is { } parent ? Path(parent) + " " + command.Name : program;

    /// <summary>The help text of a command.</summary>
    public string Render(Command command)
    {
        var text = new StringBuilder();
        var prefix = $"Usage: {Path(command)} ";
        var words = command.Arguments.Select(Metavar).Prepend("[OPTIONS]").Concat(command.Subcommands.Count > 0 ? ["COMMAND", "[ARGS]..."] : []);
        Append(text, prefix, new string(' ', prefix.Length), Wrap(string.Join(' ', words), Width - prefix.Length));
        Append(text.Append('\n'), "  ", "  ", Wrap(command.Description ?? "", Width - 2));
        if (HelpDetails.Of(command) is { } details) Append(text.Append('\n'), "  ", "  ", Wrap(details, Width - 2));
        var examples = HelpExamples.Of(command);
        // Commands without an example are patronictl's, and keep its layout.
        if (examples.Count > 0 && command.Arguments.Count > 0)
        {
            Definitions(text.Append("\nArguments:\n"), [.. command.Arguments.Select(a => (a.Name, a.Description ?? ""))]);
        }

        // The product's own help begins with the everyday commands. patronictl has the options first.
        bool hasCommandsFirst = command is RootCommand && program == ProgramName.Product;
        if (hasCommandsFirst) AppendCommands(text, command);
        var options = command.Options.Where(o => !o.Hidden && o is not HelpOption).Select(o => (Names(o), o.Description ?? ""))
            .Append(("--help", "Show this message and exit.")).ToList();
        Definitions(text.Append("\nOptions:\n"), options);
        if (command.Name == CheckVerb.Name)
        {
            Definitions(text.Append("\nChecks:\n"), [.. ClusterChecks.All.Select(c => (c.Name, c.Description))]);
        }

        if (!hasCommandsFirst) AppendCommands(text, command);
        if (examples.Count > 0)
        {
            text.Append("\nExamples:\n").AppendJoin("", examples.Select(example => $"  {program} {example}\n"));
        }

        return text.ToString();
    }

    /// <summary>An argument as the usage line has it.</summary>
    internal static string Metavar(Argument argument)
    {
        var name = argument.HelpName ?? argument.Name;
        return (argument.Arity.MinimumNumberOfValues, argument.Arity.MaximumNumberOfValues) switch
        {
            _ when argument.HelpName is not null => name, // Already in this notation.
            (0, > 1) => $"[{name}]...",
            (0, _) => $"[{name}]",
            (_, > 1) => name + "...",
            _ => name,
        };
    }

    /// <summary>An option with all its names and its value.</summary>
    internal static string Names(Option option)
    {
        var names = option.Aliases.Append(option.Name).Distinct().ToList();
        // Short before long ones; else in the order of their declaration, where the first is the option's name.
        var ordered = names.OrderBy(n => n.StartsWith("--", StringComparison.Ordinal) ? 1 : 0).ThenBy(n => n == option.Name ? 0 : 1);
        return string.Join(", ", ordered)
            + (option.Arity.MaximumNumberOfValues > 0 && option.ValueType != typeof(bool) ? " " + (option.HelpName ?? "TEXT") : "");
    }

    private static void Definitions(StringBuilder text, List<(string Name, string Description)> rows)
    {
        var first = Math.Min(rows.Max(r => r.Name.Length), FirstColumn) + Gap;
        var indent = new string(' ', first + 2);
        foreach (var (name, description) in rows)
        {
            var lines = Wrap(description, Math.Max(Width - first - 2, 10));
            if (lines.Count == 0)
            {
                text.Append("  ").Append(name).Append('\n');
                continue;
            }

            var beside = name.Length <= first - Gap;
            text.Append("  ").Append(beside ? name.PadRight(first) : name + "\n" + indent);
            Append(text, "", indent, lines);
        }
    }

    private static void Append(StringBuilder text, string first, string others, List<string> lines)
    {
        for (var i = 0; i < lines.Count; i++)
        {
            text.Append(i == 0 ? first : others).Append(lines[i]).Append('\n');
        }
    }

    private static List<string> Wrap(string text, int width)
    {
        var lines = new List<string>();
        var line = "";
        foreach (var word in text.Split(' ', StringSplitOptions.RemoveEmptyEntries))
        {
            if (line.Length > 0 && line.Length + 1 + word.Length > width)
            {
                lines.Add(line);
                line = "";
            }

            line += line.Length > 0 ? " " + word : word;
        }

        return line.Length > 0 ? [.. lines, line] : lines;
    }

    // Called as patronictl, the program keeps Click's single alphabetical list.
    private void AppendCommands(StringBuilder text, Command command)
    {
        var commands = command.Subcommands.Where(c => !c.Hidden).OrderBy(c => c.Name, StringComparer.Ordinal).ToList();
        if (commands.Count == 0) return;
        var width = commands.Max(c => c.Name.Length);
        var groups = command is RootCommand && program == ProgramName.Product
            ? HelpGroups.Of(commands)
            : [("Commands", commands)];
        foreach (var (title, members) in groups)
        {
            Definitions(text.Append($"\n{title}:\n"), [.. members.Select(c => (c.Name.PadRight(width), c.Description ?? ""))]);
        }
    }
}
