using System.CommandLine;
using Command = System.CommandLine.Command;

namespace Patroni.Raft.Cli.Help;

/// <summary><c>manual</c> prints the program's man page; for those who make packages.</summary>
internal static class ManualVerb
{
    public static void AddTo(RootCommand root, Terminal terminal, string program)
    {
        var command = new Command("manual", "Print the man page of this program") { Hidden = true };
        command.SetAction(_ => terminal.Output.Write(new ManualPage(program, ProgramVersion.Current).Render(root)));
        root.Subcommands.Add(command);
    }
}
