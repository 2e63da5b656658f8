using System.CommandLine;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Output;
using Command = System.CommandLine.Command;

namespace Patroni.Raft.Cli.Verbs;

/// <summary><c>slots</c>: the replication slots of all members, and an end for one that nobody needs.</summary>
internal static class SlotVerbs
{
    public static void AddTo(RootCommand root, ClientOptionSet client, Terminal terminal)
    {
        var name = ClusterVerb.ClusterName();
        var drop = new Option<string?>("--drop") { Description = "Drop this replication slot on all members", HelpName = "SLOT" };
        var force = ClusterVerb.Force();
        var format = ListVerbs.FormatOption();
        var command = new Command("slots", "Show the replication slots and the WAL that they retain") { name, drop, force, format };
        command.SetAction(async (parsed, stop) =>
        {
            var (cluster, view) = await ClusterVerb.OpenAsync(client, parsed, parsed.GetValue(name), stop);
            using var opened = cluster;
            var members = await SlotSurvey.TakeAsync(cluster, view, stop);
            foreach (var member in members)
            {
                if (member.Reply?.Denial is { } denial) terminal.Error.WriteLine($"Warning: {member.Member} was not checked: {denial}");
            }

            if (parsed.GetValue(drop) is { } slot)
            {
                var owners = members.Where(m => m.Slots?.Any(s => s.Name == slot) == true).ToList();
                var code = await DropAsync(cluster, view, owners, slot, parsed.GetValue(force), terminal, stop);
                foreach (var absent in members.Where(static m => m.AbsentSince is not null))
                {
                    terminal.Error.WriteLine($"Note: {absent.Member} is not reporting and may also have this slot. "
                        + $"Repeat the command when {absent.Member} is back.");
                }

                return code;
            }

            terminal.Output.Write(SlotTable.Render(view.Scope, members, parsed.GetValue(format)!));
            return 0;
        });
        root.Subcommands.Add(command);
    }

    private static async Task<int> DropAsync(
        ClusterClient cluster, ClusterView view, List<MemberSlots> owners, string slot, bool force, Terminal terminal,
        CancellationToken cancellation)
    {
        if (owners.Count == 0)
        {
            throw new CliException($"No reachable member has a replication slot '{slot}'. Run 'slots' for the list.");
        }

        var where = string.Join(", ", owners.Select(static m => m.Member));
        if (!force && !await new Confirmation(cluster, view, terminal).AskAsync(
            $"The slot's consumer will lose its position. Are you sure you want to drop replication slot {slot} on {where}?", cancellation))
        {
            throw new CliException("Aborting");
        }

        var failed = false;
        foreach (var owner in owners)
        {
            var path = "/slots/" + Uri.EscapeDataString(slot);
            var answer = await cluster.Api.ChangeOnlyAsync(owner.Api, HttpMethod.Delete, path, null, cancellation);
            (answer.IsSuccess ? terminal.Output : terminal.Error).WriteLine(answer.Body.Trim());
            failed |= !answer.IsSuccess;
        }

        return failed ? 1 : 0;
    }
}
