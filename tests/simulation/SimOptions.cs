using Patroni.Raft.Simulation.HostLoss;

namespace Patroni.Raft.Simulation;

/// <summary>The shape of one run; everything follows from the seed.</summary>
internal sealed record SimOptions
{
    public required ulong Seed { get; init; }
    public required int DataNodes { get; init; }
    public required int Witnesses { get; init; }
    /// <summary>
    /// Whether a guard fences independently of the agent. Without it the fault "only the agent dies" is left out of the run, because PostgreSQL then
    /// outlives its lease by construction; the header of every failure says so.
    /// </summary>
    public required bool Guard { get; init; }
    /// <summary>Whether commits wait for synchronous standbys, with the set kept in the log.</summary>
    public required bool Synchronous { get; init; }
    /// <summary>Whether commits wait rather than be acknowledged by the primary alone.</summary>
    public bool IsStrict => BootstrapConfigJson.Contains("strict\":true", StringComparison.Ordinal);

    /// <summary>Virtual time of the safety phase.</summary>
    public required long ChaosMs { get; init; }
    public required string BootstrapConfigJson { get; init; }
    public Mutation Mutation { get; init; }
    /// <summary>What the nemesis is after.</summary>
    public Plot Plot { get; init; }

    /// <summary>The case of <see cref="Plot.Sites"/>; null in other plots.</summary>
    public SiteCase? Sites { get; init; }
    /// <summary>The case of <see cref="Plot.HostLoss"/>; null in other plots.</summary>
    public HostLossCase? HostLoss { get; init; }
    /// <summary>Whether the run ends without healing, when its case has been judged.</summary>
    public bool SkipsHealing { get; init; }
    /// <summary>Whether the run writes down what happens.</summary>
    public bool Traced { get; init; }
    /// <summary>By which invariants a violation is run once more and written down; empty for all.</summary>
    public string[] Told { get; init; } = [];

    /// <summary>Whether the run breaks a rule of Apply itself, so that nodes that apply by themselves would differ from the log.</summary>
    public bool BreaksApply =>
        Mutation is Mutation.FenceNotAsked or Mutation.TopologyNotEnforced
            or Mutation.LineageCheckOff or Mutation.UnboundedLeaseExpired or Mutation.HandPromotionElected or Mutation.RevertUnexplained
            or Mutation.SubstituteTrustedEarly;

    /// <summary>Virtual time within which a healed cluster must be whole again.</summary>
    public const long HealBoundMs = 180_000;

    /// <summary>How often something strikes between two steps; broken rules of elections need it more often.</summary>
    public required double MomentRate { get; init; }

    /// <summary>
    /// Whether people run a primary on the first node before any agent is started, and a standby of it on the second: the cluster begins by adopting them.
    /// </summary>
    public required bool Adopts { get; init; }

    /// <summary>Whether the Raft ports are cut again and again: broken rules of failsafe mode need it.</summary>
    public required bool RaftTrouble { get; init; }

    /// <summary>Whether the Raft group changes its leader after every few entries.</summary>
    public required bool LeaderChurn { get; init; }

    private const string FailsafeTimings = """{"ttl":4,"loop_wait":0.5,"retry_timeout":1,"primary_start_timeout":20,"failsafe_mode":true}""";

    private const string Feed =
        ""","postgresql":{"parameters":{"wal_level":"logical"}},"slots":{"feed":{"type":"logical","database":"shop","plugin":"pgoutput"}}}""";

    private const string Slots = ""","member_slots_ttl":8,"ignore_slots":[{"name":"mine","type":"physical"}],"slots":{"archive":0}""";

    private static readonly string[] ShortTimings =
    [
        """{"ttl":3,"loop_wait":0.5,"retry_timeout":1,"primary_start_timeout":20}""",
        """{"ttl":4,"loop_wait":0.5,"retry_timeout":1,"primary_start_timeout":5}""",
    ];

