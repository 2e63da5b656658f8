using System.CommandLine;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Parsing;
using Patroni.Raft.Cli.Verbs;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Backups;

/// <summary>The commands below <c>backup</c>.</summary>
internal static class BackupVerbs
{
    public static void AddTo(RootCommand root, ClientOptionSet client, Terminal terminal)
    {
        var full = new Option<bool>("--full") { Description = "Take a full backup instead of a differential one" };
        var detach = new Option<bool>("--no-wait") { Description = "Return when the run has started" };
        Option<int?> keep = Values.Integer("--keep", "Keep only this many full backups, instead of the configured retention");
        var release = new Option<bool>("--release-clean")
        { Description = "Let the last good backup expire too, although newer backups are damaged" };
        var label = new Option<string?>("--backup")
        { Description = "Delete only this backup, and the backups that depend on it", HelpName = "LABEL" };
        Option<bool> force = ClusterVerb.Force();
        root.Subcommands.Add(new("backup", "Set up, take and verify backups")
        {
            Setup(client, terminal),
            With(new("now", "Take a backup on the primary") { full, detach },
                (parsed, backups, stop) => StartAsync(parsed.GetValue(full) ? "full" : "diff", parsed, backups, stop)),
            With(new("verify", "Restore the newest backup into a scratch directory") { detach },
                (parsed, backups, stop) => StartAsync("verify", parsed, backups, stop)),
            List(client, terminal),
            WithCluster(new("expire", "Delete the backups and the WAL that the retention no longer keeps") { keep, label, release, force },
                ExpireAsync),
            With(new("cancel", "Stop the running backup or verification"),
                async (_, backups, stop) => terminal.Output.WriteLine((await backups.ChangeAsync(null, stop)).Message)),
        });

        Command With(Command command, Func<ParseResult, BackupClient, CancellationToken, Task> action) =>
            WithCluster(command, (parsed, cluster, stop) => action(parsed, new(cluster.Api), stop));

        Command WithCluster(Command command, Func<ParseResult, ClusterClient, CancellationToken, Task> action)
        {
            command.SetAction(async (parsed, stop) =>
            {
                using ClusterClient cluster = (await ClusterVerb.OpenAsync(client, parsed, null, stop)).Cluster;
                await action(parsed, cluster, stop);
                return 0;
            });
            return command;
        }

        async Task ExpireAsync(ParseResult parsed, ClusterClient cluster, CancellationToken cancellation)
        {
            var request = new RepositoryRequest("expire",
                Keep: parsed.GetValue(keep), ReleaseClean: parsed.GetValue(release), Backup: parsed.GetValue(label));
            if (request is { Keep: not null, Backup: not null }) throw new CliException("--keep and --backup are mutually exclusive.", 2);
            if (request.Keep is < 1 or > BackupSettings.LargestRetention)
                throw new CliException($"--keep must be between 1 and {BackupSettings.LargestRetention}.", 2);
            ClusterView view = await cluster.ReadAsync(cancellation);
            if (view.Leader is not { } leader || ClusterView.Api(leader) is not { } primary)
            {
                throw new CliException("The cluster has no primary. Run 'patroni-raft explain'. "
                    + "To delete backups without a primary, see \"The repository is full\" in the manual.");
            }
            if (request is { Keep: not null } or { Backup: not null } or { ReleaseClean: true } && !parsed.GetValue(force)
                && !await new Confirmation(cluster, view, terminal)
                    .AskAsync("Recovery to the times of the deleted backups will be impossible. Delete them?", cancellation))
                throw new CliException("Aborting; nothing has changed.");
            RepositoryResponse answer = await new BackupClient(cluster.Api).StepAsync(primary, request, TimeSpan.FromHours(1), cancellation);
            terminal.Output.WriteLine(answer.Problem is { } problem ? throw new CliException($"The expiry failed: {problem.TrimEnd('.')}.")
                : answer.Expired is [_, ..] labels ? $"Deleted the backups {string.Join(", ", labels)}, and the WAL that only they needed."
                : "No backup has expired. 'patroni-raft backup list' shows the stored backups.");
            if (answer.Notice is { } notice) terminal.Error.WriteLine($"Warning: {char.ToUpperInvariant(notice[0])}{notice[1..]}.");
        }

        async Task StartAsync(string kind, ParseResult parsed, BackupClient backups, CancellationToken cancellation)
        {
            BackupInfo started = await backups.ChangeAsync(kind, cancellation);
            if (parsed.GetValue(detach)) terminal.Output.WriteLine(started.Message);
            else await backups.FollowAsync(run => run.Id == started.Id, terminal, cancellation);
        }
    }

    private static Command List(ClientOptionSet client, Terminal terminal)
    {
        Option<string?> format = new Option<string?>("--format", "-f") { Description = "Output format" }.OneOf("pretty", "json");
        var options = new RepositoryOptions("--repo", "Read this repository without a cluster");
        var scope = new Option<string?>("--from-cluster")
        { Description = "With --repo: name of the cluster that took the backups (default: main)", HelpName = "NAME" };
        Command command = options.AddTo(new("list", "Show the stored backups, the recovery window and the recent runs") { format }, scope);
        command.SetAction(async (parsed, stop) =>
        {
            bool asJson = parsed.GetValue(format) == "json";
            if (options.Read(parsed, terminal) is { } choice)
            {
                using var source = new DetachedRepository(choice, parsed.GetValue(scope) ?? "main", new());
                await BackupListing.PrintAsync(source, asJson, terminal, stop);
                return 0;
            }
            if (parsed.GetValue(scope) is not null) throw new CliException("--from-cluster requires --repo.", 2);
            using ClusterClient cluster = (await ClusterVerb.OpenAsync(client, parsed, null, stop)).Cluster;
            await BackupListing.PrintAsync(cluster, asJson, terminal, stop);
            return 0;
        });
        return command;
    }

    private static Command Setup(ClientOptionSet client, Terminal terminal)
    {
        var options = new RepositoryOptions("--repo", "The repository");
        Option<int?> retention = Values.Integer("--retention",
            "Number of full backups to keep (default: 2, and all backups for the last 7 days)");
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
}
