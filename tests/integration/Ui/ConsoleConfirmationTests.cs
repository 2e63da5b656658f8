using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Ui;

/// <summary>A dialog acts on the member that it names, and in the situation that it shows.</summary>
[Collection(SharedClusterCollection.Name)]
public sealed class ConsoleConfirmationTests(SharedCluster shared)
{
    [Fact]
    public Task Restart_dialog_of_a_replica_does_not_restart_it_as_the_primary() => shared.RunAsync(async cluster =>
    {
        TestNode primary = await cluster.PrimaryAsync(), next = await cluster.ReplicaAsync();
        await using Browser browser = await OpenRestartAsync(primary, next);
        do await cluster.SwitchOverAsync();
        while (await cluster.PrimaryAsync() == primary);
        await cluster.WholeAsync();
        Assert.Contains("has the role leader", await ConfirmWithoutEffectAsync(cluster, browser, next));
    });

    [Fact]
    public Task Restart_of_a_member_with_the_address_of_the_primary_restarts_neither() => shared.RunAsync(async cluster =>
    {
        TestNode primary = await cluster.PrimaryAsync(), meant = await cluster.ReplicaAsync();
        await cluster.AdvertiseAsync(meant, primary);
        await using Browser browser = await OpenRestartAsync(primary, meant);
        Assert.Contains($"leads to {primary.Name}", await ConfirmWithoutEffectAsync(cluster, browser, meant));
        await cluster.AdvertiseAsync(meant, meant);
    });

    private static async Task<Browser> OpenRestartAsync(TestNode origin, TestNode member)
    {
        Browser browser = await Browser.StartAsync();
        try
        {
            await browser.OpenAsync(origin.ApiUrl + "/ui/");
            await browser.UntilAsync("the page to offer changes", "document.querySelector('[data-do=switchover]')");
            await browser.EvaluateAsync($"document.querySelector('[data-do=node][data-name={member.Name}]').click()");
            await browser.EvaluateAsync("document.querySelector('#dialog .choices button').click()");
            await browser.UntilAsync("the dialog", "document.querySelector('#dialog').textContent.includes('The primary keeps accepting writes')");
            return browser;
        }
        catch
        {
            await browser.DisposeAsync();
            throw;
        }
    }

    /// <summary>Returns the dialog's answer.</summary>
    private static async Task<string> ConfirmWithoutEffectAsync(TestCluster cluster, Browser browser, TestNode member)
    {
        int[] Postmasters() => [.. cluster.DataNodes.Select(static node => node.PostmasterId())];
        int[] before = Postmasters();
        await browser.TypeAsync(member.Name);
        await browser.PressAsync("Enter", 13, "\r");
        await browser.UntilAsync("the answer", "document.querySelector('#dialog .answer.good, #dialog .answer.bad')");
        Assert.Equal(before, Postmasters());
        return (string)(await browser.EvaluateAsync("document.querySelector('#dialog .answer.bad')?.textContent ?? ''"))!;
    }
}
