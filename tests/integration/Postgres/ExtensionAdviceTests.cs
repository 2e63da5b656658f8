using Patroni.Raft.Postgres.Upgrades;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Postgres;

public sealed class ExtensionAdviceTests
{
    [Fact]
    public async Task Advice_after_an_upgrade_works_with_and_without_an_update_path()
    {
        await using TestInstance primary = await TestInstance.PrimaryAsync("advised");
        await primary.SqlAsync("""
            CREATE EXTENSION hstore VERSION '1.4';
            CREATE EXTENSION tablefunc;
            UPDATE pg_extension SET extversion = '0.1' WHERE extname = 'tablefunc'
            """);
        List<string> advice = await UpgradeFollowUp.AdviseOnExtensionsAsync(primary.Settings, default);
        Assert.Equal(2, advice.Count);
        foreach (string line in advice) await primary.SqlAsync(line.Split(", run ")[1].Split(" (from")[0]);
        Assert.Empty(await UpgradeFollowUp.AdviseOnExtensionsAsync(primary.Settings, default));
    }
}
