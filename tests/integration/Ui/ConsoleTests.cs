using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Patroni.Raft.StateMachine.Conditions;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Ui;

/// <summary>The console in a real browser, on a real cluster whose primary dies: the very node that the page came from.</summary>
public sealed class ConsoleTests
{
    /// <summary>Whom the page shows as primary; who is elected and not promoted yet is none.</summary>
    private const string Leader =
        "[...document.querySelectorAll('#columns .leader')].find(card => card.querySelector('.role').textContent === 'primary')?.dataset.key";

    [Fact]
    public Task The_page_outlives_its_node_shows_the_next_primary_tells_the_story_and_overwrites_nobody() =>
    TestCluster.RunAsync(new() { Witness = true }, async cluster =>
    {
        TestNode old = await cluster.PrimaryAsync();
        await using Browser browser = await Browser.StartAsync();
        await browser.OpenAsync(old.ApiUrl + "/ui/");
        await browser.UntilAsync("the page to show the primary, and both replicas with their lines",
            $"{Leader} === '{old.Name}' && document.querySelectorAll('#edges .flows').length === 2");
        await browser.UntilAsync("the quorum to be told, with the witness",
            "document.querySelector('#columns .witness') && document.querySelector('#quorum').textContent.includes('survives 1 more failure. 4 of 4 report')");

        await browser.UntilAsync("both charts to have a value axis and a time axis", """
            [...document.querySelectorAll('#trend figure')].filter(chart =>
              /^[\d.]+ [kMG]B.*0 B(\/s)?$/.test(chart.querySelector('.axis.y').textContent)
              && /^-15 min.*now$/.test(chart.querySelector('.axis.x').textContent)).length === 2
            """);
        await browser.UntilAsync("the event list", "document.querySelector('#events [data-key]')");

        await browser.EvaluateAsync("""
            new MutationObserver(() => { window.claimsResponse ||=
              document.querySelector('#columns').textContent.includes('responds to this browser'); })
              .observe(document.body, { subtree: true, childList: true, characterData: true })
            """);
        (TestNode next, long shownAfterMs) = await FailOverAsync(cluster, browser, old);
        await browser.UntilAsync("the dead node to be grey", $"document.querySelector('#columns .absent')?.dataset.key === '{old.Name}'");
        Assert.False((bool)(await browser.EvaluateAsync("!!window.claimsResponse"))!);
        await browser.UntilAsync("the quorum to be thin",
            "document.querySelector('#quorum').textContent.includes('One more failure loses the quorum. 3 of 4 report')");
        await Wait.UntilAsync("the page to ask a node that can check parameters", () =>
            browser.Requests.LastOrDefault(static url => url.EndsWith("/state", StringComparison.Ordinal)) is { } last
            && cluster.DataNodes.Any(node => node != old && last == node.ApiUrl + "/state"));
        await OpenStoryAsync(browser, old, next);
        await FilterEventsAsync(browser, next);
        await BeTooLateAsync(cluster, browser, next);

        await ReturnAsync(cluster, browser, old);

        // A machine that gives the browser no processor for seconds says nothing about the page: it may try again.
        for (int again = 0; SpeedLimit.IsEnforced && again < 4 && shownAfterMs > 2000; again++)
        {
            old = await cluster.PrimaryAsync();
            shownAfterMs = Math.Min(shownAfterMs, (await FailOverAsync(cluster, browser, old)).ShownAfterMs);
            await ReturnAsync(cluster, browser, old);
        }
        SpeedLimit.Check("Showing the new primary", shownAfterMs, 2000, busyLimit: 20_000);
        await SwitchOverAsync(cluster, browser);

        string[] nodes = [.. cluster.Nodes.Select(static node => node.ApiUrl + "/")];
        Assert.DoesNotContain(browser.Requests,
            url => !url.StartsWith("data:", StringComparison.Ordinal) && !nodes.Any(node => url.StartsWith(node, StringComparison.Ordinal)));
        Assert.Empty(browser.Errors);

        await AcceptLossAsync(browser);
        await StayWithOneWitnessAsync(cluster, browser);
        await OpenedByAnotherNameAsync(cluster, browser);
    });

