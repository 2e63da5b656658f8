using System.CommandLine;
using Patroni.Raft.Cli.Checks;
using Patroni.Raft.Cli.Client;
using Command = System.CommandLine.Command;

namespace Patroni.Raft.Cli.Verbs;

/// <summary><c>check</c>: one question of a monitoring system, answered as Nagios plugins do.</summary>
internal static class CheckVerb
{
    /// <summary>The verb. Whatever goes wrong with it ends with <see cref="CheckStatus.Unknown"/>: other codes are answers.</summary>
    public const string Name = "check";

    public static void AddTo(RootCommand root, ClientOptionSet client, Terminal terminal)
    {
        var name = new Argument<string>("NAME") { Description = "Name of the check" };
        name.AcceptOnlyFromAmong([.. ClusterChecks.All.Select(static check => check.Name)]);
        var warning = new Option<string?>("--warning", "-w")
        {
            Description =
            "Report WARNING if the value is outside this range: [@][start:][end]", HelpName = "RANGE"
        };
        var critical = new Option<string?>("--critical")
        {
            Description =
            "Report CRITICAL if the value is outside this range", HelpName = "RANGE"
        };
        var member = new Option<string?>("--member", "-m")
        { Description = "Member to check. By default, node_* checks query the first REST API address", HelpName = "NAME" };
        var command = new Command(Name, "Run a Nagios or Icinga check (exit code 0 OK, 1 WARNING, 2 CRITICAL, 3 UNKNOWN)")
            { name, warning, critical, member };
        command.SetAction(async (parsed, stop) =>
        {
            var check = ClusterChecks.All.First(one => one.Name == parsed.GetValue(name));
            try
            {
                if (parsed.GetValue(member) is not null && !check.TakesMember) throw new CliException(
                    "This check applies to the whole cluster. Omit --member.");
                var (warn, alarm) = (Range(parsed.GetValue(warning), check), Range(parsed.GetValue(critical), check));
                using var cluster = client.Open(parsed);
                var (status, line) = check.Judge(await check.MeasureAsync(new(cluster, parsed.GetValue(member), stop)), warn, alarm);
                terminal.Output.WriteLine(line);
                return (int)status;
            }
            catch (CliException error)
            {
                terminal.Output.WriteLine(ClusterCheck.Told(check.Name, CheckStatus.Unknown, error.Message));
                return (int)CheckStatus.Unknown;
            }
        });
        root.Subcommands.Add(command);
    }

    private static AlertRange? Range(string? text, ClusterCheck check) => text is null ? null
        : AlertRange.Parse(text, check.IsSize)
            ?? throw new CliException(
                $"'{text}' is not a valid range. Use [@][start:][end], for example {(check.IsSize ? "16MB" : "1:")}");
}
