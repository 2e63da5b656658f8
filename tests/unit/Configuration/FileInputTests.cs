using System.Text;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.StateMachine.Configuration;
using Xunit;
using static Patroni.Raft.UnitTests.Configuration.ConfigurationFixture;

namespace Patroni.Raft.UnitTests.Configuration;

/// <summary>Encodings, ordinary YAML idioms and oversized files.</summary>
public sealed class FileInputTests : IDisposable
{
    private readonly ConfigurationFixture fixture = new();
    private readonly List<ConfigurationProblem> problems = [];

    public void Dispose() => fixture.Dispose();

    [Theory]
    [InlineData("utf-8", "Grüße", null)]
    [InlineData("utf-16", "Grüße", null)]
    [InlineData("utf-16BE", "Grüße", null)]
    [InlineData("utf-32", "Grüße", null)]
    [InlineData("latin1", null, 2)]
    public void Password_is_read_intact_or_refused_with_its_line(string encoding, string? password, int? line)
    {
        string path = fixture.Write("");
        File.WriteAllText(path, "name: a\npassword: Grüße\nscope: b\n", Encoding.GetEncoding(encoding));
        Assert.Equal(password, SettingReader.Text(ConfigurationFiles.Read(path, problems)?["password"]));
        Assert.Equal(line, problems.SingleOrDefault()?.Line);
    }

    [Fact]
    public void Invalid_text_is_refused_in_standard_input_variables_and_json_escapes()
    {
        Assert.Null(ConfigurationText.Read(new StringReader("a: b\nc: \uFFFD"), "standard input", problems));
        Assert.Null(ConfigurationFiles.Parse("{\n\"a\": \"\\ud800\"}", "a.json", problems));
        Assert.Equal([2, 2], problems.Select(static problem => problem.Line));
        Assert.Single(fixture.Load(Minimal, environment: [("PATRONI_SUPERUSER_PASSWORD", "Gr\uFFFDe")]).Problems);
    }

    [Theory]
    [InlineData("x-tags: &t {nosync: true}\ntags: *t\n")]
    [InlineData("tags: {nosync: true}\n---\n")]
    [InlineData("tags: {nosync: true}\n---\n# nothing\n---")]
    public void Anchor_keys_and_empty_documents_are_accepted(string end) =>
        Assert.True(fixture.Load(Minimal + end).Configuration?.Tags.NoSync);

    [Fact]
    public void Second_document_with_content_is_refused() => Assert.Single(fixture.Load(Minimal + "---\n---\ntags: {}\n").Problems);

    [Theory]
    [InlineData("\t", "\n")]
    [InlineData("\t\t", "\r\n")]
    [InlineData("\t", "\n\n# comment\n")]
    public void Tab_is_reported_on_its_own_line(string tab, string separator)
    {
        string[] lines = Minimal.Replace("\n", separator).Split('\n');
        Assert.All(Enumerable.Range(0, lines.Length).Where(i => lines[i].StartsWith(' ')), at =>
        {
            string text = string.Join('\n', lines.Select((line, i) => i == at ? tab + line.TrimStart() : line));
            ConfigurationProblem problem = Assert.Single(fixture.Load(text).Problems);
            Assert.True(problem.Line == at + 1 && problem.Message.Contains("tab"), problem.ToString());
        });
    }

    [Theory]
    [InlineData("no_failover", 1)]
    [InlineData("NoLoadBalance", 1)]
    [InlineData("failover-priority", 1)]
    [InlineData("nofailover", 0)]
    [InlineData("datacenter", 0)]
    public void Nearly_known_tag_gets_a_notice(string tag, int notices) =>
        Assert.Equal(notices, fixture.Load(Minimal + $"tags: {{{tag}: 1}}\n").Configuration!.Notices.Length);

    [Theory]
    [InlineData("a:\n", "- 1\n")]
    [InlineData("a: [", "1, ")]
    [InlineData("", "---\n")]
    public void Parsing_stops_at_the_limit_of_values(string start, string item)
    {
        // The syntax error at the end is never reached.
        string text = start + string.Concat(Enumerable.Repeat(item, ConfigurationFiles.MaxValues + 5000)) + "'";
        Assert.Null(ConfigurationFiles.Parse(text, "a.yml", problems));
        Assert.Contains($"more than {ConfigurationFiles.MaxValues} values", Assert.Single(problems).Message);
    }

    [Fact]
    public void Aliases_of_a_long_text_are_limited()
    {
        string text = $"a: &a {new string('x', 100_000)}\nb: [{string.Join(", ", Enumerable.Repeat("*a", 200))}]";
        Assert.Null(ConfigurationFiles.Parse(text, "a.yml", problems));
        Assert.Contains("4 MiB", Assert.Single(problems).Message);
    }

    [Fact]
    public void Report_is_limited_in_number_and_length()
    {
        string keys = string.Concat(Enumerable.Range(0, 2000).Select(static i => $"k{i}: 1\n"));
        var found = fixture.Load(Minimal + $"? {new string('k', 50_000)}\n: 1\n" + keys).Problems;
        Assert.Equal(ConfigurationProblem.MaxReported + 1, found.Count);
        Assert.All(found, static problem => Assert.InRange(problem.ToString().Length, 1, 1500));
    }

    [Theory]
    [InlineData("tags", "note")]
    [InlineData("bootstrap.dcs", "postgresql.parameters.search_path")]
    public void Replicated_sections_of_a_new_node_are_limited(string section, string key) => Assert.Equal(section,
        Assert.Single(fixture.Load(Minimal, set: [$"{section}.{key}={new string('x', SettingLimits.MaxBytes)}"]).Problems).Path);

    [Fact]
    public void Json_may_begin_with_a_comment() =>
        Assert.Equal("a", SettingReader.Text(ConfigurationFiles.Parse("// note\n{\n\"name\": \"a\"}", "a.json", problems)?["name"]));

    [Fact]
    public void No_break_space_is_named() =>
        Assert.Contains("U+00A0", Assert.Single(fixture.Load(Minimal.Replace("scope: ", "scope:\u00A0")).Problems).Message);
}
