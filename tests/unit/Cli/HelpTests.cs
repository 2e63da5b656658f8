using System.CommandLine;
using Patroni.Raft.Cli;
using Patroni.Raft.Cli.Dispatch;
using Patroni.Raft.Cli.Help;
using Patroni.Raft.Cli.Parsing;
using Xunit;
using Command = System.CommandLine.Command;

namespace Patroni.Raft.UnitTests.Cli;

/// <summary>The help of patronictl's verbs, as a live patronictl printed it (Recorded/*.help.txt).</summary>
public sealed class HelpTests
{
    private const string Program = "patronictl.py";

    // What is ours beside the recorded lines.
    private static readonly Dictionary<string, string[]> Ours = new()
    {
        ["show-config"] = ["--effective", "--name"],
        ["demote-cluster"] = ["--timeout", "--check"],
        ["dsn"] = ["--all", "--driver", "--pooled", "--unpooled"],
        ["edit-config"] = ["--history", "--revert"],
        ["failover"] = ["--site"],
        ["list"] = ["--site"],
        ["promote-cluster"] = ["--timeout", "--token", "--check"],
        ["reinit"] = ["--check"],
        ["restart"] = ["--rolling", "--drain", "--check"],
        ["switchover"] = ["--site", "--check"],
    };

    public static TheoryData<string> Verbs => [.. Directory.EnumerateFiles(Path.Combine(RepositoryFiles.Root, "tests/unit/Cli/Recorded"), "*.help.txt")
        .Select(f => Path.GetFileName(f).Replace(".help.txt", "", StringComparison.Ordinal)).Where(v => v != "patronictl").Order(StringComparer.Ordinal)];

    [Theory]
    [MemberData(nameof(Verbs))]
    public async Task Of_a_verb(string verb)
    {
        // The Citus option is hidden, and the cluster's name is optional wherever that is unambiguous.
        var recorded = string.Join('\n', Recorded(verb).Split('\n').Where(static line => !line.Contains("Citus group", StringComparison.Ordinal)));
        if (verb is "restart" or "reload" or "reinit") recorded = recorded.Replace(" CLUSTER_NAME ", " [CLUSTER_NAME] ", StringComparison.Ordinal);
        var shown = await HelpAsync([verb, "--help"]);
        if (!Ours.TryGetValue(verb, out var ours))
        {
            Assert.Equal(Collapsed(recorded), Collapsed(shown));
            return;
        }

        Assert.All(ours, o => Assert.Contains(o, shown));
        Assert.All(recorded.Split('\n'), line => Assert.Contains(Collapsed(line), Collapsed(shown)));
    }

    [Theory]
    [InlineData(ProgramName.Product)]
    [InlineData(ProgramName.Patronictl)]
    public async Task Every_command_is_listed_with_its_complete_description(string program)
    {
        var help = Collapsed(await HelpAsync(["--help"], program));
        Assert.All(Visible(Root(program)), command => Assert.Contains($" {command.Name} {command.Description}", help));
    }

    [Fact]
    public void Every_command_is_in_exactly_one_group() => Assert.Equal(
        Visible(Root()).Select(c => c.Name).Order(StringComparer.Ordinal),
        HelpGroups.All.SelectMany(group => group.Commands).Order(StringComparer.Ordinal));

    [Fact]
    public async Task Every_command_that_patronictl_lacks_shows_an_example()
    {
        var recorded = Recorded("patronictl");
        var paths = Visible(Root()).Where(c => !recorded.Contains($"\n  {c.Name} ", StringComparison.Ordinal))
            .SelectMany(c => Visible(c).Select(below => $"{c.Name} {below.Name}").Append(c.Name)).ToList();
        Assert.Contains("raft remove", paths);
        foreach (var path in paths)
        {
            Assert.Contains($"\nExamples:\n  patroni-raft {path}", await HelpAsync([.. path.Split(' '), "--help"], ProgramName.Product));
        }
    }

    [Fact]
    public async Task Help_command_prints_what_the_option_does_and_begins_with_the_everyday_commands()
    {
        Assert.Equal(await HelpAsync(["backup", "now", "--help"], ProgramName.Product), await HelpAsync(["help", "backup", "now"], ProgramName.Product));
        string[] lines = (await HelpAsync(["help"], ProgramName.Product)).Split('\n');
        Assert.Equal("Everyday commands:", lines.First(static line => line.EndsWith(':')));

        using var error = new StringWriter();
        var terminal = new Terminal(TextReader.Null, TextWriter.Null, error, interactive: false);
        Assert.Equal(2, await CommandLine.RunAsync(["help", "swichover"], terminal, ProgramName.Product));
        Assert.Contains("did you mean switchover", error.ToString());
    }

    [Fact]
    public void Every_example_parses() => Assert.All(HelpExamples.All, example =>
    {
        var parsed = Root().Parse(example);
        Assert.Empty(parsed.Errors);
        Assert.Contains(example, HelpExamples.Of(parsed.CommandResult.Command));
    });

    [Fact]
    public async Task Of_the_program_has_every_verb_of_patronictl_with_its_words()
    {
        var lines = await HelpAsync(["--help"]);
        // Click cuts two descriptions with "...". We print them in full.
        var recorded = Recorded("patronictl").Replace(" a...", " a dsn of the leader").Replace(" running...", " running Patroni instance");
        Assert.All(recorded.Split('\n').Where(l => !l.Contains("--dcs-url")), line => Assert.Contains(Collapsed(line), Collapsed(lines)));
        Assert.DoesNotContain("witness", lines);
        Assert.Contains("witness", await HelpAsync(["--help"], "patroni-raft"));
        Assert.Contains("Usage: patroni-raft raft members [OPTIONS]", await HelpAsync(["raft", "members", "-h"], "patroni-raft"));
    }

    private static RootCommand Root(string program = ProgramName.Product) =>
        CommandLine.Build(new Terminal(TextReader.Null, TextWriter.Null, TextWriter.Null, interactive: false), program);

    private static IEnumerable<Command> Visible(Command command) => command.Subcommands.Where(c => !c.Hidden);

    private static string Recorded(string verb) => File.ReadAllText(Path.Combine(RepositoryFiles.Root, $"tests/unit/Cli/Recorded/{verb}.help.txt"));

    private static string Collapsed(string text) => string.Join(' ', text.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries));

    private static async Task<string> HelpAsync(string[] args, string program = Program)
    {
        using var output = new StringWriter();
        Assert.Equal(0, await CommandLine.RunAsync(args, new Terminal(TextReader.Null, output, TextWriter.Null, interactive: false), program));
        return output.ToString();
    }
}
