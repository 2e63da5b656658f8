using System.Text.Json.Nodes;

namespace Patroni.Raft.Tests.Shared;

/// <summary>
/// Turns four unstarted nodes into a cluster with the features that production has all at once.
/// tests/shared/README.md describes them. Dispose of the profile before the cluster.
/// </summary>
internal sealed partial class ProductionProfile(ICluster cluster, ProfileOptions options) : IAsyncDisposable
{
    public const string Scope = "main", Slot = "feed";
    public const int NodeCount = 4;

    /// <summary>The deadline in seconds for work that grows with the length of a run, such as a restore.</summary>
    public const int Patience = 1200;

    private const int Pages = 1000;
    private const string FromSlot = $"FROM pg_replication_slots WHERE slot_name = '{Slot}'";
    private SlowCalls slowCalls = null!;
    private SiteDelay? sites;

    public ICluster Cluster => cluster;
    public IReadOnlyList<HarnessNode> Nodes => cluster.DataNodes;
    /// <summary>The non-voter with slow replay.</summary>
    public HarnessNode ReadReplica => Nodes[^1];
    public BackupArchive Archive { get; } = new(cluster.Root);
    /// <summary>Up to date after <see cref="SettleAsync"/>.</summary>
    public EventHistory Events { get; } = new();
    public Slowness Slowness { get; private set; } = Slowness.None;
    public Haproxy Proxy { get; private set; } = null!;
    public PgBouncer Pooler { get; private set; } = null!;
    /// <summary>The application, which writes through PgBouncer and HAProxy.</summary>
    public Writer Writer { get; private set; } = null!;
    public FeedReader Consumer { get; private set; } = null!;

    /// <summary>A deadline in seconds that suits the current slowness.</summary>
    public int Deadline =>
        300 + (int)((10 * Slowness.Archive) + (30 * Slowness.Restore) + (4 * Slowness.Checkpoint) + (20 * Slowness.Login));

    public Task<HarnessNode> PrimaryAsync() => Wait.ForAsync("one primary", () => FindPrimaryAsync(Nodes), Deadline);

    /// <summary>The only one of these nodes that answers as the primary, or null.</summary>
    public static async Task<HarnessNode?> FindPrimaryAsync(IReadOnlyList<HarnessNode> nodes)
    {
        bool[] answers = await Task.WhenAll(nodes.Select(static async node => node.AgentRuns && await node.IsPrimaryAsync()));
        return nodes.Where((_, i) => answers[i]).ToArray() is [var only] ? only : null;
    }

    public static async Task<bool> HasSlotAsync(HarnessNode node) =>
        await node.TrySqlAsync($"SELECT count(*) > 0 {FromSlot}") is not false;

    /// <summary>Takes a full backup, from which <see cref="RestoreCheck"/> starts from now on.</summary>
    public async Task BackUpAsync()
    {
        HarnessNode primary = await PrimaryAsync();
        await Commands.RunAsync(primary, ["backup", "now", "--full", "-c", primary.ClusterFile]);
        Archive.UseNewestBackup();
    }

    /// <summary>Replaces the current slowness.</summary>
    public async Task SlowDownAsync(Slowness slowness)
    {
        if (slowness.Latency > (sites is null ? 0 : options.MaximumLatency))
            throw new InvalidOperationException("Latency needs ProfileOptions.Network and MaximumLatency.");
        (Slowness before, Slowness) = (Slowness, slowness);
        Archive.Delay(slowness);
        slowCalls.DelayTablespaceCheckpoints((int)Math.Ceiling(1000 * slowness.Checkpoint / Pages));
        sites?.RoundTrip = TimeSpan.FromSeconds(slowness.Latency);
        if (slowness.Login == before.Login) return;
        await SetParameterAsync("pre_auth_delay", slowness.Login);
        await ParameterAppliedAsync("pre_auth_delay", slowness.Login);
    }

    public Task SetParameterAsync(string name, int value) =>
        PatchAsync($$"""{ "postgresql": { "parameters": { "{{name}}": {{value}} } } }""");

    /// <summary>Waits until the servers of all running agents use the value.</summary>
    public Task ParameterAppliedAsync(string name, int value) => Task.WhenAll(Nodes.Select(node =>
        Wait.UntilAsync($"{name} = {value} on {node.Name}", async () => !node.AgentRuns
            || await node.TrySqlAsync($"SELECT setting = '{value}' FROM pg_settings WHERE name = '{name}'") is true, Deadline)));

    /// <summary>Changes the dynamic configuration.</summary>
    public Task PatchAsync(string patch) => Wait.UntilAsync($"the patch {patch}", async () =>
        (await Rest.SendAsync(HttpMethod.Patch, (await PrimaryAsync()).ApiUrl + "/config", JsonNode.Parse(patch))).Status == 200);

    /// <summary>Changes every page in the tablespace, so that the next checkpoint of each node writes them all.</summary>
    public async Task DirtyPagesAsync() =>
        await (await PrimaryAsync()).SqlAsync<int>("UPDATE pages SET version = version + 1; SELECT 1");

    /// <summary>Completes WAL segments, which then wait for the archiver.</summary>
    public async Task SwitchWalAsync(int segments)
    {
        HarnessNode primary = await PrimaryAsync();
        for (int i = 0; i < segments; i++)
        {
            // The commit waits for a standby, which limits the replication lag.
            await primary.SqlAsync<int>("SELECT 1 FROM pg_switch_wal(); UPDATE pages SET version = version + 1 WHERE id = 1");
        }
    }

    /// <summary>Waits until all standbys stream and all voters can take over. Returns the primary.</summary>
    public async Task<HarnessNode> SettleAsync(params HarnessNode[] absent)
    {
        HarnessNode[] present = [.. Nodes.Except(absent)];
        HarnessNode primary = await new ProfileHealth(present, hurries: Slowness.Checkpoint == 0).WaitAsync(Deadline);
        await Writer.MoreAsync(5, Deadline);
        await Events.FetchAsync(primary);
        return primary;
    }
}
