using System.CommandLine;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Operations;
using Command = System.CommandLine.Command;

namespace Patroni.Raft.Cli.Verbs;

/// <summary><c>reinit</c>.</summary>
internal static class ReinitVerb
{
    private enum Outcome
    {
        Started,

        /// <summary>The member is at it already, and whoever was asked lets it go on.</summary>
        LeftAlone,

        Refused,
    }

    public static void AddTo(RootCommand root, ClientOptionSet client, Terminal terminal)
    {
        var (name, members, force) = (ClusterVerb.ClusterName(), ClusterVerb.MemberNames(), ClusterVerb.Force());
        var fromLeader = new Option<bool>("--from-leader") { Description = "Get basebackup from leader" };
        var wait = new Option<bool>("--wait") { Description = "Wait until reinitialization completes" };
        var check = OperationDisplay.Check();
        var command = new Command("reinit", "Reinitialize cluster member") { name, members, ClusterVerb.Group(), force, fromLeader, wait, check };
        root.Subcommands.Add(command);
        command.SetAction(async (parsed, stop) =>
        {
            var (cluster, view, named) = await ClusterVerb.OpenAsync(client, parsed, parsed.GetValue(name), parsed.GetValue(members), stop);
            using var opened = cluster;
            var forced = parsed.GetValue(force);
            var chosen = MemberSelection.Choose(view, named, "replica", forced, "reinitialize", terminal);
            if (parsed.GetValue(check))
            {
                foreach (var member in chosen)
                {
                    if (view.Document.Raft?.Operation is { Kind: not ReinitParameters.Kind } other)
                    {
                        OperationDisplay.Plan(new([$"Stop PostgreSQL on {member}, delete its data, and clone it again"],
                            [$"operation {other.Id} ({other.Kind}) has not ended, so the agent of {member} takes the request directly, "
                                + "and forgets it at its next restart", .. view.ConditionLines]), terminal);
                        continue;
                    }

                    var parameters = new ReinitParameters(member, parsed.GetValue(fromLeader), forced);
                    OperationDisplay.Plan(await new OperationClient(cluster).StartAsync(view, ReinitParameters.Kind, parameters,
                        OperationParameters.Default.ReinitParameters, isCheck: true, stop), terminal);
                }

                return 0;
            }

            MemberSelection.Confirm(chosen, forced, "reinitialize", terminal);
            if (!forced) await new Confirmation(cluster, view, terminal).RequireUnchangedAsync(stop);
            var started = new List<(string, Uri, ReinitWait.Former)>();
            var code = await MemberSelection.ForEachAsync(chosen, async member =>
            {
                var api = MemberSelection.Api(view, member);
                var before = parsed.GetValue(wait) ? await ReinitWait.AskAsync(cluster.Api, api, member, stop) : null;
                var outcome = await StartAsync(cluster, view, member, forced, parsed.GetValue(fromLeader), terminal, stop);
                if (outcome == Outcome.Started && before is not null)
                {
                    started.Add((member, api, before));
                }

                return outcome != Outcome.Refused;
            }, "reinitialize", terminal);
            if (started.Count > 0)
            {
                await ReinitWait.UntilDoneAsync(cluster.Api, started, terminal, stop);
            }

            return code;
        });
    }

    private static async Task<Outcome> StartAsync(ClusterClient cluster, ClusterView view, string member, bool force, bool fromLeader, Terminal terminal,
        CancellationToken cancellation)
    {
        static SettingScalar Flag(bool value) => new(value ? "true" : "false", SettingScalarKind.Boolean);
        while (true)
        {
            var body = SettingMap.Empty.With("force", Flag(force)).With("from_leader", Flag(fromLeader));
            var answer = await cluster.Api.ChangeOnlyAsync(MemberSelection.Api(view, member), HttpMethod.Post, "/reinitialize", body, cancellation);
            if (MemberSelection.Report(answer, member, "reinitialize", terminal)) return Outcome.Started;
            if (force || answer.Code != ReplyCodes.Busy) return Outcome.Refused;
            // The members before this one have changed, because this command re-clones them.
            var confirmation = new Confirmation(cluster, await cluster.ReadAsync(cancellation), terminal);
            if (!await confirmation.AskAsync("Do you want to cancel it and reinitialize anyway?", cancellation)) return Outcome.LeftAlone;
            force = true;
        }
    }
}
