using Xunit;

namespace Patroni.Raft.UnitTests.Cli;

/// <summary>
/// Every verb and format against a fixed cluster: Golden/*.txt hold what is printed, asked, sent and returned. UPDATE_GOLDEN=1 rewrites them for review.
/// </summary>
public sealed class GoldenTests
{
    private const string Folder = "tests/unit/Cli/Golden";

    public static TheoryData<string> Scripts =>
        [.. Directory.EnumerateFiles(Path.Combine(RepositoryFiles.Root, Folder), "*.txt").Select(f => Path.GetFileNameWithoutExtension(f))
            .Order(StringComparer.Ordinal)];

    [Theory]
    [MemberData(nameof(Scripts))]
    public async Task Script(string name)
    {
        await using var api = await FakeApi.StartAsync();
        var directory = Directory.CreateTempSubdirectory("golden-");
        try
        {
            var path = $"{Folder}/{name}.txt";
            RepositoryFiles.MustBe(path,
                await new GoldenScript(api, directory.FullName).RunAsync(await File.ReadAllTextAsync(Path.Combine(RepositoryFiles.Root, path))));
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    /// <summary>Here, because the scripts change the user's editor too, and one class does one thing after the other.</summary>
    [Fact]
    public async Task A_text_that_was_typed_outlives_nodes_that_die_while_it_is_saved()
    {
        await using var api = await FakeApi.StartAsync();
        api.Answers["HEAD /liveness"] = (0, "");
        Environment.SetEnvironmentVariable("EDITOR", "sed -i s/20/40/");
        try
        {
            var (code, _, error) = await api.RunAsync("edit-config --force");
            Assert.Equal(1, code);
            Assert.StartsWith("Error: No node can be reached:", error);
            var kept = error.TrimEnd('\n').Split("Your edits are saved in ")[1];
            Assert.Contains("ttl: 40\n", await File.ReadAllTextAsync(kept));
            Directory.Delete(Path.GetDirectoryName(kept)!, recursive: true);
        }
        finally
        {
            Environment.SetEnvironmentVariable("EDITOR", null);
        }
    }
}