    [Fact]
    public Task The_dot_is_red_when_no_node_is_reachable() => TestCluster.RunAsync(new() { DataNodes = 1 }, async cluster =>
    {
        await using Browser browser = await Browser.StartAsync();
        await browser.OpenAsync((await cluster.PrimaryAsync()).ApiUrl + "/ui/");
        await browser.UntilAsync("the page to show the primary", Leader);
        await ShowsEveryConditionAsync(browser);
        foreach (TestNode node in cluster.Nodes) node.Crash();
        await browser.UntilAsync("a red dot beside the outage",
            "document.querySelector('#headline.bad')?.textContent.startsWith('No node is reachable')");
        await browser.UntilAsync("the age of the page, and nothing that claims to be the present",
            @"/is [\d.]+ s old/.test(document.body.innerText) && !/has been leader|lease [\d.]+ s|B\/s$/m.test("
                + "['#stories', '#columns', '#trend figure:last-child .keys'].map(part => document.querySelector(part).innerText).join('\\n'))");
        Assert.Empty(browser.Errors);
    });

    /// <summary>Adds the whole catalog to the node's answers. ConditionDisplayTests covers the way into those answers.</summary>
    private static async Task ShowsEveryConditionAsync(Browser browser)
    {
        await browser.UntilAsync("the node's own condition", "document.body.innerText.includes('[availability.too-few-nodes]')");
        await browser.EvaluateAsync($$"""
            {
              const real = window.fetch;
              window.codes = '{{string.Join(' ', ConditionCatalog.All.Select(static kind => kind.Code))}}'.split(' ');
              window.fetch = async (url, options) => {
                const answer = await real(url, options);
                if (new URL(url).pathname !== '/cluster') return answer;
                const cluster = await answer.json(), [member] = cluster.members;
                member.raft = { problems: codes.map(code => ({ code, message: `member <${code}>` })) };
                cluster.raft.conditions = codes.flatMap(code => [
                  { code, status: 'problem', source: 'cluster', members: [], message: `cluster <${code}>` },
                  { code, status: 'not_checked', source: 'member', members: [member.name], message: `<${code}>` }]);
                return new Response(JSON.stringify(cluster), answer);
              };
            }
            """);
        await browser.UntilAsync("every code on the page", """
            (text => codes.every(code => ['member', 'cluster', 'not checked:'].every(lead => text.includes(`${lead} <${code}>`))))(
              document.body.innerText)
            """);
    }

    /// <summary>The browser reaches no node with PostgreSQL, and the witness under two addresses, as if there were two.</summary>
    private static async Task StayWithOneWitnessAsync(TestCluster cluster, Browser browser)
    {
        string witness = cluster.Nodes.Except(cluster.DataNodes).Single().ApiUrl;
        await browser.EvaluateAsync($$"""
            {
              const real = window.fetch, witness = '{{witness}}', twin = 'http://127.0.0.1:1';
              let isCutOff = false;
              window.looks = [];
              window.fetch = async (url, options) => {
                const { origin, pathname } = new URL(url);
                if (isCutOff && origin !== witness && origin !== twin) throw new TypeError('out of reach');
                if (isCutOff && pathname === '/cluster') window.looks.push(origin);
                const answer = await real(url.replace(twin + '/', witness + '/'), options);
                if (pathname !== '/state') return answer;
                const state = await answer.json();
                state.peers.twin = { ...Object.values(state.peers).find(peer => peer.kind === 'witness'), api_url: twin };
                isCutOff = true;
                return new Response(JSON.stringify(state));
              };
            }
            """);
        await browser.UntilAsync("witnesses to be asked again and again", "window.looks.length > 7");
        Assert.Equal(1, (int)(await browser.EvaluateAsync("new Set(window.looks).size"))!);
    }

