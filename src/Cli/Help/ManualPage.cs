using System.CommandLine;
using System.CommandLine.Help;
using System.Text;
using Patroni.Raft.Cli.Parsing;
using Command = System.CommandLine.Command;

namespace Patroni.Raft.Cli.Help;

/// <summary>The man page of a program, from the same definitions as its help: man-pages(7), section 1.</summary>
/// <param name="program">The name that the program is called by.</param>
/// <param name="version">The version.</param>
internal sealed class ManualPage(string program, string version)
{
    private readonly StringBuilder text = new();

    /// <summary>The page, in the language of man(7).</summary>
    public string Render(RootCommand root)
    {
        text.Clear();
        text.Append($".TH {program.ToUpperInvariant()} 1 \"\" \"patroni-raft {version}\" \"User Commands\"\n");
        Section("NAME").Append($"{Escaped(program)} \\- {Escaped(Phrase(root.Description))}\n");
        Section("SYNOPSIS").Append($".B {Escaped(program)}\n[OPTIONS] COMMAND [ARGS]...\n");
        Section("DESCRIPTION");
        Paragraph(root.Description);
        Paragraph(program == ProgramName.Product
            ? "An agent runs beside each PostgreSQL server of a cluster. "
                + "The agents form a Raft group and elect the primary. Most other commands are clients of an agent's REST API."
            : "The same program as patroni-raft(1), with the commands and the output of Patroni's patronictl.");
        Section("OPTIONS");
        Options(root);
        Definition("--help", "Show the help of the program or of a command.");
        Section("COMMANDS");
        foreach (Command command in root.Subcommands.Where(static one => !one.Hidden).OrderBy(static one => one.Name, StringComparer.Ordinal))
            Describe(command, command.Name);
        Section("ENVIRONMENT");
        Definition("PATRONICTL_CONFIG_FILE", "The configuration file that client commands use when -c is not given.");
        Definition("PATRONI_*", "Configuration settings. For example, PATRONI_RESTAPI_LISTEN sets restapi.listen.");
        Section("EXIT STATUS");
        Definition("0", "Success.");
        Definition("1", "The command failed or was refused.");
        Definition("2", "The command line is invalid.");
        Section("FILES");
        Definition("/etc/patroni-raft/NAME.yml", "Configuration of the node that the unit patroni-raft@NAME runs.");
        Definition("/usr/share/doc/patroni-raft/", "Sample files and setup instructions.");
        Section("SEE ALSO").Append(program == ProgramName.Product ? ".BR patronictl (1),\n" : ".BR patroni\\-raft (1),\n")
            .Append(".BR systemctl (1),\n.BR journalctl (1)\n");
        return text.ToString();
    }

    private void Describe(Command command, string words)
    {
        Command[] below = [.. command.Subcommands.Where(static one => !one.Hidden).OrderBy(static one => one.Name, StringComparer.Ordinal)];
        if (below.Length == 0 || command.Options.Count > 0)
        {
            string usage = string.Join(' ', command.Arguments.Select(ClickHelp.Metavar).Prepend(words));
            text.Append($".SS {Quoted(usage)}\n");
            Paragraph(command.Description);
            Paragraph(HelpDetails.Of(command));
            Options(command);
            foreach (string example in HelpExamples.Of(command)) Paragraph($"Example: {program} {example}");
        }
        foreach (Command one in below) Describe(one, $"{words} {one.Name}");
    }

    private void Options(Command command)
    {
        foreach (Option option in command.Options.Where(static one => !one.Hidden && one is not HelpOption))
            Definition(ClickHelp.Names(option), option.Description);
    }

    private StringBuilder Section(string name) => text.Append($".SH {name}\n");

    private void Paragraph(string? words)
    {
        if (!string.IsNullOrEmpty(words)) text.Append($".PP\n{Escaped(words)}\n");
    }

    private void Definition(string term, string? meaning) => text.Append($".TP\n\\fB{Escaped(term)}\\fR\n{Escaped(meaning ?? "")}\n");

    /// <summary>What whatis(1) shows: one line without its full stop.</summary>
    private static string Phrase(string? description) => (description ?? "").TrimEnd('.');

    private static string Quoted(string words) => $"\"{Escaped(words).Replace("\"", "\\(dq", StringComparison.Ordinal)}\"";

    /// <summary>
    /// Text that roff prints as it is: a dot or an apostrophe at the beginning of a line would be a request, a bare hyphen a dash that nobody can copy.
    /// </summary>
    private static string Escaped(string words)
    {
        string plain = words.ReplaceLineEndings(" ").Replace("\\", "\\e", StringComparison.Ordinal).Replace("-", "\\-", StringComparison.Ordinal);
        return plain.StartsWith('.') || plain.StartsWith('\'') ? "\\&" + plain : plain;
    }
}
