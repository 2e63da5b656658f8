using System.Text.RegularExpressions;
using Patroni.Raft.IntegrationTests.Api;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Sandbox;

/// <summary>The example of docs/sandbox.md behaves as the page says.</summary>
public sealed class ExampleTests : IDisposable
{
    private readonly SandboxProject project = new();

    public ExampleTests() => File.Copy(Path.Combine(Repository.Root, "docs/examples/orders.py"), Path.Combine(project.Root, "orders.py"));

    public void Dispose() => project.Dispose();

    [Theory]
    [InlineData("sandbox.md", "python", "orders.py")]
    [InlineData("connecting.md", "python", "psycopg_client.py")]
    [InlineData("connecting.md", "js", "pg_client.cjs")]
    public void Manual_shows_the_code_that_is_tested(string page, string language, string file)
    {
        Assert.NotEmpty(ManualBlocks.Of(page, language));
        Assert.All(ManualBlocks.Of(page, language), block => Assert.Contains(block, Repository.Read($"docs/examples/{file}")));
    }

    // A fault between two transactions loses nothing. The further runs make up for that rare case.
    [Fact]
    public async Task Repeating_only_the_failed_statement_loses_writes()
    {
        BackgroundProgram sandbox = project.Start(Command("wrong").Replace(" -- ", " --faults 1 --no-shrink -- "));
        await sandbox.EndsWithAsync(1);
        Match last = Regex.Matches(sandbox.Output, @"(\d+) items were confirmed, (\d+) are")[^1];
        Assert.True(int.Parse(last.Groups[2].Value) < int.Parse(last.Groups[1].Value), sandbox.Output);
    }

    [Fact]
    public async Task Repeating_the_transaction_loses_nothing()
    {
        BackgroundProgram sandbox = project.Start(Command("fixed").Replace("--runs 5", "--runs 1"));
        await sandbox.EndsWithAsync(0);
        Assert.Matches(@"(?m)^([1-9]\d*) items were confirmed, \1 are", sandbox.Output);
    }

    private static string Command(string version) => ManualBlocks.Of("sandbox.md", "console").Select(static block => block.Split('\n')[0][2..])
        .Single(command => command.EndsWith(version, StringComparison.Ordinal));
}