    /// <summary>The node offers a failover to a member that may lack acknowledged commits, as far as the page is told.</summary>
    private static async Task AcceptLossAsync(Browser browser)
    {
        await browser.EvaluateAsync("""
            {
              const real = window.fetch;
              window.fetch = async (url, options) => {
                if (url.endsWith('/failover')) {
                  window.asked = options.body;
                  return new Response('Asked');
                }
                const answer = await real(url, options);
                const choices = [{ kind: 'FailoverWithDataLoss', member: 'node1', purpose: 'promote node1', loss: 'commits are lost' }];
                return url.includes('/explain')
                  ? new Response(JSON.stringify({ ...await answer.json(), handover: { kind: 'Failover', choices } }))
                  : answer;
              };
              document.querySelector('#dialog').close();
            }
            """);
        await browser.UntilAsync("a failover to be offered", "document.querySelector('[data-do=switchover]')?.textContent === 'Failover'");
        await browser.EvaluateAsync("document.querySelector('[data-do=switchover]').click()");
        Assert.True((bool)(await browser.EvaluateAsync("document.querySelector('#dialog [name=loss]').closest('p').hidden"))!);
        await browser.EvaluateAsync("document.querySelector('#dialog [name=candidate]').click()");
        Assert.False((bool)(await browser.EvaluateAsync("document.querySelector('#dialog [name=loss]').closest('p').hidden"))!);
        await browser.EvaluateAsync("document.querySelector('#dialog [name=loss]').click(); document.querySelector('#dialog .confirm input').focus()");
        await browser.TypeAsync(TestCluster.Scope);
        await browser.PressAsync("Enter", 13, "\r");
        await browser.UntilAsync("it to be asked for, with the loss", "window.asked && JSON.parse(window.asked).accept_data_loss === true");
    }

    /// <summary>
    /// Under a name that the cluster does not know the page can read from one node only. When that is cut off, it opens a page that can read from all, once.
    /// </summary>
    private static async Task OpenedByAnotherNameAsync(TestCluster cluster, Browser browser)
    {
        TestNode last = await cluster.PrimaryAsync();
        await browser.OpenAsync(last.ApiUrl.Replace("127.0.0.1", "localhost", StringComparison.Ordinal) + "/ui/");
        await browser.UntilAsync("the page to show the primary", $"location.hostname === 'localhost' && {Leader} === '{last.Name}'");
        foreach (TestNode node in cluster.Nodes.Where(node => node != last))
        {
            if (cluster.DataNodes.Contains(node)) node.Crash();
            else node.KillAgent();
        }
        await browser.UntilAsync("the page of a name that the cluster knows", "location.hostname === '127.0.0.1' && (window.stays = true)");
        await browser.UntilAsync("it to look again and again, and to stay",
            "window.stays && performance.getEntriesByType('resource').filter(one => one.name.endsWith('/cluster')).length > 4");
    }

    /// <summary>By the keyboard, after the user that the nodes want since a moment ago was given; before that the page offers to look only.</summary>
    private static async Task SwitchOverAsync(TestCluster cluster, Browser browser)
    {
        foreach (TestNode node in cluster.DataNodes)
            cluster.Document["nodes"]![node.Name]!["restapi"]!["authentication"] = new JsonObject { ["username"] = "admin", ["password"] = "secret" };
        cluster.WriteFile();
        foreach (TestNode node in cluster.DataNodes)
        {
            await Rest.SendAsync(HttpMethod.Post, node.ApiUrl + "/reload");
            await Wait.UntilAsync($"{node.Name} to want a user",
                async () => (await Rest.SendAsync(HttpMethod.Post, node.ApiUrl + "/config/check", new JsonObject())).Status == 401);
        }

        TestNode old = await cluster.PrimaryAsync();
        await browser.OpenAsync(old.ApiUrl + "/ui/");
        await browser.UntilAsync("the page to be read-only", "document.querySelector('[data-do=signIn]')");
        Assert.False((bool)(await browser.EvaluateAsync("!!document.querySelector('[data-do=switchover], [data-do=pause]')"))!);
        await browser.EvaluateAsync("document.querySelector('[data-do=signIn]').click()");
        await browser.TypeAsync("admin");
        await browser.PressAsync("Tab", 9);
        await browser.TypeAsync("secret");
        await browser.PressAsync("Enter", 13, "\r");
        await browser.UntilAsync("the page to offer a switchover", "document.querySelector('[data-do=switchover]') && !document.querySelector('#dialog').open");
        await LoseFeedAsync(browser, old);
        await browser.EvaluateAsync("document.querySelector('[data-do=switchover]').click()");
        await browser.UntilAsync("the change feed to be named that would end",
            "document.querySelector('#dialog').textContent.includes('Logical replication from slot feed (database shop) stops if')");
        Assert.True((bool)(await browser.EvaluateAsync("document.querySelector('#dialog .act').disabled"))!);
        await ConfirmAsync(browser, TestCluster.Scope, "a new disk");
        await browser.UntilAsync("the answer", "document.querySelector('#dialog .answer.good')?.textContent.startsWith('Successfully switched over to')");
        await browser.UntilAsync("the page to show the new primary", $"{Leader} && {Leader} !== '{old.Name}'");
        await AuditedAsync(browser, "failover_requested", "a new disk");
        await RestartAnotherAsync(cluster, browser, old);
    }

