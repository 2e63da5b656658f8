using System.CommandLine;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Parsing;
using Patroni.Raft.Cli.Verbs;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Cli.Backups;

/// <summary>The commands below <c>backup</c>.</summary>
internal static class BackupVerbs
{
    public static void AddTo(RootCommand root, ClientOptionSet client, Terminal terminal)
    {
        var full = new Option<bool>("--full") { Description = "Take a full backup instead of a differential one" };
        var detach = new Option<bool>("--no-wait") { Description = "Return when the run has started" };
        Option<string?> format = new Option<string?>("--format", "-f") { Description = "Output format" }.OneOf("pretty", "json");
        root.Subcommands.Add(new("backup", "Set up, take and verify backups")
        {
            Setup(client, terminal),
            With(new("now", "Take a backup on the primary") { full, detach },
                (parsed, backups, stop) => StartAsync(parsed.GetValue(full) ? "full" : "diff", parsed, backups, stop)),
            With(new("verify", "Restore the newest backup into a scratch directory") { detach },
                (parsed, backups, stop) => StartAsync("verify", parsed, backups, stop)),
            With(new("list", "Show the recent backups and verifications") { format },
                async (parsed, backups, stop) => Print(await backups.ListAsync(stop), parsed.GetValue(format) == "json", terminal)),
            With(new("cancel", "Stop the running backup or verification"),
                async (_, backups, stop) => terminal.Output.WriteLine((await backups.ChangeAsync(null, stop)).Message)),
        });

        Command With(Command command, Func<ParseResult, BackupClient, CancellationToken, Task> action)
        {
            command.SetAction(async (parsed, stop) =>
            {
                using ClusterClient cluster = (await ClusterVerb.OpenAsync(client, parsed, null, stop)).Cluster;
                await action(parsed, new(cluster.Api), stop);
                return 0;
            });
            return command;
        }

        async Task StartAsync(string kind, ParseResult parsed, BackupClient backups, CancellationToken cancellation)
        {
            BackupInfo started = await backups.ChangeAsync(kind, cancellation);
            if (parsed.GetValue(detach)) terminal.Output.WriteLine(started.Message);
            else await backups.FollowAsync(run => run.Id == started.Id, terminal, cancellation);
        }
    }

    private static Command Setup(ClientOptionSet client, Terminal terminal)
    {
        var options = new RepositoryOptions("--repo", "The repository");
        Option<int?> retention = Values.Integer("--retention", "Number of full backups to keep (default: 2)");
        var name = new Option<string?>("--name") { Description = "Name of this node, if the configuration file describes several nodes", HelpName = "NAME" };
        Option<bool> force = ClusterVerb.Force();
        Command command = options.AddTo(new("setup", "Configure pgBackRest on all nodes, and take the first backup"), retention, name, force);
        command.SetAction(async (parsed, stop) =>
        {
            if (parsed.GetValue(retention) is < 1 or > BackupSettings.LargestRetention)
                throw new CliException($"--retention must be between 1 and {BackupSettings.LargestRetention}.", 2);
            RepositoryChoice choice = options.Read(parsed, terminal) ?? throw new CliException("Missing option '--repo'.", 2);
            ConfigurationRequest request = client.Node(parsed, parsed.GetValue(name));
            ConfigurationResult read = ConfigurationLoader.Load(request);
            NodeConfiguration node = read.Configuration ?? throw new CliException(string.Join('\n', read.Problems));
            using ClusterClient cluster = client.Open(parsed, request.Path, request.Environment);
            await new BackupSetup(cluster, node, terminal, parsed.GetValue(force)).RunAsync(choice, parsed.GetValue(retention), stop);
            return 0;
        });
        return command;
    }

    private static void Print(BackupsResponse backups, bool asJson, Terminal terminal)
    {
        if (asJson)
        {
            terminal.Output.WriteLine(SettingJson.Write(ApiJson.ToTree(backups)));
            return;
        }
        static string Next(long? unixMs) =>
            unixMs is not { } time ? "not scheduled" : time <= DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() ? "due" : TimeText.Utc(time);
        foreach (BackupInfo run in backups.Runs) terminal.Output.WriteLine($"{TimeText.Utc(run.StartedUnixMs)}  {run.Cause,-9} {run.Message}");
        terminal.Output.WriteLine($"{char.ToUpperInvariant(backups.Summary[0])}{backups.Summary[1..]}.");
        if (backups.Enabled) terminal.Output.WriteLine($"Next backup: {Next(backups.NextBackupUnixMs)}; next verification: {Next(backups.NextVerificationUnixMs)}.");
        foreach (BackupProblem problem in backups.Problems) terminal.Error.WriteLine($"Warning: {problem.Message} [{problem.Code}]");
    }
}
