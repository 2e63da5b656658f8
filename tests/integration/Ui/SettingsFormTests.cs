using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Ui;

/// <summary>The console's form for the dynamic configuration.</summary>
[Collection(SharedClusterCollection.Name)]
public sealed class SettingsFormTests(SharedCluster shared)
{
    private const string NewName = """document.querySelector('[aria-label="Another key of postgresql.parameters"]')""";

    /// <summary>The page's first question about its rights gets no answer, so the form is opened before that answer.</summary>
    private const string HoldFirstCheck = """
        const send = fetch;
        let checks = 0;
        fetch = (url, options) => url.endsWith('config/check') && checks++ === 0 ? new Promise(() => {}) : send(url, options);
        """;

    [Fact]
    public Task Parameter_that_a_search_does_not_find_is_added_once_and_saved_as_typed() => shared.RunAsync(async cluster =>
    {
        TestNode primary = await cluster.PrimaryAsync();
        await using Browser browser = await Browser.StartAsync();
        await browser.CommandAsync("Page.addScriptToEvaluateOnNewDocument", new() { ["source"] = HoldFirstCheck });
        await browser.OpenAsync(primary.ApiUrl + "/ui/");
        await browser.UntilAsync("the form to be offered", "document.querySelector('[data-do=settings]')");
        await browser.EvaluateAsync("document.querySelector('[data-do=settings]').click()");
        await browser.UntilAsync("the form", NewName);
        await browser.EvaluateAsync("document.querySelector('#dialog [type=search]').focus()");
        await browser.TypeAsync("cluster_prefix_that_no_setting_has");
        Assert.True((bool)(await browser.EvaluateAsync($"{NewName}.checkVisibility()"))!);

        await AddAsync(browser, "syslog_ident", "first");
        await AddAsync(browser, "Syslog_Ident", "main ");
        await browser.EvaluateAsync("document.querySelector('.bottom .act').click()");
        await browser.UntilAsync("the difference", "document.querySelector('.diff')");
        await browser.EvaluateAsync("document.querySelector('.bottom .act:last-child').click()");
        await browser.UntilAsync("the change", "document.querySelector('.result.good')");

        async Task<JsonObject> ParametersAsync() =>
            (await primary.GetAsync("/config")).Json!["postgresql"]!["parameters"]!.AsObject();
        await Wait.UntilAsync("the primary to have the change", async () => (await ParametersAsync()).ContainsKey("syslog_ident"));
        JsonObject saved = await ParametersAsync();
        Assert.Equal(("main ", false), ((string?)saved["syslog_ident"], saved.ContainsKey("Syslog_Ident")));
        var reset = new JsonObject { ["postgresql"] = new JsonObject { ["parameters"] = new JsonObject { ["syslog_ident"] = null } } };
        Assert.Equal(200, (await cluster.PatchConfigAsync(reset)).Status);
    });

    /// <summary>Add leaves the focus in the parameter's field.</summary>
    private static async Task AddAsync(Browser browser, string name, string value)
    {
        await browser.EvaluateAsync($"{NewName}.focus()");
        await browser.TypeAsync(name);
        await browser.EvaluateAsync($"{NewName}.parentNode.querySelector('button').click(); document.activeElement.select()");
        await browser.TypeAsync(value);
    }
}
