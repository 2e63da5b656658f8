using System.Text.Json.Nodes;
using Patroni.Raft.ChaosTests.Cluster;
using Xunit;

namespace Patroni.Raft.ChaosTests.PowerCuts;

/// <summary>A procedure of the manual, with a check of its result.</summary>
/// <param name="Name">For reports and CHAOS_ONLY.</param>
/// <param name="Members">The size of the cluster before the procedure.</param>
/// <param name="RunAsync">Prepares, calls <c>Trial.Watch</c>, acts, and calls <see cref="Trial.EndAsync"/>.</param>
/// <param name="Wear">How much of a cluster one run uses up, in percent. Kept data directories fill the small disks.</param>
internal sealed record Procedure(string Name, int Members, Func<Trial, Task> RunAsync, int Wear)
{
    public static IReadOnlyList<Procedure> All { get; } =
    [
        new("init", 0, SetUpAsync, 0),
        new("join", 1, SetUpAsync, 0),
        new("clone", 3, CloneAsync, 8),
        new("rewind", 3, RewindAsync, 8),
        new("promotion", 3, PromoteAsync, 4),
        new("snapshot", 3, SnapshotAsync, 2),
        new("rotate-ca", 3, RotateAsync, 2),
        new("backup-setup", 3, SetUpBackupsAsync, 100),
        new("restore", 3, RestoreAsync, 15),
        new("upgrade", 3, static trial => new UpgradeProcedure(trial).RunAsync(), 100),
    ];

    public string NameOf(PowerCut? cut) => $"{Name}/{cut?.ToString() ?? "undisturbed"}";

    private static async Task SetUpAsync(Trial trial)
    {
        SweepCluster cluster = trial.Cluster;
        ChaosNode node = cluster.Hosts.Nodes[cluster.Members.Count];
        string[] command = await cluster.SetupCommandAsync(node);
        trial.Watch([("new", node), .. cluster.Members.Select(static member => ("primary", member))]);
        await trial.CommandAsync(node, command);
        cluster.Enable(node);
        await trial.EndAsync();
    }

    private static async Task CloneAsync(Trial trial)
    {
        (ChaosNode primary, ChaosNode standby, _) = await RolesAsync(trial);
        trial.Watch(("standby", standby));
        await trial.CommandAsync(primary, "reinit", SweepCluster.Scope, standby.Name, "--force", "--wait");
        await trial.EndAsync();
    }

    private static async Task RewindAsync(Trial trial)
    {
        ChaosCluster hosts = trial.Cluster.Hosts;
        (ChaosNode former, ChaosNode standby, ChaosNode other) = await RolesAsync(trial);
        hosts.Network.Cut(former.Number, standby.Number);
        hosts.Network.Cut(former.Number, other.Number);
        await former.SqlAsync("SET synchronous_commit = local; CREATE TABLE discarded AS SELECT generate_series(1, 1000)");
        former.KillAll();
        await hosts.OtherPrimaryAsync(former);
        hosts.Network.Heal();
        trial.Watch(("former", former));
        await trial.EndAsync();
        Assert.True(await IsDiscardedAsync(former));
    }

    private static async Task PromoteAsync(Trial trial)
    {
        (ChaosNode primary, ChaosNode standby, _) = await RolesAsync(trial);
        trial.Watch(("primary", primary), ("standby", standby));
        await trial.CommandAsync(() => SwitchToAsync(trial, standby), standby.IsPrimaryAsync);
        await trial.EndAsync();
    }

    private static async Task SnapshotAsync(Trial trial)
    {
        ChaosNode leader = await trial.Cluster.Hosts.RaftLeaderAsync(), follower = trial.Cluster.Members.First(node => node != leader);
        string url = $"https://{leader.Address}:{leader.ApiPort}";
        Rest.Trust(url, Path.Combine(leader.RaftDirectory, "tls", "ca.crt"), ProfileSettings.ApiUser, ProfileSettings.ApiPassword);
        trial.Watch(("leader", leader), ("follower", follower));
        // These changes have no effect, but together exceed the 6 MiB after which a snapshot is due.
        var padding = new JsonObject { [new string('x', 60_000)] = null };
        for (int sent = 0; sent < 110; sent++)
        {
            await Wait.UntilAsync("a change of the configuration", async () =>
                (await Rest.SendAsync(HttpMethod.Patch, url + "/config", padding)).Status == 200);
        }
        await trial.EndAsync();
        await Wait.UntilAsync("a snapshot", () => Directory.GetFiles(leader.RaftDirectory, "snapshot-*.raft").Length > 0);
    }

