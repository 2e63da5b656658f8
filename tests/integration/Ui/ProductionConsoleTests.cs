using Patroni.Raft.IntegrationTests.Backups;
using Patroni.Raft.IntegrationTests.Setup;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Ui;

public sealed class ProductionConsoleTests
{
    [Fact]
    public Task Console_shows_a_cluster_from_init_and_replaces_its_primary() => SetupCluster.RunAsync(async cluster =>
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

        // The security policy of the open page would refuse the new member.
        await browser.OpenAsync("about:blank");
        await cluster.MustAsync(["join", await cluster.TokenAsync(a), .. cluster["b"].Options]);
        await FailOverInPauseAsync(cluster, browser, a, cluster["b"]);
        Assert.Empty(browser.Errors);
    });

    /// <summary>Over HTTPS, a browser that has signed in may revoke the lease itself.</summary>
    private static async Task FailOverInPauseAsync(SetupCluster cluster, Browser browser, SetupNode primary, SetupNode standby)
    {
        await browser.CommandAsync("Security.setIgnoreCertificateErrors", new() { ["ignore"] = true });
        await browser.OpenAsync($"https://{standby.Address}:{standby.ApiPort}/ui/");
        await browser.ShowsAsync("#headline", $"{standby.Name} can take over. A failover would lose no acknowledged commit");
        await browser.UntilAsync("the sign-in", "document.querySelector('[data-do=signIn]')");
        await browser.EvaluateAsync("document.querySelector('[data-do=signIn]').click()");
        var user = standby.Configuration.RestApi.Authentication!;
        await browser.TypeAsync(user.Username);
        await browser.PressAsync("Tab", 9);
        await browser.TypeAsync(user.Password);
        await browser.PressAsync("Enter", 13, "\r");
        await browser.ShowsAsync("#tools", "Switchover");

        // A member counts as absent after a ttl.
        await cluster.SetAsync(primary, "pause=true", "ttl=15");
        await browser.ShowsAsync("#columns", "non-expiring lease");
        await primary.CrashAsync();
        await browser.ShowsAsync("#headline.bad", "^writes have stopped");
        await browser.OpenFailoverAsync($"Promote {standby.Name}");
        Assert.StartsWith("Successfully failed over", await browser.PromoteAsync("main", standby.Name, "stopped"));
        await browser.ShowsAsync("#stories summary", $"{primary.Name} → {standby.Name}");
        Assert.DoesNotMatch("lost|loss", await browser.TextAsync("#stories summary"));
    }
}
