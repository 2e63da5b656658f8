using Patroni.Raft.IntegrationTests.Backups;
using Patroni.Raft.IntegrationTests.Setup;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Ui;

public sealed class ProductionConsoleTests
{
    [Fact]
    public Task Console_shows_the_address_the_usage_the_backups_and_a_broken_witness() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode a, SetupNode witness) = (cluster["a"], cluster["w"]);
        Printed printed = await cluster.MustAsync(["init", "main", "--production", "--endpoint", "db.example.com", .. a.Options]);
        await cluster.SetAsync(a, "ttl=60");
        await cluster.MustAsync(["join", "--witness", SetupCluster.TokenIn(printed), .. witness.WitnessOptions]);
        File.Move(witness.File, witness.File + ".gone");
        await cluster.SetUpAsync(a, "--repo", $"{cluster.Root}/repository");

        await using Browser browser = await Browser.StartAsync();
        await browser.OpenAsync($"{witness.Api}/ui/");
        string[] patterns =
        [
            $"applications: db.example.com:{a.Port}", @"B free · [1-9]\d* of 100 connections", "Recovery window: ", "Stored backups: 1",
            "w.yml is missing",
        ];
        foreach (string pattern in patterns) await browser.UntilAsync(pattern, $"/{pattern}/.test(document.body.innerText)");

        File.Move(witness.File + ".gone", witness.File);
        await Wait.UntilAsync("the end of the problem", async () => !(await a.GetAsync("/cluster")).Body.Contains("agent.start-files"));
    });
}
