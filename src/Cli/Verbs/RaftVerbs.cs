using System.CommandLine;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Output;
using Patroni.Raft.Raft;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Members;
using Command = System.CommandLine.Command;

namespace Patroni.Raft.Cli.Verbs;

/// <summary><c>raft members|add|remove|transfer|status|password</c>: the consensus group beside PostgreSQL.</summary>
internal static class RaftVerbs
{
    public static void AddTo(RootCommand root, ClientOptionSet client, Terminal terminal)
    {
        var raft = new Command("raft", "Show and manage the Raft group");
        root.Subcommands.Add(raft);
        raft.Subcommands.Add(Members(client, terminal));
        raft.Subcommands.Add(Add(client, terminal));
        raft.Subcommands.Add(Remove(client, terminal));
        raft.Subcommands.Add(Transfer(client, terminal));
        raft.Subcommands.Add(Status(client, terminal));
        raft.Subcommands.Add(Expire(client, terminal));

        var password = new Command("password", "Generate a random value for raft.password");
        password.SetAction(_ => terminal.Output.WriteLine(RaftPassword.Generate()));
        raft.Subcommands.Add(password);
        raft.Subcommands.Add(ForceNewClusterVerb.Create(client, terminal));
    }

    private static Command Members(ClientOptionSet client, Terminal terminal)
    {
        var format = ListVerbs.FormatOption();
        var command = new Command("members", "List the voters and non-voters of the Raft group") { format };
        command.SetAction(async (parsed, stop) =>
        {
            using var cluster = client.Open(parsed);
            var answer = await cluster.Api.GetAsync("/raft/members", stop);
            terminal.Output.Write(RaftTable.Render(await AsLeaderSeesAsync(cluster, answer, terminal, stop), parsed.GetValue(format)!));
            return 0;
        });
        return command;
    }

    /// <summary>The leader's list for the one of the node that answered: the leader hears of everybody, a follower only of the leader.</summary>
    private static async Task<ApiAnswer> AsLeaderSeesAsync(ClusterClient cluster, ApiAnswer first, Terminal terminal, CancellationToken cancellation)
    {
        var (leader, asked) = (LeaderIn(first.Require<RaftMembersResponse>()), cluster.Api.Nodes[0]);
        if (leader?.Authority == asked.Authority)
        {
            return first;
        }

        var reply = leader is null ? null : await cluster.Api.AskAsync(leader, "/raft/members", cancellation);
        if (reply?.As<RaftMembersResponse>() is not null)
        {
            return reply.Answer!;
        }

        var cause = reply?.Denial is { } denial ? $"{denial} This command cannot ask the Raft leader" : "No Raft leader responds";
        terminal.Error.WriteLine($"Note: {cause}, so this list comes from {asked.Authority}. "
            + "A follower has contact only with the Raft leader, so a voter with an old 'Last seen' value may be healthy.");
        return first;
    }

    private static Command Add(ClientOptionSet client, Terminal terminal)
    {
        var address = new Argument<string>("ADDRESS")
        {
            Description =
            "raft.self_addr (host:port) of the new voter. Its agent must be running with raft.join"
        };
        var name = new Option<string?>("--name") { Description = "Name of the new voter", HelpName = "NAME" };
        var force = ClusterVerb.Force();
        var command = new Command("add", "Add a voter or non-voter to the Raft group") { address, name, force };
        command.SetAction(async (parsed, stop) =>
        {
            using var cluster = client.Open(parsed);
            var who = parsed.GetValue(address)!;
            if (!parsed.GetValue(force))
            {
                var consequence = await AdditionAsync(cluster.Api, who, stop);
                Confirm(terminal, consequence, $"Are you sure you want to add {who} to the Raft group?", "Aborting addition");
                Confirmation.RequireSame(consequence.Split('\n'), (await AdditionAsync(cluster.Api, who, stop)).Split('\n'));
            }

            var body = new AddVoterRequest(who, parsed.GetValue(name));
            return Report(await cluster.Api.ChangeAsync(await LeaderAsync(cluster, stop), HttpMethod.Post, "/raft/members", body, stop),
                $"{who} was added to the Raft group", terminal);
        });
        return command;
    }