    /// <summary>A member is asked itself, by a page that came from another node.</summary>
    private static async Task RestartAnotherAsync(TestCluster cluster, Browser browser, TestNode origin)
    {
        await cluster.WholeAsync();
        TestNode primary = await cluster.PrimaryAsync(), other = cluster.DataNodes.First(node => node != origin && node != primary);
        await browser.UntilAsync("the page to show both replicas", "document.querySelectorAll('#edges .flows').length === 2");
        await browser.EvaluateAsync($"document.querySelector('[data-do=node][data-name={other.Name}]').click()");
        await browser.EvaluateAsync("document.querySelector('#dialog .choices button').click()");
        await ConfirmAsync(browser, other.Name, "größere Puffer");
        await browser.UntilAsync("the restart", "document.querySelector('#dialog .answer.good')");
        await AuditedAsync(browser, "request_noted", "größere Puffer");
        await cluster.WholeAsync();
    }

    /// <summary>By the keyboard: the name, then why, then Enter.</summary>
    private static async Task ConfirmAsync(Browser browser, string name, string reason)
    {
        await browser.TypeAsync(name);
        await browser.PressAsync("Tab", 9);
        await browser.TypeAsync(reason);
        await browser.PressAsync("Enter", 13, "\r");
    }

    /// <summary>Waits until what <c>patroni-raft events --audit</c> reads tells who did it and why.</summary>
    private static Task AuditedAsync(Browser browser, string type, string reason) => Wait.UntilAsync($"the audit to say '{reason}'", async () =>
    {
        JsonNode? told = await browser.EvaluateAsync(
            "fetch('/events?audit=1', { headers: { Authorization: `Basic ${btoa('admin:secret')}` } }).then(answer => answer.json())");
        return (told?["events"] as JsonArray)?.Any(record => (string?)record!["event"]!["type"] == type
            && (string?)record["by"]!["user"] == "admin" && (string?)record["by"]!["reason"] == reason) == true;
    });

    /// <summary>From now on the primary has a logical slot that nobody else has, as far as the page is told.</summary>
    private static Task LoseFeedAsync(Browser browser, TestNode primary) => browser.EvaluateAsync($$"""
        {
          const real = window.fetch, feed = { name: 'feed', type: 'logical', database: 'shop' };
          window.fetch = async (url, options) => url.endsWith('/slots')
            ? new Response(JSON.stringify({
              ...await (await real(url, options)).json(), slots: url.startsWith('{{primary.ApiUrl}}/') ? [feed] : [] }))
            : real(url, options);
          undefined;
        }
        """);

    private static async Task ReturnAsync(TestCluster cluster, Browser browser, TestNode old)
    {
        old.Start();
        await cluster.WholeAsync();
        await browser.UntilAsync("the former primary to stream", "document.querySelectorAll('#edges .flows').length === 2");
    }

    /// <summary>Kills the primary; tells who is next, and how long after its promotion the page showed it.</summary>
    private static async Task<(TestNode Next, long ShownAfterMs)> FailOverAsync(TestCluster cluster, Browser browser, TestNode old)
    {
        // The page notes the moment itself, so that nothing between it and the test counts.
        await browser.EvaluateAsync($$"""
            window.watch?.disconnect();
            window.shownAt = null;
            window.watch = new MutationObserver(() => {
              const leader = {{Leader}};
              if (leader && leader !== '{{old.Name}}') window.shownAt ??= Date.now();
            });
            window.watch.observe(document.querySelector('#columns'), { subtree: true, childList: true, attributes: true, characterData: true })
            """);
        long since = await old.LastEventAsync();
        old.Crash();
        await browser.UntilAsync("the page to show another primary", "window.shownAt");
        TestNode next = await cluster.PrimaryAsync();
        await browser.UntilAsync("it to be the one that answers", $"{Leader} === '{next.Name}'");
        long promoted = await next.EventTimeAsync(since, "leader_promoted"), shown = (long)(double)(await browser.EvaluateAsync("window.shownAt"))!;
        return (next, shown - promoted);
    }

