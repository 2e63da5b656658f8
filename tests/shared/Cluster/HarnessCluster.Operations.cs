using System.Diagnostics;
using System.Text.Json.Nodes;
using Xunit;

namespace Patroni.Raft.Tests.Shared;

/// <content>What operators do to a cluster: commands, switchovers, its dynamic configuration.</content>
internal abstract partial class HarnessCluster<TNode>
{
    /// <summary>The configuration for commands, if the nodes do not run with <see cref="File"/>.</summary>
    public string? CommandFile { get; set; }

    /// <summary>Runs the command line against all nodes of the cluster, with its secret.</summary>
    public Task<Printed> CommandAsync(params string[] arguments) => CommandWithoutAsync(null, arguments);

    /// <summary>The same against all nodes but one.</summary>
    protected Task<Printed> CommandWithoutAsync(TNode? but, params string[] arguments) =>
        Product.RunAsync(Root, [.. arguments, "-c", CommandFile ?? File, "-d", string.Join(',', nodes.Where(node => node != but).Select(node => node.ApiUrl))]);

    /// <summary>
    /// Moves the primary to a replica. An election leaves its candidate a second to answer: when the log says that a busy machine did not, it is tried again.
    /// </summary>
    /// <param name="move">Gets the primary and the candidate; asks for the change, and fails when something else came of it.</param>
    /// <returns>The former primary, and the one that the candidate is now.</returns>
    public async Task<(TNode Former, TNode Primary)> MoveAsync(Func<TNode, TNode, Task> move)
    {
        for (int attempt = 1; ; attempt++)
        {
            TNode former = await PrimaryAsync(), candidate = await ReplicaAsync();
            long events = await former.LastEventAsync();
            try
            {
                await move(former, candidate);
                return (former, candidate);
            }
            catch (Exception error) when (attempt < 3)
            {
                if (!await HasLapsedAsync(events)) throw;
                Console.WriteLine($"Repetition {attempt} of a move to {candidate.Name}, which answered its election too late: {error.Message}");
                await WholeAsync();
            }
        }
    }

    /// <summary>The same by the API.</summary>
    public Task<(TNode Former, TNode Primary)> SwitchOverAsync() => MoveAsync(static async (former, candidate) =>
    {
        ApiAnswer answer = await former.AskForSwitchoverAsync(candidate, Wait.Seconds);
        Assert.Equal((200, $"Successfully switched over to \"{candidate.Name}\""), (answer.Status, answer.Body));
    });

    /// <summary>Whether an election was opened to all others, because its candidate had not answered.</summary>
    public async Task<bool> HasLapsedAsync(long since) => (await WhereAsync(async node =>
        (await node.GetAsync($"/events?since={since}&limit=1000")).Json?["events"] is JsonArray told
        && told.Any(static record => record!["event"]!["narrowing_lapsed"] is not null))).Length > 0;

    /// <summary>Changes the dynamic configuration. While the Raft group elects a leader nobody can: then it is asked for again, and twice is once.</summary>
    public async Task<ApiAnswer> PatchConfigAsync(JsonNode patch)
    {
        for (var watch = Stopwatch.StartNew(); ; await Task.Delay(50))
        {
            ApiAnswer answer = await PatchConfigOnceAsync(patch, seconds: 10);
            if (answer.Status is not (0 or 503) || watch.Elapsed > TimeSpan.FromSeconds(30)) return answer;
        }
    }

    /// <summary>Asks each running node once, for that many seconds, until one makes the change; the last answer.</summary>
    protected async Task<ApiAnswer> PatchConfigOnceAsync(JsonNode patch, int seconds)
    {
        ApiAnswer answer = new(0, "no node runs");
        foreach (TNode node in nodes.Where(static node => node.AgentRuns))
        {
            answer = await Rest.SendAsync(HttpMethod.Patch, node.ApiUrl + "/config", patch, seconds);
            if (answer.Status == 200) break;
        }
        return answer;
    }

    /// <summary>
    /// Makes commits wait for all standbys, by hand: replication is asynchronous by default, and then a failover may lose rows. All of them,
    /// because the product's own synchronous mode does not choose the candidates here.
    /// </summary>
    public Task MakeSynchronousAsync(int standbys = 2) => MakeSynchronousAsync(standbys, "'quorum'",
        $$"""{ "postgresql": { "parameters": { "synchronous_standby_names": "ANY {{standbys}} (*)", "synchronous_commit": "on" } } }""");

    /// <summary>Changes the dynamic configuration, and waits until that many standbys have one of these values of <c>sync_state</c>.</summary>
    protected async Task MakeSynchronousAsync(int standbys, string states, string patch)
    {
        await Wait.UntilAsync($"the patch {patch}", async () => (await PatchConfigAsync(JsonNode.Parse(patch)!)).Status == 200);
        // Whoever is primary then: a busy machine may cost the first one its lease.
        await Wait.UntilAsync($"{standbys} synchronous standbys", async () =>
            await (await PrimaryAsync()).TrySqlAsync($"SELECT count(*) FROM pg_stat_replication WHERE sync_state IN ({states})") as long? == standbys);
    }
}