    private static async Task<string> AdditionAsync(ApiClient api, string who, CancellationToken cancellation)
    {
        var survey = await GroupSurvey.TakeAsync(api, cancellation);
        FailoverLimit? limit = await LimitAsync(api, survey, survey.Voters.Count(v => v.HasData) + 1, cancellation);
        return VoterArithmetic.Adding(who, survey.Voters.Length, limit) + "\nA node with raft.voter: false does not change these numbers.";
    }

    private static async Task<string> RemovalAsync(ApiClient api, string who, CancellationToken cancellation)
    {
        var survey = await GroupSurvey.TakeAsync(api, cancellation);
        if (survey.NonVoters.Any(v => v.Name == who || v.Address == who)) return $"{who} is a non-voter, so the quorum does not change.";
        var others = survey.Voters.Where(v => v.Name != who && v.Address != who).ToList();
        if (others.Count == survey.Voters.Length)
        {
            throw new CliException($"{who} is not a voter of the Raft group. The voters are: "
                + $"{string.Join(", ", others.Select(v => v.Name))}");
        }

        return VoterArithmetic.Removing(who, [.. others.Select(v => v.Name)], others.Count(v => v.Runs),
            await LimitAsync(api, survey, others.Count(v => v.HasData), cancellation));
    }

    private static Command Remove(ClientOptionSet client, Terminal terminal)
    {
        var member = new Argument<string>("MEMBER") { Description = "Name or Raft address of the voter" };
        var force = ClusterVerb.Force();
        var stopped = new Option<bool>("--postgres-is-stopped")
        {
            Description = "Confirm that PostgreSQL is stopped on the removed nodes. "
                + "Required when the removal could cause split brain, even with --force",
        };
        var command = new Command("remove", "Remove a voter or non-voter from the Raft group. "
            + "Stop its agent before or immediately after the removal") { member, stopped, force };
        command.SetAction(async (parsed, stop) =>
        {
            using var cluster = client.Open(parsed);
            var who = parsed.GetValue(member)!;
            if (!parsed.GetValue(force))
            {
                var view = await cluster.ReadAsync(stop);
                var consequence = await RemovalAsync(cluster.Api, who, stop);
                Confirm(terminal, consequence, $"Are you sure you want to remove {who} from the Raft group?", "Aborting removal");
                Confirmation.RequireSame(consequence.Split('\n'), (await RemovalAsync(cluster.Api, who, stop)).Split('\n'));
                // The operator may stop the member before answering, so only a change of the leader counts.
                Confirmation.RequireSame(LeaderFact(view, who), LeaderFact(await cluster.ReadAsync(stop), who));
            }

            var body = parsed.GetValue(stopped) ? new RemoveVoterRequest(PostgresIsStopped: true) : null;
            return Report(
                await cluster.Api.ChangeAsync(await LeaderAsync(cluster, stop), HttpMethod.Delete, "/raft/members/" + Uri.EscapeDataString(who), body, stop),
                $"{who} was removed from the Raft group", terminal);
        });
        return command;
    }

    private static Command Transfer(ClientOptionSet client, Terminal terminal)
    {
        var to = new Argument<string>("MEMBER") { Description = "Name or Raft address of the new Raft leader" };
        var force = ClusterVerb.Force();
        var command = new Command("transfer",
            "Make another voter the Raft leader. The PostgreSQL primary does not change") { to, force };
        command.SetAction(async (parsed, stop) =>
        {
            using var cluster = client.Open(parsed);
            var who = parsed.GetValue(to)!;
            if (!parsed.GetValue(force))
            {
                Confirm(terminal,
                    "The PostgreSQL primary does not change. Updates of the cluster state wait briefly during the transfer.",
                    $"Are you sure you want to make {who} the Raft leader?", "Aborting transfer");
            }

            var body = new TransferRequest(who);
            return Report(await cluster.Api.ChangeAsync(await LeaderAsync(cluster, stop), HttpMethod.Post, "/raft/transfer", body, stop),
                $"{who} is now the Raft leader", terminal);
        });
        return command;
    }

