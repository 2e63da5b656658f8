using System.Collections.Immutable;
using System.CommandLine;
using System.Globalization;
using System.Text.Encodings.Web;
using System.Text.Json;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Output;
using Patroni.Raft.Cli.Parsing;
using Patroni.Raft.StateMachine.Narrative;
using Patroni.Raft.StateMachine.State;
using Command = System.CommandLine.Command;

namespace Patroni.Raft.Cli.Verbs;

/// <summary><c>explain</c>: the story of a change of leadership, and why nobody leads now.</summary>
internal static class ExplainVerb
{
    private static readonly StoryJson Json = new(
        new JsonSerializerOptions(StoryJson.Default.Options) { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping });

    public static void AddTo(RootCommand root, ClientOptionSet client, Terminal terminal)
    {
        var name = ClusterVerb.ClusterName();
        var which = new Argument<int?>("N")
        {
            Description = "Leader change to explain: 1 is the latest, 2 is the previous change",
            Arity = ArgumentArity.ZeroOrOne,
            CustomParser = Values.WholeNumber<int>("N"),
        };
        var epoch = new Option<string?>("--epoch")
        {
            Description =
            "Explain the leader change that started this epoch, for example 1.415", HelpName = "EPOCH"
        };
        var timeline = new Option<long?>("--timeline")
        {
            Description = "Explain the leader change that created this timeline",
            HelpName = "TL",
            CustomParser = Values.WholeNumber<long>("--timeline"),
        };
        var list = new Option<bool>("--list", "-l") { Description = "List the leader changes in the event log" };
        var format = Format();
        var command = new Command("explain", "Explain the last failover or switchover, "
            + "or why the cluster has no leader") { name, which, epoch, timeline, list, format };
        command.SetAction(async (parsed, stop) =>
        {
            var (scope, change) = (parsed.GetValue(name), parsed.GetValue(which));
            if (change is null && int.TryParse(scope, NumberStyles.None, CultureInfo.InvariantCulture, out var alone)) (scope, change) = (null, alone);
            if (new[] { change is not null, parsed.GetValue(epoch) is not null, parsed.GetValue(timeline) is not null }.Count(
                given => given) > 1)
            {
                throw new CliException("N, --epoch and --timeline are mutually exclusive", 2);
            }

            await ClusterVerb.CheckNameAsync(client, parsed, scope, stop);
            using var cluster = client.Open(parsed);
            var survey = await GroupSurvey.TakeAsync(cluster.Api, stop);
            var events = ReplicatedState.ParseEvents(await ReadAsync(cluster, survey, "/events", stop)).Events;
            var stories = LeadershipStories.Tell(events);
            if (parsed.GetValue(list))
            {
                terminal.Output.Write(parsed.GetValue(format) == "json" ? Text(new(null, stories)) : StoryText.RenderList(stories));
                return 0;
            }

            var chosen = Choose(stories, change, parsed.GetValue(epoch), parsed.GetValue(timeline));
            var explanation = chosen is not null
                ? new Explanation(null, [chosen])
                : new Explanation(await NowAsync(cluster, survey, events, stop), [.. stories.Take(1)]);
            terminal.Output.Write(parsed.GetValue(format) == "json" ? Text(explanation) : StoryText.Render(explanation));
            return 0;
        });
        root.Subcommands.Add(command);
    }

    private static async Task<Situation> NowAsync(ClusterClient cluster, GroupSurvey survey, ImmutableArray<EventRecord> events, CancellationToken cancellation)
    {
        var state = ReplicatedState.Parse(await ReadAsync(cluster, survey, "/state", cancellation));
        // A node measures the age of the lease, because the clock of this machine may be wrong.
        var told = await cluster.Api.TryReadAsync<ExplainResponse>(survey.Best, "/explain?limit=0", cancellation);
        Situation seen = Situations.Of(state, events, survey.Health, DateTimeOffset.UtcNow.ToUnixTimeMilliseconds(), told?.LeaseAgeMs,
            new() { MayBeFailsafe = survey.Voters.Any(static voter => voter.Status?.FailsafePromise is not null) });
        // Only a node has the whole state, which the verdicts and the next steps need. Only this command has asked every voter.
        if (seen.Kind == SituationKind.NoQuorum) return seen;
        return SituationText.Read(told?.Now) is { Kind: not SituationKind.NoQuorum } now ? now : seen;
    }

    private static Option<string> Format()
    {
        var option = new Option<string>("--format", "-f")
        { Description = "Output format: pretty or json", HelpName = "FORMAT", DefaultValueFactory = _ => "pretty" };
        option.AcceptOnlyFromAmong("pretty", "json");
        return option;
    }

    private static string Text(Explanation explanation) => JsonSerializer.Serialize(explanation, Json.Explanation) + "\n";

    private static LeadershipStory? Choose(ImmutableArray<LeadershipStory> stories, int? which, string? epoch, long? timeline)
    {
        string known = stories.IsEmpty ? "none" : $"1 to {stories.Length}";
        if (which is { } number)
        {
            return stories.FirstOrDefault(story => story.Ago == number)
                ?? throw new CliException(
                    $"The event log has no leader change {number} (available: {known}). Run 'explain --list'.");
        }

        if (epoch is not null)
        {
            return stories.FirstOrDefault(story => story.Epoch?.ToString() == epoch)
                ?? throw new CliException($"The event log has no leader change with epoch {epoch}. Run 'explain --list'.");
        }

        return timeline is { } number2
            ? stories.FirstOrDefault(story => story.Timeline.IsKnown && story.Timeline.Value == number2)
                ?? throw new CliException($"The event log has no promotion to timeline {number2}. Run 'explain --list'.")
            : null;
    }

    // From the node that has applied most: without a quorum the nodes may know differently much.
    private static async Task<string> ReadAsync(ClusterClient cluster, GroupSurvey survey, string path, CancellationToken cancellation)
    {
        var answer = (survey.Best is { } best ? await cluster.Api.TryGetAsync(best, path, cancellation) : null)
            ?? await cluster.Api.GetAsync(path, cancellation);
        return answer.IsSuccess ? answer.Body : throw answer.Unexpected();
    }
}