    private static readonly string[] Timings =
    [
        """{"ttl":3,"loop_wait":0.5,"retry_timeout":1,"primary_start_timeout":20,"failsafe_mode":true}""",
        """{"ttl":5,"loop_wait":1,"retry_timeout":1,"primary_start_timeout":20}""",
        """{"ttl":10,"loop_wait":2,"retry_timeout":3,"primary_start_timeout":20}""",
        """{"ttl":6,"loop_wait":1,"retry_timeout":1.5,"primary_start_timeout":20,"failsafe_mode":true}""",
        """{"ttl":4,"loop_wait":0.5,"retry_timeout":1,"primary_start_timeout":5,"maximum_lag_on_failover":8192}""",
    ];

    private static readonly string[] QuorumModes =
    [
        "\"synchronous_mode\":\"quorum\"",
        "\"synchronous_mode\":\"quorum\",\"synchronous_mode_strict\":true",
        "\"synchronous_mode\":\"quorum\",\"synchronous_node_count\":2",
    ];

    private static readonly string[] SynchronousModes =
    [
        "\"synchronous_mode\":true",
        "\"synchronous_mode\":true,\"synchronous_mode_strict\":true",
        "\"synchronous_mode\":true,\"synchronous_node_count\":2",
        .. QuorumModes,
    ];

    public static SimOptions Of(ulong seed, Mutation mutation = Mutation.None, Plot plot = Plot.None)
    {
        SimOptions options = Shape(seed, mutation, plot);
        if (!options.Synchronous || plot is Plot.Sites or Plot.HostLoss) return options;
        string mode = new Rng(seed ^ 0x5C5C).Pick(SynchronousModes);
        if (plot == Plot.CatchUp) mode = "\"synchronous_mode\":true,\"synchronous_mode_strict\":true";
        if (mutation == Mutation.None && !mode.Contains("strict", StringComparison.Ordinal) && new Rng(seed ^ 0xA070).Chance(0.5))
            mode += ",\"synchronous_mode_strict\":\"auto\"";
        return options with { BootstrapConfigJson = $"{options.BootstrapConfigJson[..^1]},{mode}}}" };
    }

    public SimOptions With(HostLossCase plan) => this with
    {
        HostLoss = plan,
        DataNodes = plan.DataNodes,
        Witnesses = plan.Witnesses,
        BootstrapConfigJson = HostLossCase.Settings,
        Guard = true,
        Synchronous = true,
        RaftTrouble = false,
        LeaderChurn = false,
        MomentRate = 0,
        ChaosMs = 240_000,
    };

