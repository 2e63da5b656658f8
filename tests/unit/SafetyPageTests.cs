using System.Text.RegularExpressions;
using Xunit;

namespace Patroni.Raft.UnitTests;

/// <summary>Every guarantee of docs/contributing/safety.md has a row in docs/contributing/testing.md, and the tests in that row exist.</summary>
public sealed partial class SafetyPageTests
{
    [Fact]
    public void Every_guarantee_names_tests_and_all_of_them_exist()
    {
        string page = Read("testing.md");
        HashSet<string> known = [.. Directory.EnumerateFiles(Path.Combine(RepositoryFiles.Root, "tests"), "*Tests*.cs", SearchOption.AllDirectories)
            .Select(static file => Path.GetFileName(file).Split('.')[0])];
        string[] missing = [.. TestName().Matches(page).Select(static match => match.Groups[1].Value).Distinct().Where(name => !known.Contains(name))];
        Assert.True(missing.Length == 0, $"there is no test named {string.Join(", ", missing)}");
        string[] guarantees = [.. page.Split('\n').Where(static line => Guarantee().IsMatch(line))];
        Assert.NotEmpty(guarantees);
        Assert.All(
            guarantees, static line => Assert.True(TestName().IsMatch(line) || line.Contains("`tests/", StringComparison.Ordinal), $"no test holds: {line}"));
    }

    [Fact]
    public void Both_pages_list_the_same_guarantees() => Assert.Equal(IdsIn("safety.md"), IdsIn("testing.md"));

    private static string[] IdsIn(string page) =>
        [.. Guarantee().Matches(Read(page)).Select(static match => match.Groups[1].Value).Order(StringComparer.Ordinal)];

    private static string Read(string page) => File.ReadAllText(Path.Combine(RepositoryFiles.Root, "docs", "contributing", page));

    [GeneratedRegex(@"`(\w+Tests)`")]
    private static partial Regex TestName();

    [GeneratedRegex(@"^\| (G\d\w*)", RegexOptions.Multiline)]
    private static partial Regex Guarantee();
}
