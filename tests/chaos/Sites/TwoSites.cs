using System.Diagnostics;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Patroni.Raft.ChaosTests.Cluster;
using Patroni.Raft.ChaosTests.Network;
using Patroni.Raft.Cli.Sandbox.Checking;
using Patroni.Raft.Cli.Sandbox.Clients;
using Patroni.Raft.Postgres.Queries;

namespace Patroni.Raft.ChaosTests.Sites;

/// <summary>Two clusters of which one follows the other, and the operators who change their parts as docs/standby-cluster.md says.</summary>
internal sealed partial class TwoSites : IAsyncDisposable
{
    private const string Slot = "other_site";
    private readonly Action<string> say;
    private readonly List<Following> followings = [];
    private readonly Dictionary<ChaosNode, DateTime> copies = [];
    private long followsSince;

    public TwoSites(ChaosOptions options, bool hasSlots, Action<string> say)
    {
        this.say = say;
        HasSlots = hasSlots;
        Writer = new(options with { Scope = "near", Prefix = "near", Dynamic = Dynamic("near", null) });
        Follower = new(options with { Scope = "far", Prefix = "far", Dynamic = Dynamic("far", Writer) });
        Link = new(Writer.Network, Follower.Network);

        string Dynamic(string prefix, ChaosCluster? remote)
        {
            // By name: the other site streams too, and what it has does not help when a node here fails.
            string[] standbys = [.. Enumerable.Range(1, options.DataNodes).Select(number => prefix + number)];
            var dynamic = new JsonObject
            {
                ["postgresql"] = new JsonObject
                {
                    ["parameters"] = new JsonObject { ["synchronous_standby_names"] = $"ANY {standbys.Length - 1} ({string.Join(", ", standbys)})" },
                },
            };
            if (hasSlots) dynamic["slots"] = new JsonObject { [Slot] = new JsonObject { ["type"] = "physical" } };
            if (remote is not null)
            {
                var section = new JsonObject { ["host"] = Hosts(remote) };
                if (hasSlots) section["primary_slot_name"] = Slot;
                dynamic["standby_cluster"] = section;
            }
            return dynamic.ToJsonString();
        }
    }

    /// <summary>Whether the site that writes keeps WAL for the other in a slot.</summary>
    public bool HasSlots { get; }

    /// <summary>The site that writes, or will when a change of sites is over.</summary>
    public ChaosCluster Writer { get; private set; }

    public ChaosCluster Follower { get; private set; }

    public IEnumerable<ChaosCluster> Both => [Writer, Follower];

    public SiteLink Link { get; }

    /// <summary>When which site followed the other, for the judgement. The last time is still going on.</summary>
    public IReadOnlyList<Following> Followings => [.. followings, new(NamesOf(Follower), new(followsSince, Ledger.Now))];

    /// <summary>How often operators copied a member anew because it asked for it.</summary>
    public int Reinitialized { get; private set; }

    public async Task FormAsync()
    {
        await Writer.FormAsync();
        await WholeAsync();
        followsSince = Ledger.Now;
    }

    /// <summary>
    /// Waits until one site has a primary, the other a standby leader, all other nodes stream, and what is written now has arrived everywhere. No data
    /// directory of the site that follows may have been replaced meanwhile.
    /// </summary>
    public async Task<TimeSpan> WholeAsync(int seconds = 240)
    {
        var watch = Stopwatch.StartNew();
        await Wait.UntilAsync("both sites to be whole", async () =>
        {
            foreach (ChaosCluster site in Both) site.StartAll();
            await FollowAdviceAsync();
            return await Writer.IsWholeAsync() && await Follower.IsWholeAsync("/standby-leader");
        }, seconds);
        long row = 0;
        await Wait.UntilAsync("a row at the site that writes", async () => (row = await WriteAsync(await Writer.PrimaryAsync())) > 0, seconds);
        foreach (ChaosNode node in Follower.DataNodes)
            await Wait.UntilAsync($"{node.Name} to have what was written at the other site", async () => await HasAsync(node, row), seconds);
        foreach (ChaosNode node in copies.Keys.Where(node => CopyOf(node) != copies[node]))
            throw new InvalidOperationException($"the data directory of {node.Name}, which follows another site, was replaced: it was of {copies[node]:O}, and is of {CopyOf(node):O}");
        Note(Follower);
        return watch.Elapsed;
    }