    private static Command Status(ClientOptionSet client, Terminal terminal)
    {
        var format = ListVerbs.FormatOption();
        var command = new Command("status", "Show whether the Raft group has a quorum, and the state of each voter") { format };
        command.SetAction(async (parsed, stop) =>
        {
            using var cluster = client.Open(parsed);
            var survey = await GroupSurvey.TakeAsync(cluster.Api, stop);
            // As for the list of members.
            var asked = survey.Voters.FirstOrDefault(v => v.Role == "leader")?.Api ?? survey.Best;
            var answer = asked is null ? null : await cluster.Api.TryGetAsync(asked, "/raft/members", stop);
            if (answer is { Status: 401 or 403 })
            {
                terminal.Error.WriteLine($"Note: The Raft group ID and the last contact times are not shown: {answer.Body.Trim()}");
            }

            RaftLinksResponse? links = asked is null ? null : (await cluster.Api.AskSlowAsync(asked, "/raft/links", stop)).As<RaftLinksResponse>();
            terminal.Output.Write(RaftStatusTable.Render(
                survey, answer?.As<RaftMembersResponse>(), parsed.GetValue(format)!, links?.Cut,
                await LimitAsync(cluster.Api, survey, survey.Voters.Count(v => v.HasData), stop)));
            return 0;
        });
        return command;
    }

    /// <summary>Null if no node gives the configuration. These commands must work without a quorum.</summary>
    private static async Task<FailoverLimit?> LimitAsync(
        ApiClient api, GroupSurvey survey, int dataVoters, CancellationToken cancellation) =>
        survey.Best is { } node && await api.TryGetAsync(node, "/config", cancellation) is { Status: 200 } answer
            ? new(DynamicConfiguration.ReadAccepted(answer.Body), dataVoters)
            : null;

    private static Command Expire(ClientOptionSet client, Terminal terminal)
    {
        var leader = new Argument<string>("LEADER")
        {
            Description =
            "Name of the unreachable leader. PostgreSQL must be stopped on that node"
        };
        var force = ClusterVerb.Force();
        var command = new Command("expire",
            "Revoke the lease of a leader that was lost while the cluster was paused or stopped") { leader, force };
        command.SetAction(async (parsed, stop) =>
        {
            using var cluster = client.Open(parsed);
            var who = parsed.GetValue(leader)!;
            if (!parsed.GetValue(force))
            {
                var confirmation = new Confirmation(cluster, await cluster.ReadAsync(stop), terminal);
                Confirm(
                    terminal,
                    $"The lease of {who} needs no renewals, because the cluster was paused or stopped. "
                        + $"If PostgreSQL is still running on {who}, revoking the lease causes split brain and data loss.",
                    $"Is PostgreSQL stopped on {who}, and do you want to revoke the lease?", "Aborting");
                await confirmation.RequireUnchangedAsync(stop);
            }

            return Report(await cluster.Api.ChangeAsync(null, HttpMethod.Post, "/raft/expire", new ExpireRequest(who), stop),
                $"the lease of {who} was revoked", terminal);
        });
        return command;
    }

    private static string[] LeaderFact(ClusterView view, string who) => view.Leader?.Name == who ? [$"{who} is the leader"] : [];

    private static void Confirm(Terminal terminal, string consequence, string question, string aborting)
    {
        terminal.Output.WriteLine(consequence);
        if (!terminal.Confirm(question))
        {
            throw new CliException(aborting);
        }
    }

    /// <summary>Only the group's leader changes its members; null when no node knows who that is.</summary>
    private static async Task<Uri?> LeaderAsync(ClusterClient cluster, CancellationToken cancellation)
    {
        await cluster.Api.IdentifyAsync(cancellation);
        return LeaderIn((await cluster.Api.GetAsync("/raft/members", cancellation)).As<RaftMembersResponse>());
    }

    /// <summary>API of the leader that an answer of <c>GET /raft/members</c> names.</summary>
    private static Uri? LeaderIn(RaftMembersResponse? group) =>
        group?.Members.FirstOrDefault(static member => member.Role == "leader") is { } leader ? MemberUri.Of(leader.Name, leader.ApiUrl) : null;

    private static int Report(ApiAnswer answer, string done, Terminal terminal)
    {
        if (!answer.IsSuccess)
        {
            throw new CliException($"{answer.Body.Trim()} (status {answer.Status})");
        }

        var text = answer.Json is null && answer.Body.Trim().Length > 0 ? answer.Body.Trim() : done;
        terminal.Output.WriteLine("Success: " + text);
        return 0;
    }
}
