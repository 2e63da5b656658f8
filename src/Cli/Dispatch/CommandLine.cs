using System.CommandLine;
using System.CommandLine.Help;
using System.CommandLine.Parsing;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Cli.Backups;
using Patroni.Raft.Cli.Checks;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Completion;
using Patroni.Raft.Cli.Doctor;
using Patroni.Raft.Cli.Hardening;
using Patroni.Raft.Cli.Help;
using Patroni.Raft.Cli.Migration;
using Patroni.Raft.Cli.Parsing;
using Patroni.Raft.Cli.Proxies;
using Patroni.Raft.Cli.Restoring;
using Patroni.Raft.Cli.Sandbox;
using Patroni.Raft.Cli.Setup;
using Patroni.Raft.Cli.Sql;
using Patroni.Raft.Cli.Verbs;
using Patroni.Raft.StateMachine.Configuration;
using Command = System.CommandLine.Command;

namespace Patroni.Raft.Cli.Dispatch;

/// <summary>The command line: which verbs and options exist. What they do is in <c>Verbs</c>.</summary>
public static class CommandLine
{
    /// <summary>Parses and runs; returns the exit code: 0 done, 1 failed, 2 wrong arguments.</summary>
    public static async Task<int> RunAsync(string[] args, Terminal terminal, string program)
    {
        terminal.IsPatronictl = program != ProgramName.Product;
        // A word that begins with @ is what it is, and no file with further words.
        var parsed = Build(terminal, program).Parse(args, new ParserConfiguration { ResponseFileTokenReplacer = null });
        if (parsed.Errors.Count > 0 && parsed.Action is not ClickHelp)
        {
            return WrongArguments(parsed, terminal, program);
        }

        try
        {
            if (InputLimits.WhyRefused(parsed) is { } tooLong) throw new CliException(tooLong, 2);
            return await parsed.InvokeAsync(new InvocationConfiguration
            {
                Output = terminal.Output,
                Error = terminal.Error,
                EnableDefaultExceptionHandler = false,
                ProcessTerminationTimeout = null, // 'run' handles signals itself; the other verbs just end.
            });
        }
        catch (CliException e)
        {
            terminal.Complain(LogLevel.Error, e is CliAbortedException ? e.Message : "Error: " + InputLimits.Brief(e.Message, parsed));
            return e.ExitCode;
        }
        // An agent handles its own file errors. One that escapes is a defect, and keeps its stack trace.
        catch (Exception e) when (e is IOException or UnauthorizedAccessException
            && parsed.CommandResult.Command.Name is not ("run" or "witness"))
        {
            terminal.Complain(LogLevel.Error, $"Error: A file operation failed: {InputLimits.Brief(ErrorText.Of(e), parsed)}.");
            return 1;
        }
    }

    internal static RootCommand Build(Terminal terminal, string program)
    {
        var client = new ClientOptionSet();
        var root = new RootCommand(program == ProgramName.Product
            ? "High availability for PostgreSQL: run the agent of a node, or manage a cluster."
            : "Command-line interface for interacting with Patroni.");
        root.Options.Clear(); // The library's own --version and --help.
        root.Options.Add(new HelpOption("--help", "-h") { Action = new ClickHelp(program) });
        client.AddTo(root);
        if (program == ProgramName.Product)
        {
            NodeVerbs.AddTo(root, client, terminal);
            SetupVerbs.AddTo(root, client, terminal);
            root.Subcommands.Add(new ProxyVerbs(client, terminal).Create());
            DoctorVerb.AddTo(root, client, terminal);
            HardenVerb.AddTo(root, client, terminal);
            MigrateVerb.AddTo(root, client, terminal);
            RestoreVerb.AddTo(root, client, terminal);
            BackupVerbs.AddTo(root, client, terminal);
            SandboxVerb.AddTo(root, terminal);
            ListVerbs.AddStatusTo(root, client, terminal);
            HelpVerb.AddTo(root, terminal);
        }
        else
        {
            root.SetAction((Func<ParseResult, int>)(_ => throw new CliException(
                $"Missing command. Run '{program} --help' for the list of commands.", 2)));
        }

        ListVerbs.AddTo(root, client, terminal);
        WatchVerb.AddTo(root, client, terminal);
        CheckVerb.AddTo(root, client, terminal);
        SwitchoverVerbs.AddTo(root, client, terminal);
        RaftVerbs.AddTo(root, client, terminal);
        ConfigVerbs.AddTo(root, client, terminal);
        EditConfigVerb.AddTo(root, client, terminal);
        ReloadVerb.AddTo(root, client, terminal);
        RestartAgentVerb.AddTo(root, client, terminal);
        SecretsVerb.AddTo(root, client, terminal);
        RestartVerb.AddTo(root, client, terminal);
        ReinitVerb.AddTo(root, client, terminal);
        UpgradeVerbs.AddTo(root, client, terminal);
        OperationVerbs.AddTo(root, client, terminal);
        FlushVerb.AddTo(root, client, terminal);
        InformationVerbs.AddTo(root, client, terminal);
        QueryVerb.AddTo(root, client, terminal);
        PauseVerbs.AddTo(root, client, terminal);
        ClusterStopVerbs.AddTo(root, client, terminal);
        ExplainVerb.AddTo(root, client, terminal);
        EventsVerb.AddTo(root, client, terminal);
        SlotVerbs.AddTo(root, client, terminal);
        ArchiveVerb.AddTo(root, client, terminal);
        ModeVerbs.AddTo(root, client, terminal);
        RemoveVerb.AddTo(root, client, terminal);
        ClusterRoleVerbs.AddTo(root, client, terminal);
        SiteVerbs.AddTo(root, client, terminal);
        CompletionVerb.AddTo(root, client, terminal);
        ManualVerb.AddTo(root, terminal, program);
        RefuseUnknownOptions(root);
        return root;
    }