    /// <summary>
    /// Demotes the site that writes, and promotes the other with its token. What fails is repeated until it is done: operators do so too, with the faults still
    /// there.
    /// </summary>
    public async Task MoveAsync()
    {
        (ChaosCluster old, ChaosCluster next) = (Writer, Follower);
        string? token = null;
        await RepeatAsync("a demotion", async () =>
        {
            string[] slot = HasSlots ? ["--primary-slot-name", Slot] : [];
            await CommandAsync(old, "demote-cluster", ["--host", Hosts(next), .. slot, "--timeout", "30"]);
            token = await TokenAsync(old);
            return token is not null;
        });
        // From here on both follow, and neither may write.
        long demoted = Ledger.Now;
        Note(old);
        bool isAsked = false;
        await RepeatAsync("a promotion", async () =>
        {
            if (!isAsked)
            {
                // What was asked for may be done although the answer is lost.
                followings.Add(new(NamesOf(next), new(followsSince, Ledger.Now)));
                foreach (ChaosNode node in next.Nodes) copies.Remove(node);
                isAsked = true;
            }
            if (await CommandAsync(next, "promote-cluster", ["--token", token!, "--timeout", "30"]) == 0) return true;
            // Whoever answered may have told of an earlier demotion.
            token = await TokenAsync(old) ?? token;
            return await next.FindPrimaryAsync() is not null;
        });
        (Writer, Follower, followsSince) = (next, old, demoted);
    }

    public async ValueTask DisposeAsync()
    {
        Link.Dispose();
        foreach (ChaosCluster site in Both) await site.DisposeAsync();
    }

    private static string Hosts(ChaosCluster site) => string.Join(',', site.DataNodes.Select(static node => node.Address));

    private static string[] NamesOf(ChaosCluster site) => [.. site.DataNodes.Select(static node => node.Name)];

    /// <summary>Writes a row for the other site; 0 when the primary ended meanwhile.</summary>
    private static async Task<long> WriteAsync(ChaosNode primary)
    {
        try
        {
            await primary.SqlAsync<int>("SET synchronous_commit = local; CREATE TABLE IF NOT EXISTS arrivals (id bigserial PRIMARY KEY); SELECT 1");
            return await primary.SqlAsync<long>("SET synchronous_commit = local; INSERT INTO arrivals DEFAULT VALUES RETURNING id");
        }
        catch (Exception e) when (WorkloadConnection.IsExpected(e))
        {
            return 0;
        }
    }

    private static async Task<bool> HasAsync(ChaosNode node, long row)
    {
        try
        {
            return await node.SqlAsync<long>($"SELECT count(*) FROM arrivals WHERE id = {row}") == 1;
        }
        catch (Exception e) when (WorkloadConnection.IsExpected(e))
        {
            return false;
        }
    }

    private Task RepeatAsync(string what, Func<Task<bool>> done) => Wait.UntilAsync(what, async () =>
    {
        if (await done()) return true;
        // As the service manager would.
        foreach (ChaosCluster site in Both) site.StartAll();
        await Task.Delay(500);
        return false;
    }, 300);

    /// <summary>Without --force: what is refused is to stay so.</summary>
    private async Task<int> CommandAsync(ChaosCluster site, string verb, IEnumerable<string> arguments)
    {
        Printed printed = await site.TypeAsync("y\n", [verb, .. arguments]);
        string last = (printed.Error.Length > 0 ? printed.Error : printed.Output).TrimEnd().Split('\n')[^1];
        say($"            {verb} at {site.Options.Scope}: {printed.ExitCode}, {last}");
        return printed.ExitCode;
    }

    private static async Task<string?> TokenAsync(ChaosCluster site)
    {
        Printed printed = await site.TypeAsync("", ["dr", "status"]);
        return printed.ExitCode == 0 && Token().Match(printed.Output) is { Success: true } found ? found.Groups[1].Value : null;
    }

    [GeneratedRegex(@"token (\d+:\d+:\S+)")]
    private static partial Regex Token();

    /// <summary>
    /// When the copy of the data came to the node. PG_VERSION is written by whatever makes a directory, never again, and not by pg_rewind.
    /// </summary>
    private static DateTime CopyOf(ChaosNode node) => File.GetLastWriteTimeUtc(Path.Combine(node.DataDirectory, "PG_VERSION"));

    private void Note(ChaosCluster site)
    {
        foreach (ChaosNode node in site.DataNodes) copies[node] = CopyOf(node);
    }

    /// <summary>A site that follows replaces no data by itself: people do what a member asks for, unless it goes on trying by itself.</summary>
    private async Task FollowAdviceAsync()
    {
        foreach (ChaosNode node in Follower.DataNodes)
        {
            if (await Follower.NoteOfAsync(node) is not { } note || !note.Contains("reinitialize this member", StringComparison.Ordinal)) continue;
            if (note.Contains("; retrying after ", StringComparison.Ordinal)) continue;
            say($"            {node.Name} asks for it: {note}");
            if ((await Rest.SendAsync(HttpMethod.Post, node.ApiUrl + "/reinitialize", new JsonObject { ["force"] = true })).Status != 200) continue;
            Reinitialized++;
            copies.Remove(node);
        }
    }
}
