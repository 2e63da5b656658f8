using System.CommandLine;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Parsing;
using Command = System.CommandLine.Command;

namespace Patroni.Raft.Cli.Verbs;

/// <summary>
/// <c>maintenance on|off</c>, <c>fence</c> and <c>unfence</c>: what one member is out of use for, in the log, so that every node keeps to it.
/// </summary>
internal static class ModeVerbs
{
    public static void AddTo(RootCommand root, ClientOptionSet client, Terminal terminal)
    {
        var maintenance = new Command("maintenance", "Start or end node maintenance for one member");
        maintenance.Subcommands.Add(
            Set("on", "Take a replica out of service: drain its clients, stop using it as a synchronous standby, "
                + "and elect it only as a last resort", "/maintenance/", client, terminal));
        maintenance.Subcommands.Add(End("off",
            "End node maintenance and return the member to service", "/maintenance/", client, terminal));
        root.Subcommands.Add(maintenance);

        root.Subcommands.Add(Set("fence",
            "Stop PostgreSQL on a member and keep it stopped (manual fence)", "/fence/", client, terminal));
        root.Subcommands.Add(End("unfence", "End a manual fence, so that PostgreSQL can start again", "/fence/", client, terminal));
    }

    private static Argument<string[]> Member() => ClusterVerb.AfterClusterName("MEMBER", "Name of the member");

    private static Command Set(string name, string description, string path, ClientOptionSet client, Terminal terminal)
    {
        var (member, force) = (Member(), ClusterVerb.Force());
        var term = Values.Age("--for", "End automatically after this duration: 90s, 15m, 2h, 3d (default: never)");
        var isFence = name == "fence";
        var command = new Command(name, description) { member, term };
        if (isFence)
        {
            command.Options.Add(force);
        }

        command.SetAction(async (parsed, stop) =>
        {
            var (scope, who) = ClusterVerb.Split(parsed.GetValue(member));
            var (cluster, view) = await ClusterVerb.OpenAsync(client, parsed, scope, stop);
            using var opened = cluster;
            if (isFence && !parsed.GetValue(force))
            {
                var question = await QuestionAsync(cluster, view, who, stop);
                if (!await new Confirmation(cluster, view, terminal).AskAsync(question, stop)) throw new CliException("Aborting");
                Confirmation.RequireSame([question], [await QuestionAsync(cluster, view, who, stop)]);
            }

            var body = parsed.GetValue(term) is { } age ? new ModeRequest((long)age.TotalSeconds) : null;
            return await SendAsync(cluster, HttpMethod.Post, path + Uri.EscapeDataString(who), body, terminal, stop);
        });
        return command;
    }

    private static Command End(string name, string description, string path, ClientOptionSet client, Terminal terminal)
    {
        var member = Member();
        var command = new Command(name, description) { member };
        command.SetAction(async (parsed, stop) =>
        {
            var (scope, who) = ClusterVerb.Split(parsed.GetValue(member));
            await ClusterVerb.CheckNameAsync(client, parsed, scope, stop);
            using var cluster = client.Open(parsed);
            return await SendAsync(cluster, HttpMethod.Delete, path + Uri.EscapeDataString(who), null, terminal, stop);
        });
        return command;
    }

    /// <summary>0 when it is done; 1 when it is ordered and nobody knows yet whether PostgreSQL has stopped.</summary>
    private static async Task<int> SendAsync(ClusterClient cluster, HttpMethod method, string path, ModeRequest? body, Terminal terminal,
        CancellationToken cancellation)
    {
        var answer = await cluster.Api.ChangeAsync(null, method, path, body, cancellation);
        if (!answer.IsSuccess)
        {
            throw new CliException(answer.Body.Trim());
        }

        (answer.Status == 202 ? terminal.Error : terminal.Output).WriteLine(answer.Body.Trim());
        return answer.Status == 202 ? 1 : 0;
    }

    /// <summary>What it means, before it is done.</summary>
    private static async Task<string> QuestionAsync(ClusterClient cluster, ClusterView view, string member, CancellationToken cancellation)
    {
        if (view.Leader is not { } leader || ClusterView.Name(leader) != member)
        {
            return $"Are you sure you want to stop PostgreSQL on {member} and keep it stopped?";
        }

        var told = (await cluster.Api.GetAsync("/explain?limit=0", cancellation)).As<ExplainResponse>();
        var canFollow = (told?.Takeover ?? []).Any(static one => one.Fit);
        return canFollow
            ? $"{member} is the primary. The fence will stop PostgreSQL on {member} and cause a failover. Are you sure?"
            : $"{member} is the primary, and no other member can take over. "
                + "The cluster will accept no writes until you run 'unfence'. Are you sure?";
    }
}