    private static async Task OpenStoryAsync(Browser browser, TestNode old, TestNode next)
    {
        await browser.UntilAsync("the change to be listed", $"document.querySelector('#stories summary')?.textContent.includes('{old.Name} → {next.Name}')");
        await browser.EvaluateAsync("document.querySelector('#stories summary').focus()");
        await browser.PressAsync("Enter", 13, "\r");
        await browser.UntilAsync("the story to open",
            $"document.querySelector('#stories details[open] .story')?.innerText.includes('the lease of {old.Name} expired, and {next.Name} took over')");
    }

    /// <summary>The list keeps updating after the node that served the page has crashed.</summary>
    private static async Task FilterEventsAsync(Browser browser, TestNode next)
    {
        const string Rows = "[...document.querySelectorAll('#events [data-key]')]";
        string isPromotion = $"row => row.textContent.includes('{next.Name} became primary')";
        await browser.UntilAsync("the promotion among other events", $"{Rows}.some({isPromotion}) && !{Rows}.every({isPromotion})");
        await browser.UntilAsync("the newest event first", $"{Rows}.every((row, i, all) => !i || +row.dataset.key < +all[i - 1].dataset.key)");
        await browser.EvaluateAsync("document.querySelector('#event-filter').focus()");
        await browser.TypeAsync($"{next.Name} became PRIMARY");
        await browser.UntilAsync("only the promotion", $"{Rows}.length > 0 && {Rows}.every({isPromotion})");
    }

    /// <summary>A form that was opened before somebody else changed the configuration.</summary>
    private static async Task BeTooLateAsync(TestCluster cluster, Browser browser, TestNode next)
    {
        await browser.UntilAsync("the form to be offered", "document.querySelector('[data-do=settings]')");
        await browser.EvaluateAsync("document.querySelector('[data-do=settings]').click()");
        await browser.UntilAsync("the form", "document.querySelector('[data-path=maximum_lag_on_failover]')");
        Assert.Equal(200, (await cluster.PatchConfigAsync(new JsonObject { ["max_timelines_history"] = 7 })).Status);
        // Whichever node the page asks, it must know that somebody was quicker.
        foreach (TestNode node in cluster.Nodes.Where(static node => node.AgentRuns))
            await Wait.UntilAsync($"{node.Name} to have heard of it", async () => (await node.GetAsync("/config")).Json?["max_timelines_history"]?.ToString() == "7");
        // The newer form has no field for it.
        await browser.EvaluateAsync("""
            {
              const name = document.querySelector('[aria-label="Another key of postgresql.parameters"]');
              name.value = 'work_mem';
              name.parentNode.querySelector('button').click();
              document.querySelector('[data-path="postgresql.parameters.work_mem"]').value = '5MB';
            }
            """);
        await browser.EvaluateAsync("document.querySelector('[data-path=maximum_lag_on_failover]').select()");
        await browser.TypeAsync("2000000");
        await browser.EvaluateAsync("document.querySelector('.bottom .act').click()");
        await browser.UntilAsync("the refusal", "document.querySelector('.result.bad')?.textContent.includes('[412]')");
        await browser.EvaluateAsync("document.querySelector('.result button').click()");
        await browser.UntilAsync("the newer version",
            "document.querySelector('[data-path=max_timelines_history]').value === '7' && "
                + "document.querySelector('[data-path=maximum_lag_on_failover]').value === '2000000'");
        await browser.UntilAsync("the parameter that was added", "document.querySelector('[data-path=\"postgresql.parameters.work_mem\"]')?.value === '5MB'");
        await browser.EvaluateAsync("document.querySelector('.bottom .act').click()");
        await browser.UntilAsync("the difference", "document.querySelector('.diff')?.textContent.includes('2000000')");
        await browser.EvaluateAsync("document.querySelector('.bottom .act:last-child').click()");
        await browser.UntilAsync("the change", "document.querySelector('.result.good')");
        // The page may have asked another node.
        await Wait.UntilAsync("the new primary to have heard of it",
            async () => (await next.GetAsync("/config")).Json?["maximum_lag_on_failover"]?.ToString() == "2000000");
        await browser.EvaluateAsync("document.querySelector('#dialog').close()");
    }
}
