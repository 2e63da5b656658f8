using System.Collections.Immutable;
using System.CommandLine;
using System.Globalization;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Output;
using Patroni.Raft.Cli.Parsing;
using Patroni.Raft.StateMachine.State;
using Command = System.CommandLine.Command;

namespace Patroni.Raft.Cli.Verbs;

/// <summary><c>events</c>: the replicated history of decisions, as it is or as it comes.</summary>
internal static class EventsVerb
{
    private const int ShownBeforeFollowing = 10;

    public static void AddTo(RootCommand root, ClientOptionSet client, Terminal terminal)
    {
        var follow = new Option<bool>("--follow", "-f")
        {
            Description =
            "Keep printing new events. Reconnect to another node if a node fails"
        };
        var since = new Option<string?>("--since")
        { Description = "Show only events after this event number, time (ISO 8601) or age (15m, 2h)", HelpName = "ID|TIME|AGE" };
        var limit = new Option<int?>("--limit")
        { Description = "Show only the newest N events", HelpName = "N", CustomParser = Values.WholeNumber<int>("--limit") };
        var format = new Option<string>("--format")
        {
            Description = "Output format: pretty (one sentence per line) or json (one object per line)", HelpName = "FORMAT",
            DefaultValueFactory = _ => "pretty"
        };
        var audit = new Option<bool>("--audit")
        {
            Description =
            "Show only operator requests, with user, address and reason. Requires credentials for changing the cluster"
        };
        format.AcceptOnlyFromAmong("pretty", "json");
        var name = ClusterVerb.ClusterName();
        var command = new Command("events", "Show the event log of the cluster") { name, follow, since, limit, audit, format };
        command.SetAction(async (parsed, stop) =>
        {
            var start = Since(parsed.GetValue(since));
            await ClusterVerb.CheckNameAsync(client, parsed, parsed.GetValue(name), stop);
            using var cluster = client.Open(parsed);
            Func<EventRecord, string> line = parsed.GetValue(format) == "json" ? EventLines.Json : EventLines.Text;
            var isAudit = parsed.GetValue(audit);
            void Print(EventRecord record)
            {
                if (isAudit && record.By is null)
                {
                    return;
                }

                terminal.Output.WriteLine(line(record));
                terminal.Output.Flush();
            }

            var answer = await cluster.Api.GetAsync(string.Create(CultureInfo.InvariantCulture, $"/events?since={start.Id}{(isAudit ? "&audit=1" : "")}"),
                stop);
            if (!answer.IsSuccess)
            {
                throw answer.Unexpected();
            }

            var (events, last) = ReplicatedState.ParseEvents(answer.Body);
            ImmutableArray<EventRecord> chosen = [.. events.Where(record => record.UnixMs >= start.UnixMs)];
            var shown = parsed.GetValue(limit) ?? (parsed.GetValue(follow) && parsed.GetValue(since) is null ? ShownBeforeFollowing : chosen.Length);
            foreach (var record in chosen.TakeLast(shown))
            {
                Print(record);
            }

            if (parsed.GetValue(follow))
            {
                // A node that is behind what the user has seen must not start all over.
                await new EventFeed(cluster.Api, Print, notice => terminal.Error.WriteLine(notice)).FollowAsync(Math.Max(last, start.Id), stop);
            }

            return 0;
        });
        root.Subcommands.Add(command);
    }

    private static (long Id, long UnixMs) Since(string? text)
    {
        if (text is null)
        {
            return (0, 0);
        }

        if (long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var id))
        {
            return (id, 0);
        }

        if (Values.AgeOf(text) is { } age)
        {
            return (0, DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() - (long)age.TotalMilliseconds);
        }

        // Accepts the times that this command prints.
        var time = text.Replace(" UTC", "Z", StringComparison.Ordinal);
        return DateTimeOffset.TryParse(time, CultureInfo.InvariantCulture, DateTimeStyles.AssumeLocal, out var at)
            ? (0, at.ToUnixTimeMilliseconds())
            : throw new CliException($"Invalid value for '--since': '{text}'. Use an event number (412), "
                + "a time (2026-09-24T12:00:00Z) or an age (15m).", 2);
    }
}