    private static SimOptions Shape(ulong seed, Mutation mutation, Plot plot)
    {
        var rng = new Rng(seed ^ 0xA5A5_0000_5A5A);
        int shape = rng.Between(0, 9);
        bool failsafe = mutation is >= Mutation.PromiseNotKept and <= Mutation.CaptureAfterPromises;
        SimOptions options = new()
        {
            Seed = seed,
            DataNodes = shape switch { < 5 => 3, < 7 => 5, 7 => 4, _ => 2 },
            Witnesses = shape >= 7 ? 1 : 0,
            Guard = mutation is not (Mutation.AgentKilledWithoutGuard or Mutation.AgentStoppedWithoutGuard) && rng.Chance(0.6),
            Synchronous = rng.Chance(0.25) | mutation >= Mutation.SyncAddBeforeFlush,
            ChaosMs = rng.Between(30_000, 70_000),
            BootstrapConfigJson = failsafe ? FailsafeTimings : rng.Pick(Timings),
            RaftTrouble = failsafe || rng.Chance(0.15),
            MomentRate = mutation is Mutation.AdoptedWithoutDeadline
                ? 0.7
                : mutation is >= Mutation.StandWithUnknownEnd and <= Mutation.RewindRunTwice ? 0.2 : 0.06,
            LeaderChurn = rng.Chance(0.15),
            // Drawn apart: a world that adopts nothing is the one that its seed always was.
            Adopts = mutation == Mutation.AdoptedWithoutDeadline || (plot == Plot.None && new Rng(seed ^ 0xADA7).Chance(0.2)),
            Mutation = mutation,
            Plot = plot,
        };
        return plot switch
        {
            Plot.None => options,
            Plot.HostLoss => options.With(HostLossCase.Of(seed)),
            Plot.Promises =>
                options with
                {
                    DataNodes = rng.Between(2, 3),
                    Witnesses = rng.Between(1, 2),
                    BootstrapConfigJson = FailsafeTimings,
                    RaftTrouble = false,
                    Synchronous = false
                },
            Plot.Topologies =>
                options with { DataNodes = rng.Between(3, 4), Witnesses = rng.Between(0, 1), BootstrapConfigJson = FailsafeTimings, RaftTrouble = false },
            // Who has no PostgreSQL keeps the quorum while both others are dead or cut off.
            Plot.LateStands =>
                options with { DataNodes = 2, Witnesses = 3, BootstrapConfigJson = rng.Pick(ShortTimings), RaftTrouble = false, Synchronous = false },
            Plot.DeafReplicas =>
                options with { DataNodes = 3, Witnesses = 2, BootstrapConfigJson = rng.Pick(ShortTimings), RaftTrouble = false, Synchronous = false },
            Plot.Unprovable => options with { BootstrapConfigJson = rng.Pick(ShortTimings), RaftTrouble = false },
            Plot.HeldGuests => options with { BootstrapConfigJson = rng.Pick(ShortTimings), Guard = true, RaftTrouble = false },
            Plot.Standbys or Plot.Backups => options with { BootstrapConfigJson = rng.Pick(ShortTimings), RaftTrouble = false, Synchronous = true },
            Plot.Libraries => options with
            {
                BootstrapConfigJson = rng.Pick(ShortTimings),
                DataNodes = rng.Between(3, 5),
                RaftTrouble = false,
                Synchronous = rng.Chance(0.8),
            },
            Plot.Feeds => options with { BootstrapConfigJson = rng.Pick(ShortTimings)[..^1] + Feed, RaftTrouble = false, Synchronous = true },
            Plot.Copies => options with { BootstrapConfigJson = $"{rng.Pick(ShortTimings)[..^1]},\"member_slots_ttl\":8{Feed}", RaftTrouble = false, Synchronous = true },
            Plot.SecondSite =>
                options with { BootstrapConfigJson = rng.Pick(ShortTimings)[..^1] + "," + RemoteSite.Section[1..], RaftTrouble = false, Synchronous = false },
            Plot.BestCopy => options with
            {
                BootstrapConfigJson = rng.Pick(ShortTimings),
                RaftTrouble = false,
                Synchronous = rng.Chance(0.6),
                ChaosMs = rng.Between(60_000, 120_000),
            },
            Plot.Stalls or Plot.StandbyStalls => options with
            {
                BootstrapConfigJson = """{"ttl":10,"loop_wait":2,"retry_timeout":3,"primary_start_timeout":20"""
                    + (plot == Plot.Stalls ? "}" : "," + RemoteSite.Section[1..]),
                DataNodes = rng.Between(3, 5),
                Witnesses = 0,
                RaftTrouble = false,
                LeaderChurn = false,
                MomentRate = 0,
                Synchronous = rng.Chance(0.5) && plot == Plot.Stalls,
                ChaosMs = plot == Plot.Stalls ? 100_000 : 45_000,
            },
            Plot.Archives or Plot.Slowness => options with
            {
                BootstrapConfigJson = """{"ttl":10,"loop_wait":2,"retry_timeout":3}""",
                DataNodes = 3,
                Witnesses = 0,
                RaftTrouble = false,
                LeaderChurn = false,
                MomentRate = 0,
                Synchronous = rng.Chance(0.5),
                ChaosMs = 150_000,
            },
            Plot.WaysOut => options with
            {
                BootstrapConfigJson = """{"ttl":10,"loop_wait":2,"retry_timeout":3""" + (rng.Chance(0.25) ? ""","check_timeline":true}""" : "}"),
                DataNodes = rng.Between(2, 4),
                Witnesses = 3,
                RaftTrouble = false,
                LeaderChurn = false,
                MomentRate = 0,
                Synchronous = rng.Chance(0.3),
                ChaosMs = 130_000,
            },
            Plot.CatchUp => options with
            {
                BootstrapConfigJson = """{"ttl":10,"loop_wait":2,"retry_timeout":3,"primary_start_timeout":20}""",
                DataNodes = 3,
                Witnesses = 0,
                RaftTrouble = false,
                LeaderChurn = false,
                MomentRate = 0,
                Synchronous = true,
                ChaosMs = 60_000,
            },
            Plot.Evidence or Plot.LostWal => options with
            {
                BootstrapConfigJson = """{"ttl":9,"loop_wait":1,"retry_timeout":3}""",
                RaftTrouble = false,
                LeaderChurn = false,
                MomentRate = 0,
                Guard = true,
                Synchronous = true,
                ChaosMs = 110_000,
            },
            Plot.Operations or Plot.SiteOperations or Plot.Upgrades => options with
            {
                BootstrapConfigJson = rng.Pick(ShortTimings)[..^1] + (plot != Plot.SiteOperations ? "}" : "," + RemoteSite.Section[1..]),
                RaftTrouble = false,
                LeaderChurn = false,
                MomentRate = 0,
                Synchronous = rng.Chance(0.4) && plot != Plot.SiteOperations,
            },
            Plot.Features => options with
            {
                DataNodes = rng.Between(4, 5),
                Witnesses = 1,
                BootstrapConfigJson = rng.Pick(ShortTimings)[..^1]
                    + $$""","synchronous_cross_site":"{{rng.Pick(["any", "prefer_local", "prefer_remote", "balanced"])}}"}""",
                RaftTrouble = false,
                Synchronous = rng.Chance(0.6),
            },
            Plot.Sites => options with
            {
                Sites = SiteCase.Of(seed),
                DataNodes = SiteCase.Of(seed).Layout.Length,
                Witnesses = 1 - (SiteCase.Of(seed).Layout.Length % 2),
                BootstrapConfigJson = $$"""{"ttl":10,"loop_wait":2,"retry_timeout":3,{{SiteCase.ModeOf(seed)}}}""",
                Synchronous = !SiteCase.ModeOf(seed).EndsWith(":false", StringComparison.Ordinal),
                RaftTrouble = false,
                LeaderChurn = false,
                MomentRate = 0,
                ChaosMs = 120_000,
            },
            Plot.Mishaps => options with
            {
                BootstrapConfigJson = """{"ttl":10,"loop_wait":2,"retry_timeout":3""" + (seed % 5 == 0 ? "," + RemoteSite.Section[1..] : "}"),
                DataNodes = 3,
                Witnesses = 0,
                Guard = true,
                Adopts = seed % 5 == 1,
                RaftTrouble = false,
                LeaderChurn = false,
                MomentRate = 0,
                Synchronous = seed % 5 == 2,
                ChaosMs = 200_000,
            },
            Plot.Orders or Plot.Poolers => options with { BootstrapConfigJson = rng.Pick(ShortTimings), RaftTrouble = false },
            Plot.BackupRuns => options with { ChaosMs = 90_000 },
            Plot.Ailments => options with { BootstrapConfigJson = rng.Pick(ShortTimings), Guard = true, RaftTrouble = false },
            Plot.Slots =>
                options with
                {
                    DataNodes = rng.Between(3, 5),
                    Witnesses = 0,
                    BootstrapConfigJson = $"{rng.Pick(ShortTimings)[..^1]}{Slots},\"drop_unknown_slots\":{(rng.Chance(0.5) ? "true" : "false")}}}",
                    RaftTrouble = false,
                    Synchronous = false
                },
            Plot.EarlyRejoins => options with { BootstrapConfigJson = rng.Pick(ShortTimings), RaftTrouble = false },
            // A group formed anew elects before it has counted as far as the lost one did.
            _ => options with { BootstrapConfigJson = rng.Pick(ShortTimings), Synchronous = false },
        };
    }

    public override string ToString() =>
        $"{DataNodes} data nodes{(Witnesses == 0 ? "" : Witnesses == 1 ? " and a witness" : $" and {Witnesses} witnesses")}, guard "
        + $"{(Guard ? "on" : "OFF (fault class 'only the agent dies or stops' EXCLUDED)")}, "
        + $"{(Synchronous ? "synchronous" : "asynchronous")}{(LeaderChurn ? ", churning Raft leaders" : "")}{(Adopts ? ", adopts a running primary" : "")}"
        + $"{(Plot == Plot.None ? "" : $", plot {Plot}")}{(HostLoss is null ? "" : $" {HostLoss}")}, "
        + $"{BootstrapConfigJson}{(Mutation == Mutation.None ? "" : $", MUTATION {Mutation}")}";
}
