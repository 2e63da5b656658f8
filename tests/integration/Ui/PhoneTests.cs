using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Ui;

/// <summary>
/// The console on a narrow screen: nothing has to be pushed aside to be read, and everything stands out from its background, in light and in dark.
/// </summary>
public sealed class PhoneTests
{
    private const int Width = 360;

    /// <summary>What takes the most room: names as clouds give them, a slot with a long name, and a user who has to sign in.</summary>
    private const string Cloud = """
        {
          const real = window.fetch;
          window.fetch = async (url, options) => {
            if (url.endsWith('/config/check') && !options.headers.Authorization) return new Response('no auth header received', { status: 401 });
            if (url.endsWith('/slots')) return new Response(JSON.stringify({ slots: url.startsWith(location.origin + '/') ? [{ name: 'feed'.repeat(15), type: 'logical', database: 'shop' }] : [] }));
            const answer = await real(url, options);
            return answer.status !== 200 ? answer
              : new Response((await answer.text()).replace(/\b(node|witness)\d\b/g, '$&.postgres.eu-central-1.compute.internal'), answer);
          };
        }
        """;

    /// <summary>What is wider than its place, except tables that scroll by themselves, and texts with less contrast than WCAG 2 wants (AA, 4.5).</summary>
    private const string Faults = """
        (() => {
          const within = box => [...box.querySelectorAll('*')].filter(one => one.getBoundingClientRect().right > box.getBoundingClientRect().right + 1 && !one.closest('.wide'));
          const wide = [document.scrollingElement, ...document.querySelectorAll('#events, #dialog[open], #dialog .settings')].filter(box => box.scrollWidth > box.clientWidth + 1)
            .flatMap(box => [`${box.tagName} has ${box.scrollWidth} in ${box.clientWidth}`, ...within(box).map(one => `wide: ${one.tagName} ${one.textContent.trim().slice(0, 40)}`)]);

          const channels = colour => colour.match(/[\d.]+/g).map(Number);
          const light = colour => channels(colour).slice(0, 3).map(one => one / 255).map(one => one <= .04045 ? one / 12.92 : ((one + .055) / 1.055) ** 2.4)
            .reduce((sum, one, i) => sum + one * [.2126, .7152, .0722][i], 0);
          const behind = one => {
            const colour = getComputedStyle(one).backgroundColor;
            return channels(colour)[3] === 0 && one.parentElement ? behind(one.parentElement) : colour;
          };
          const contrast = one => {
            const [dark, bright] = [getComputedStyle(one).color, behind(one)].map(light).sort((a, b) => a - b);
            return (bright + .05) / (dark + .05);
          };
          const hasText = one => one.matches('input, select, textarea') || [...one.childNodes].some(node => node.nodeType === Node.TEXT_NODE && node.data.trim());
          const faint = [...document.querySelectorAll('body *')]
            .filter(one => one instanceof HTMLElement && !one.matches('option') && one.getClientRects().length && hasText(one) && contrast(one) < 4.5)
            .map(one => `faint: ${one.tagName} ${one.textContent.trim().slice(0, 40)} ${contrast(one).toFixed(2)}`);
          return [...wide, ...faint].join('; ');
        })()
        """;

    [Fact]
    public Task Every_view_fits_and_can_be_read() => TestCluster.RunAsync(new() { Witness = true }, SeeAsync);

    private static async Task SeeAsync(TestCluster cluster)
    {
        (TestNode old, TestNode next) = (await cluster.PrimaryAsync(), await cluster.ReplicaAsync());
        ApiAnswer moved = await Rest.SendAsync(
            HttpMethod.Post, $"{old.ApiUrl}/switchover", new JsonObject { ["leader"] = old.Name, ["candidate"] = next.Name }, Wait.Seconds);
        Assert.True(moved.Status == 200, moved.Body);
        await cluster.WholeAsync();

        await using Browser browser = await Browser.StartAsync();
        await browser.CommandAsync("Emulation.setDeviceMetricsOverride",
            new() { ["width"] = Width, ["height"] = 740, ["deviceScaleFactor"] = 1, ["mobile"] = true });
        await browser.CommandAsync("Page.addScriptToEvaluateOnNewDocument", new() { ["source"] = Cloud });
        await browser.OpenAsync(next.ApiUrl + "/ui/");
        await browser.UntilAsync("the page to show members and both changes, and to want a user",
            "document.querySelectorAll('#edges .flows').length === 2 && document.querySelectorAll('#stories summary').length > 1 "
                + "&& document.querySelector('#events [data-key]') && document.querySelector('[data-do=signIn]')");
        Assert.InRange((double)(await browser.EvaluateAsync("document.scrollingElement.clientWidth"))!, 1, Width);
        Assert.NotEqual(await BackgroundAsync(browser, "light"), await BackgroundAsync(browser, "dark"));
        await BeReadableAsync(browser, "the first view");

        await OpenAsync(browser, "#stories summary", "#stories details[open] .story");
        await OpenAsync(browser, "[data-do=signIn]", "#dialog .row");
        await browser.TypeAsync("admin");
        await browser.PressAsync("Tab", 9);
        await browser.TypeAsync("secret");
        await browser.PressAsync("Enter", 13, "\r");
        await browser.UntilAsync("the page to offer a switchover", "document.querySelector('[data-do=switchover]') && !document.querySelector('#dialog').open");

        await OpenAsync(browser, "[data-do=settings]", "#dialog [data-path=ttl]");
        await OpenAsync(browser, "[data-do=switchover]", "#dialog li.note");
        await OpenAsync(browser, "[data-do=pause]", "#dialog .confirm");
        await OpenAsync(browser, "#columns .leader [data-do=node]", "#dialog .facts");
        await OpenAsync(browser, "#dialog .choices button", "#dialog .confirm");
        await OpenAsync(browser, "#columns [data-state=streaming] [data-do=node]", "#dialog .facts");
        await OpenAsync(browser, "#dialog .choices button:last-child", "#dialog .confirm");
        Assert.Empty(browser.Errors);
    }

    /// <summary>Opens a view by a click, and looks at it.</summary>
    private static async Task OpenAsync(Browser browser, string button, string shown)
    {
        await browser.EvaluateAsync($"document.querySelector('{button}').click()");
        await browser.UntilAsync($"{shown} behind {button}", $"document.querySelector('{shown}')");
        await BeReadableAsync(browser, button);
    }

    private static async Task BeReadableAsync(Browser browser, string view)
    {
        foreach (string scheme in (string[])["light", "dark"])
        {
            await PreferAsync(browser, scheme);
            string faults = (string?)await browser.EvaluateAsync(Faults) ?? "nothing was looked at";
            Assert.True(faults.Length == 0, $"{view}, {scheme}: {faults}");
        }
    }

    private static async Task<string?> BackgroundAsync(Browser browser, string scheme)
    {
        await PreferAsync(browser, scheme);
        return (string?)await browser.EvaluateAsync("getComputedStyle(document.body).backgroundColor");
    }

    private static Task PreferAsync(Browser browser, string scheme) => browser.CommandAsync("Emulation.setEmulatedMedia",
        new() { ["features"] = new JsonArray(new JsonObject { ["name"] = "prefers-color-scheme", ["value"] = scheme }) });
}