    private static async Task RotateAsync(Trial trial)
    {
        (ChaosNode primary, ChaosNode standby, _) = await RolesAsync(trial);
        string old = await trial.Cluster.MustAsync(primary, "tls", "show");
        trial.Watch(("primary", primary), ("standby", standby));
        await trial.CommandAsync(primary, "tls", "rotate-ca");
        await trial.CommandAsync(primary, "tls", "rotate-ca", "--finish");
        await trial.EndAsync();
        IEnumerable<string> roots = trial.Cluster.Members.Select(static node => File.ReadAllText(Path.Combine(node.RaftDirectory, "tls", "ca.crt")));
        Assert.DoesNotContain(old, Assert.Single(roots.Distinct()), StringComparison.Ordinal);
    }

    private static async Task SetUpBackupsAsync(Trial trial)
    {
        (ChaosNode primary, ChaosNode standby, _) = await RolesAsync(trial);
        trial.Watch(("primary", primary), ("standby", standby));
        await trial.CommandAsync(primary, BackupSetup(trial));
        await trial.Cluster.MustAsync(await trial.EndAsync(), "restore", "--latest", "--force");
    }

    private static async Task RestoreAsync(Trial trial)
    {
        SweepCluster cluster = trial.Cluster;
        (ChaosNode primary, ChaosNode standby, _) = await RolesAsync(trial);
        if (!Directory.Exists(Repository(trial))) await cluster.MustAsync(primary, BackupSetup(trial));
        // The restore discards later commits on purpose.
        await cluster.Writer.PauseAsync();
        await cluster.MustAsync(primary, "restore", "--latest", "--force");
        await primary.SqlAsync("CREATE TABLE discarded ()");
        trial.Watch(("primary", primary), ("standby", standby));
        await trial.CommandAsync(async () =>
        {
            // After a failover, the command asks for a switchover to the node with the copy.
            if (trial.WasCut && !await primary.IsPrimaryAsync()) await SwitchToAsync(trial, primary);
            return await cluster.RunAsync(primary, "restore", "--accept", "--force");
        }, () => IsDiscardedAsync(primary));
        await trial.EndAsync();
        foreach (ChaosNode node in cluster.Members) Assert.True(await IsDiscardedAsync(node), $"{node.Name} was not restored");
        await VerifyArchiveAsync(trial);
        cluster.Writer.Resume();
    }

    /// <summary>The archive gets every segment of the current timeline that the primary has.</summary>
    private static async Task VerifyArchiveAsync(Trial trial)
    {
        ChaosNode primary = await trial.Cluster.SettleAsync();
        string[] complete = await primary.SqlAsync<string[]>("""
            SELECT coalesce(array_agg(name), '{}') FROM pg_ls_waldir(), pg_walfile_name(pg_current_wal_lsn()) AS writing
            WHERE length(name) = 24 AND left(name, 8) = left(writing, 8) AND name < writing
            """);
        foreach (string segment in complete)
        {
            await Wait.UntilAsync($"{segment} in the archive", () => Directory
                .EnumerateFiles(Path.Combine(Repository(trial), "archive"), segment + "-*", SearchOption.AllDirectories)
                .Any());
        }
    }

    public static async Task<(ChaosNode Primary, ChaosNode Standby, ChaosNode Other)> RolesAsync(Trial trial)
    {
        ChaosNode primary = await trial.Cluster.SettleAsync();
        ChaosNode[] standbys = [.. trial.Cluster.Members.Where(node => node != primary)];
        return (primary, standbys[0], standbys[1]);
    }

    private static Task<Printed> SwitchToAsync(Trial trial, ChaosNode node) =>
        trial.Cluster.RunAsync(node, "switchover", SweepCluster.Scope, "--candidate", node.Name, "--force");

    private static Task<bool> IsDiscardedAsync(ChaosNode node) => node.SqlAsync<bool>("SELECT to_regclass('discarded') IS NULL");

    private static string[] BackupSetup(Trial trial) =>
        ["backup", "setup", "--force", "--repo", Directory.CreateDirectory(Repository(trial)).FullName];

    /// <summary>The repository stands for other storage, and keeps its power.</summary>
    private static string Repository(Trial trial) => Path.Combine(trial.Cluster.Hosts.Root, "repository");
}
