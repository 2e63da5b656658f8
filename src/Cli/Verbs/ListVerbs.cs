using System.CommandLine;
using System.Globalization;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Output;
using Patroni.Raft.Cli.Parsing;

namespace Patroni.Raft.Cli.Verbs;

/// <summary><c>list</c> and <c>topology</c>.</summary>
internal static class ListVerbs
{
    /// <summary>The formats of all verbs that print tables.</summary>
    public static Option<string> FormatOption() =>
        new Option<string>("--format", "-f") { Description = "Output format", DefaultValueFactory = _ => "pretty" }.OneOf("pretty", "tsv", "json", "yaml",
            "yml");

    /// <summary>The format that a word of <see cref="FormatOption"/> names.</summary>
    public static MemberFormat FormatOf(string? word) => word switch
    {
        "tsv" => MemberFormat.Tsv,
        "json" => MemberFormat.Json,
        "yaml" or "yml" => MemberFormat.Yaml,
        _ => MemberFormat.Pretty,
    };

    public static void AddTo(RootCommand root, ClientOptionSet client, Terminal terminal)
    {
        root.Subcommands.Add(List("list", "List the Patroni members for a given Patroni", client, terminal));
        root.Subcommands.Add(
            Verb("topology", "Prints ASCII topology for given cluster", client, terminal, [], _ => MemberFormat.Topology, _ => false, _ => false, _ => null));
    }

    /// <summary>Adds <c>list</c> under the name that people type first.</summary>
    public static void AddStatusTo(RootCommand root, ClientOptionSet client, Terminal terminal) =>
        root.Subcommands.Add(List("status", "Show the members and their problems, as 'list' does", client, terminal));

    private static Command List(string name, string description, ClientOptionSet client, Terminal terminal)
    {
        var format = FormatOption();
        var extended = new Option<bool>("--extended", "-e") { Description = "Show some extra information" };
        var timestamp = new Option<bool>("--timestamp", "-t") { Description = "Print timestamp" };
        var site = ClusterVerb.Site();
        return Verb(name, description, client, terminal, [extended, timestamp, site, format],
            p => FormatOf(p.GetValue(format)), p => p.GetValue(extended), p => p.GetValue(timestamp), p => p.GetValue(site));
    }

    private static Command Verb(string name, string description, ClientOptionSet client, Terminal terminal, IReadOnlyList<Option> own,
        Func<ParseResult, MemberFormat> format, Func<ParseResult, bool> extended, Func<ParseResult, bool> timestamp, Func<ParseResult, string?> site)
    {
        var clusters = new Argument<string[]>("CLUSTER_NAMES") { Description = "Name of the cluster", Arity = ArgumentArity.ZeroOrMore };
        var watch = new WatchOptions();
        var command = new Command(name, description) { clusters, ClusterVerb.Group() };
        foreach (var option in own.Concat(watch.All))
        {
            command.Options.Add(option);
        }

        command.SetAction(async (parsed, stop) =>
        {
            using var cluster = client.Open(parsed);
            var warned = new HashSet<string>();
            await watch.RepeatAsync(parsed, ReadAsync, watch.IsWanted(parsed) ? terminal.Redraw : terminal.Output.Write, stop);
            return 0;

            async Task<string> ReadAsync()
            {
                var view = await cluster.ReadAsync(stop);
                foreach (var wanted in parsed.GetValue(clusters) ?? [])
                {
                    ClusterClient.CheckName(wanted, view);
                }

                foreach (var warning in view.OtherConditions.Select(static condition => condition.Describe()).Where(warned.Add))
                    terminal.Error.WriteLine("Warning: " + warning);
                // The output of patronictl and the formats for programs stay as they are.
                bool isForPeople = format(parsed) is MemberFormat.Pretty or MemberFormat.Topology && !terminal.PrintsAsPatroni;
                ExplainResponse? told =
                    isForPeople ? await cluster.Api.TryReadAsync<ExplainResponse>(cluster.Api.Nodes[0], "/explain?limit=0", stop) : null;
                string older = isForPeople ? await OlderAgentsAsync(cluster.Api, stop) : "";
                return (timestamp(parsed) ? DateTime.Now.ToString("yyyy-MM-dd HH:mm:ss\n", CultureInfo.InvariantCulture) : "")
                    + MemberTable.Render(view, terminal, format(parsed), extended(parsed), site(parsed), SituationText.Read(told?.Now))
                    + older;
            }
        });
        return command;
    }

    /// <summary>The command line makes this comparison, because an agent of the previous release knows only its own version.</summary>
    private static async Task<string> OlderAgentsAsync(ApiClient api, CancellationToken cancellation)
    {
        try
        {
            AgentSurvey survey = await AgentSurvey.TakeQuicklyAsync(api, cancellation);
            return survey.Rollout.Older.IsEmpty ? ""
                : $" Agents that are older than the installed version {ProgramVersion.Current}: {survey.OlderAgents}\n"
                    + " Install that version on every node, and run 'patroni-raft restart-agent --all'.\n";
        }
        catch (CliException)
        {
            // Patroni has no such state, and the members are worth showing without it.
            return "";
        }
    }
}
