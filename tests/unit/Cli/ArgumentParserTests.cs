using System.CommandLine;
using System.Diagnostics;
using Patroni.Raft.Cli;
using Patroni.Raft.Cli.Backups;
using Patroni.Raft.Cli.Dispatch;
using Patroni.Raft.Cli.Output;
using Patroni.Raft.Cli.Parsing;
using Patroni.Raft.Cli.Restoring;
using Patroni.Raft.Cli.Verbs;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.Tests.Shared;
using Xunit;

namespace Patroni.Raft.UnitTests.Cli;

/// <summary>Every parser of an argument gives a result or a <see cref="CliException"/>, quickly. No command is run.</summary>
public sealed class ArgumentParserTests
{
    private const int Seed = 76;

    private static readonly string[] Pieces =
    [
        "", " ", "0", "-1", "2147483647", "9223372036854775807", "1e400", "NaN", "s", "m", "h", "d", ".", "a.", "=", "/", ":", ",", "#", "\"", "'",
        "[", "{", "]", "}", "\\", "\n", "ß", "0001-01-01", "9999-12-31", " 23:59:59", "+14", "-14", " CET", "FFFFFFFF", "null", "exclude=", "*a", "&a ",
    ];

    private static readonly TimeZoneInfo Tokyo = TimeZoneInfo.FindSystemTimeZoneById("Asia/Tokyo");

    [Fact]
    public void Options_and_arguments_of_all_commands_take_any_text()
    {
        RootCommand root = CommandLine.Build(new Terminal(TextReader.Null, TextWriter.Null, TextWriter.Null, interactive: false), ProgramName.Product);
        var random = new Random(Seed);
        string[] limits = ["2147483647h", "2147483647d", "2147483647m", "99999999999999999999"];
        int count = 0;
        foreach (string[] words in PlacesOf(root, []))
        {
            foreach (string text in limits.Concat(Enumerable.Range(0, 6).Select(_ => Draw(random))))
                Check($"{string.Join(' ', words)} {text}", () => root.Parse([.. words, text]).Errors);
            count++;
        }
        Assert.InRange(count, 200, int.MaxValue);
    }

    [Fact]
    public void Times_settings_and_repository_options_take_any_text()
    {
        var random = new Random(Seed);
        for (int count = 0; count < 3000; count++)
        {
            (string text, string other) = (Draw(random), Draw(random));
            Check(text, () => ClusterVerb.Scheduled(text));
            Check(text, () => TargetOptions.Time(text, Tokyo));
            Check(text, () => Values.AgeOf(text));
            Check($"{text}={other}", () => YamlText.Block(Edit($"{text}={other}")));
            Check($"a={text}", () => ReadOptions([$"a={text}", other]));
        }
    }

    [Fact]
    public void A_deep_path_is_refused() =>
        Assert.All([70, 60_000], static dots => Assert.Throws<CliException>(() => Edit(string.Concat(Enumerable.Repeat("a.", dots)) + "a=1")));

    [Theory]
    [InlineData("\"$user\", public", "\"$user\", public")]
    [InlineData("'\"$user\", public'", "\"$user\", public")]
    [InlineData("\"a\\\", b\"", "a\", b")]
    public void A_list_for_PostgreSQL_can_begin_with_a_quoted_name(string text, string value) =>
        Assert.Equal(value, SettingReader.Text(Edit($"search_path={text}")["search_path"]));

    [Fact]
    public void A_large_options_file_is_read_in_linear_time()
    {
        long started = Stopwatch.GetTimestamp();
        string text = ReadOptions([$"a=b{new string(' ', 1_000_000)}c", .. Enumerable.Range(0, 100_000).Select(static number => $"exclude=d{number}")]);

        Assert.Equal(100_001, text.Count('\n'));
        SpeedLimit.Check("The options file", Stopwatch.GetElapsedTime(started).TotalMilliseconds, 2000, busyLimit: 60_000);
    }

    private static SettingMap Edit(string pair) => ConfigChanges.Plain(new ConfigChanges(null, null, [pair]).ApplyTo(SettingMap.Empty, TextReader.Null));

    private static string ReadOptions(string[] lines)
    {
        var options = new ToolOptions();
        options.AddFile(lines);
        return options.ToChoice("/r").Text;
    }

    /// <summary>The words before each place where a command takes a value.</summary>
    private static IEnumerable<string[]> PlacesOf(System.CommandLine.Command command, string[] path) =>
    [
        path,
        .. command.Options.Select(option => (string[])[.. path, option.Name]),
        .. command.Subcommands.SelectMany(below => PlacesOf(below, [.. path, below.Name])),
    ];

    private static string Draw(Random random) => string.Concat(Enumerable.Range(0, random.Next(1, 5))
        .SelectMany(_ => Enumerable.Repeat(Pieces[random.Next(Pieces.Length)], random.Next(12) == 0 ? random.Next(60, 300) : 1)));

    private static void Check(string input, Func<object?> parse)
    {
        long started = Stopwatch.GetTimestamp();
        Exception? error = Record.Exception(parse);
        Assert.True(error is null or CliException { Message.Length: > 0 }, $"{input}: {error}");
        SpeedLimit.Check(input, Stopwatch.GetElapsedTime(started).TotalMilliseconds, 1000, busyLimit: 20_000);
    }
}