    // A misspelt option must not be taken for the name of a cluster or file.
    private static void RefuseUnknownOptions(Command command)
    {
        // The sandbox's argument is another program's command line.
        foreach (var argument in command.Arguments.Where(_ => command.Name != SandboxVerb.Name))
        {
            argument.Validators.Add(result =>
            {
                if (result.Tokens.FirstOrDefault(t => t.Value.Length > 1 && t.Value.StartsWith('-')) is { } token)
                {
                    result.AddError(NoSuchOption(command, token.Value));
                }
            });
        }

        foreach (var below in command.Subcommands)
        {
            RefuseUnknownOptions(below);
        }
    }

    private static int WrongArguments(ParseResult parsed, Terminal terminal, string program)
    {
        if (parsed.CommandResult.Command.Name == CheckVerb.Name)
        {
            // Monitoring systems show the output, and would take 2 for an alarm.
            terminal.Output.WriteLine(ClusterCheck.Told(CheckVerb.Name, CheckStatus.Unknown, Sentence(parsed)));
            return (int)CheckStatus.Unknown;
        }

        terminal.Error.WriteLine("Error: " + ConfigurationProblem.Shorten(InputLimits.Brief(Sentence(parsed), parsed)));
        terminal.Error.WriteLine($"Try '{new ClickHelp(program).Path(parsed.CommandResult.Command)} --help' for help.");
        return 2;
    }

    private static string Sentence(ParseResult parsed)
    {
        var command = parsed.CommandResult.Command;
        if (parsed.UnmatchedTokens.FirstOrDefault() is { } unmatched)
        {
            return unmatched.StartsWith('-') ? NoSuchOption(command, unmatched)
                : command.Subcommands.Any(static verb => verb.Name == "run") && Path.GetExtension(unmatched) is ".yml" or ".yaml" or ".json"
                    ? $"No such command '{unmatched}'; to start an agent, run '{ProgramName.Product} run {unmatched}'"
                : command.Subcommands.Count > 0 ? $"No such command '{unmatched}'{DidYouMean(unmatched, command.Subcommands.Select(c => c.Name))}"
                : $"Got unexpected extra argument ({unmatched})";
        }

        if (parsed.Errors.Select(e => e.SymbolResult).OfType<OptionResult>()
            .FirstOrDefault(o => o.Option.Arity.MinimumNumberOfValues > o.Tokens.Count) is { } option)
        {
            return $"Option '{option.IdentifierToken?.Value ?? option.Option.Name}' requires an argument.";
        }

        if (command.Action is null && parsed.Errors.All(e => e.SymbolResult is CommandResult))
        {
            return $"Missing command. Use one of: {string.Join(", ", command.Subcommands.Where(c => !c.Hidden).Select(c => c.Name))}.";
        }

        return command.Arguments.FirstOrDefault(a => a.Arity.MinimumNumberOfValues > (parsed.GetResult(a)?.Tokens.Count ?? 0)) is { } missing
            ? $"Missing argument '{missing.Name}'."
            : string.Join(' ', parsed.Errors[0].Message.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries));
    }

    private static string NoSuchOption(Command command, string word) =>
        $"No such option: {word}{DidYouMean(word, command.Options.SelectMany(o => o.Aliases.Append(o.Name)))}";

    private static string DidYouMean(string word, IEnumerable<string> known) => SettingHints.Nearest(word, known) is { } near ? $"; did you mean {near}?" : "";
}
