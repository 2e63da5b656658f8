using static Patroni.Raft.Bench.Calls.CallRow;

namespace Patroni.Raft.Bench.Calls;

/// <summary>The calls that change the configuration or the roles. The rows of one scenario depend on each other.</summary>
internal static class ChangingRows
{
    public static CallRow[][] Configuration { get; } =
    [
        [new("edit-config --force -p work_mem=5MB", HasWorkMemory("5MB")) { Routes = ["PATCH /config"] }],
        [
            ReadingRows.Request("PUT /config", "CONFIGURATION") with
            {
                Effect = HasWorkMemory("6MB"),
                Prepare = static async cluster =>
                {
                    var configuration = (await cluster.Primary.GetAsync("/config")).Json!;
                    configuration["postgresql"]!["parameters"]!["work_mem"] = "6MB";
                    cluster.Placeholders["CONFIGURATION"] = configuration.ToJsonString();
                },
            },
        ],
        [new("reload main --force", Prints("node4")) { Routes = ["POST /reload"] }],
        [
            new("pause --wait", Shows("/cluster", "\"pause\"")),
            new("resume --wait", Shows("/cluster", "\"pause\"", isPresent: false)),
        ],
        [
            new("switchover --force --candidate STANDBY --scheduled TOMORROW", Shows("/cluster", "scheduled_switchover")),
            new("flush main switchover", Shows("/cluster", "scheduled_switchover", isPresent: false)) { Routes = ["DELETE /switchover"] },
        ],
        [
            new("restart main PRIMARY --force --scheduled TOMORROW", Shows("/patroni", "scheduled_restart")),
            new("flush main restart --force", Shows("/patroni", "scheduled_restart", isPresent: false)) { Routes = ["DELETE /restart"] },
        ],
        [
            new("operation cancel", Shows("/operations", "cancelled")) { Prepare = ScheduleOperationAsync, Routes = ["DELETE /operations/{id}"] },
            ReadingRows.Request("DELETE /operations") with { Prepare = ScheduleOperationAsync },
        ],
        [
            new("slots --drop unused --force", Shows("/slots", "unused", isPresent: false))
            {
                Prepare = CreateSlotAsync, Routes = ["DELETE /slots/{slot}"],
            },
        ],
        [
            new("proxy setup --address ADDRESS --directory DIR", Holds(HasProxyFilesAsync)),
            new("proxy list", Prints("ADDRESS")),
            new("proxy sessions", Prints("\n")),
            new("proxy update --directory DIR", Holds(HasProxyFilesAsync)),
            new("proxy remove ADDRESS", Shows("/state", "missing_members", isPresent: false)),
        ],
        [new("tls enable", Holds(static cluster => cluster.Primary.SqlAsync<bool>("SELECT current_setting('ssl')::bool"))) { Routes = ["POST /raft/tls"] }],
        [new("tls rotate-ca", Holds(static async cluster => (await cluster.RunAsync("tls show")).Split("BEGIN CERTIFICATE").Length == 3))],
    ];

    public static CallRow[][] Roles { get; } =
    [
        [
            new("maintenance on STANDBY", Holds(static async cluster => !await cluster.Standby.PassesAsync("/replica")))
            {
                Routes = ["POST /maintenance/{member}"],
            },
            new("maintenance off STANDBY", StandbyStreams) { Routes = ["DELETE /maintenance/{member}"] },
        ],
        [
            new("fence STANDBY --force", Holds(static cluster => Task.FromResult(cluster.Standby.PostgresProcesses.Count == 0)))
            {
                Routes = ["POST /fence/{member}"],
            },
            new("unfence STANDBY", StandbyStreams) { Routes = ["DELETE /fence/{member}"] },
        ],
        [
            new("raft transfer FOLLOWER --force", Holds(static async cluster => (await RaftLeaderAsync(cluster))?.Name == cluster.Fill("FOLLOWER")))
            {
                Prepare = static async cluster =>
                    cluster.Placeholders["FOLLOWER"] = (await RaftLeaderAsync(cluster) == cluster.Primary ? cluster.Standby : cluster.Primary).Name,
                Routes = ["POST /raft/transfer"],
            },
        ],
        [
            new("restart-agent PRIMARY", Holds(static async cluster => await cluster.Primary.IsPrimaryAsync()
                && !await HasRestartedAsync(cluster, cluster.Primary))) { Routes = ["POST /agent/restart"] },
        ],
        [new("restart main PRIMARY --force", Holds(static cluster => HasRestartedAsync(cluster, cluster.Primary))) { Routes = ["POST /restart"] }],
        [new("switchover --force --candidate STANDBY", StandbyLeads) { Routes = ["POST /switchover"] }],
        [new("failover --force --candidate STANDBY", StandbyLeads) { Routes = ["POST /failover"] }],
        [
            new("restart main --rolling --drain 0 --force", AllHaveRestarted) { Routes = ["POST /operations"] },
            new("operation list", Prints("rolling-restart")),
            new("operation show", Prints("succeeded")) { Routes = ["GET /operations/{id}"] },
            new("operation wait", Prints("\n")),
        ],
        [
            new("stop-cluster --force", Holds(static cluster => Task.FromResult(cluster.Profile.Nodes.All(static node => node.PostgresProcesses.Count == 0)))),
            new("start-cluster", AllHaveRestarted),
        ],
    ];

    private static Effect StandbyStreams => Holds(static cluster => cluster.Standby.StreamsAsync());

    private static Effect StandbyLeads => Holds(static cluster => cluster.Standby.IsPrimaryAsync());

    private static Effect AllHaveRestarted => Holds(static async cluster =>
        (await Task.WhenAll(cluster.Profile.Nodes.Select(node => HasRestartedAsync(cluster, node)))).All(static has => has));

    private static Effect HasWorkMemory(string value) =>
        Holds(async cluster => await cluster.Standby.SqlAsync<string>("SHOW work_mem") == value);

    private static async Task<bool> HasRestartedAsync(CallCluster cluster, HarnessNode node) =>
        await node.SqlAsync<DateTime>("SELECT pg_postmaster_start_time()") > cluster.Began.UtcDateTime;

    private static Task ScheduleOperationAsync(CallCluster cluster) => cluster.RunAsync("restart main --rolling --force --scheduled TOMORROW");

    private static async Task CreateSlotAsync(CallCluster cluster)
    {
        await cluster.Primary.SqlAsync("SELECT 1 FROM pg_create_physical_replication_slot('unused')");
        await Wait.UntilAsync("the agent to see the slot", () => Shows("/slots", "unused")(cluster, ""));
    }

    private static Task<bool> HasProxyFilesAsync(CallCluster cluster) => Task.FromResult(
        Directory.EnumerateFiles(cluster.Fill("DIR"), "*.cfg", SearchOption.AllDirectories).Any(static file => File.ReadAllText(file).Contains("node4")));

    private static async Task<HarnessNode?> RaftLeaderAsync(CallCluster cluster)
    {
        foreach (HarnessNode node in cluster.Profile.Nodes)
            if ((string?)(await node.GetAsync("/patroni")).Json?["raft"]?["role"] == "leader") return node;
        return null;
    }
}
