using System.Text.RegularExpressions;
using Xunit;

namespace Patroni.Raft.UnitTests;

/// <summary>
/// The walks in docs/contributing/architecture.md lead somebody who is new through the code:
/// every file that they name is there, and the members that they name are
/// declared in it.
/// </summary>
public sealed partial class WalkTests
{
    [Fact]
    public void Every_step_of_a_walk_leads_to_files_with_the_members_that_it_names()
    {
        string text = File.ReadAllText(Path.Combine(RepositoryFiles.Root, "docs", "contributing", "architecture.md"));
        string section = text.Split("\n## ").Single(static part => part.StartsWith("Four walks", StringComparison.Ordinal));
        Assert.Equal(4, section.Split("\n1. ").Length - 1);
        foreach (Match step in Steps().Matches(section))
        {
            string code = "";
            int members = 0;
            foreach (Match quoted in Quoted().Matches(step.Value))
            {
                string name = quoted.Groups[1].Value;
                if (name.StartsWith("src/", StringComparison.Ordinal))
                {
                    string file = Path.Combine(RepositoryFiles.Root, name);
                    Assert.True(File.Exists(file), $"{name} is gone: {step.Value}");
                    code = File.ReadAllText(file);
                }
                else if (Member().IsMatch(name))
                {
                    members++;
                    Assert.True(
                        Regex.IsMatch(code, $@"^ *(public|internal|private)\b[^;=\n]*\b{name}( =>|\()", RegexOptions.Multiline),
                        $"{name} is not declared in the file named before it: {step.Value}");
                }
            }
            Assert.True(members > 0, $"no member to begin with: {step.Value}");
        }
    }

    [Fact]
    public void Every_decision_is_listed()
    {
        string folder = Path.Combine(RepositoryFiles.Root, "docs", "contributing", "decisions");
        string list = File.ReadAllText(Path.Combine(folder, "README.md"));
        foreach (string file in Directory.GetFiles(folder, "*.md").Select(static path => Path.GetFileName(path)!).Where(static name => name != "README.md"))
            Assert.Contains($"({file})", list);
    }

    [GeneratedRegex(@"^\d+\. .*(\n {4}.*)*$", RegexOptions.Multiline)]
    private static partial Regex Steps();

    [GeneratedRegex("`([^`]+)`")]
    private static partial Regex Quoted();

    [GeneratedRegex("^[A-Z][A-Za-z]+$")]
    private static partial Regex Member();
}
