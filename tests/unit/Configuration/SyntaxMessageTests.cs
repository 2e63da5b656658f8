using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.StateMachine.Configuration;
using Xunit;

namespace Patroni.Raft.UnitTests.Configuration;

/// <summary>A configuration that cannot be read is explained without the text of a library's exception.</summary>
public sealed class SyntaxMessageTests
{
    [Theory]
    [InlineData("{\n\"a\": 1,\n}", 2, "JSON does not allow a comma before '}'")]
    [InlineData("{\"a\": [\n1 /* x */, // y\n]}", 2, "JSON does not allow a comma before ']'")]
    [InlineData("{\n\"a\": 1\n\"b\": 2}", 2, "needs a comma or '}'")]
    [InlineData("{\"a\": [1}", 1, "needs a comma or ']'")]
    [InlineData("{\na: 1}", 2, "key in double quotes")]
    [InlineData("{\"a\" 1}", 1, "followed by a colon")]
    [InlineData("{\"a\": 'secret'}", 1, "single quotes")]
    [InlineData("{\"a\": tsecret}", 1, "needs a value")]
    [InlineData("{\"a\": \"\\secret\"}", 1, "backslash")]
    [InlineData("{\"a\": 1\n# note\n}", 2, "# comments")]
    [InlineData("{\n\"a\": {}", 2, "ends too early")]
    [InlineData("{}\n}", 2, "outside the outermost")]
    [InlineData("{\"a\": 1,\n\"a\": 2}", 2, "'a' appears twice")]
    public void Json_mistake_is_named_with_its_line(string text, int line, string cause)
    {
        ConfigurationProblem problem = Assert.Single(Problems(text, "a.json"));
        Assert.Contains(cause, problem.Message);
        Assert.DoesNotContain("secret", problem.Message);
        Assert.Equal(line, problem.Line);
    }

    [Theory]
    [InlineData("a:\n    b: 1\n  c: 2\n", "the indentation and the colons")]
    [InlineData("a: 1\nb\nc: 2\n", "the indentation and the colons")]
    [InlineData("a: [\n", "closing bracket")]
    [InlineData("a: \"\\q\"\n", "backslash")]
    [InlineData("a: [*b]\n", "has no anchor")]
    [InlineData("a: {{b}}\n", "in quotes")]
    public void Yaml_mistake_is_named(string text, string cause) => Assert.Contains(cause, Assert.Single(Problems(text, "a.yml")).Message);

    [Theory]
    [InlineData("a.yml", "a:\n", "- 1\n", "is too large")]
    [InlineData("a.yml", "a:\n", "- ", "values are nested deeper")]
    [InlineData("a.json", "{\"a\": [", "1,", "is too large")]
    [InlineData("a.json", "{\"a\": ", "[", "values are nested deeper")]
    public void Exceeded_limit_is_not_called_invalid_syntax(string file, string start, string item, string message) => Assert.StartsWith(
        message, Assert.Single(Problems(start + string.Concat(Enumerable.Repeat(item, ConfigurationFiles.MaxValues + 1)), file)).Message);

    [Theory]
    [InlineData("a.yml", "a: &x {b: \"c\", d: [1, 'e']}\nf:\n  - *x\n  - g: !!str h\n")]
    [InlineData("a.json", "{\"a\": {\"b\": \"c\"}, // d\n\"e\": [1.5, true, null]}")]
    public void No_typing_error_shows_library_text(string file, string valid)
    {
        Assert.Empty(Problems(valid, file));
        var texts = Enumerable.Range(0, valid.Length).SelectMany(at => "{}[],:'\"\\#&*!%|>-?/ \t\n"
            .Select(typed => valid.Insert(at, typed.ToString())).Append(valid.Remove(at, 1)).Append(valid[..at]));
        // The sentences of both libraries start with a capitalized word or end with a full stop. Ours do neither.
        Assert.All(texts.SelectMany(text => Problems(text, file)), static problem => Assert.DoesNotMatch(@"[A-Z][a-z]+ |\.$", problem.Message));
    }

    [Theory]
    [InlineData("HOME", true)]
    [InlineData("PATRONI_SUPERUSER_PASSWORD", true)]
    [InlineData("PATRONI_SCOPE", false)]
    public void Missing_file_is_one_problem_unless_the_environment_describes_a_cluster(string variable, bool isFileMissing)
    {
        var problems = ConfigurationLoader.Load(new() { Environment = new Dictionary<string, string> { [variable] = "x" } }).Problems;
        if (isFileMissing) Assert.StartsWith("No configuration file was given.", Assert.Single(problems).ToString());
        else Assert.Equal(["name", "restapi", "raft", "postgresql"], problems.Select(static problem => problem.Path));
    }

    [Fact]
    public void Unreadable_file_is_reported_with_the_error_of_the_operating_system()
    {
        using var fixture = new ConfigurationFixture();
        string path = Path.Combine(fixture.Directory, "loop.yml");
        File.CreateSymbolicLink(path, path);
        Assert.Equal("cannot be read: Too many levels of symbolic links", Assert.Single(ConfigurationLoader.Load(new() { Path = path }).Problems).Message);
    }

    private static List<ConfigurationProblem> Problems(string text, string file)
    {
        List<ConfigurationProblem> problems = [];
        ConfigurationFiles.Parse(text, file, problems);
        return problems;
    }
}
