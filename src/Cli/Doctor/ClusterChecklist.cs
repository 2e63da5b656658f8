using System.Net;
using System.Net.Sockets;
using Patroni.Raft.Agent.Setup;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Output;
using Patroni.Raft.StateMachine.Backups;
using Patroni.Raft.StateMachine.Conditions;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;
using static Patroni.Raft.Agent.Setup.Finding;

namespace Patroni.Raft.Cli.Doctor;

/// <summary>The items of the production checklist that concern the cluster as a whole.</summary>
internal static class ClusterChecklist
{
    public static IEnumerable<Finding> Run(
        ClusterView view, IReadOnlyList<NodeAddresses> nodes, DynamicConfiguration settings, WarningInfo? noCandidate, IReadOnlyList<Finding> inspected)
    {
        yield return Of("leader", $"{view.Leader?.Name} is the leader", Failed,
            view.HasNoQuorum ? "the Raft group has no quorum; run 'patroni-raft raft status'"
            : view.Leader is null ? "the cluster has no leader; run 'patroni-raft explain'"
            : null);
        foreach (ClusterMember member in view.All)
        {
            string problems = string.Join("; ", ClusterView.Problems(member)
                .Where(static problem => problem.Code != ProblemCodes.Collation && !BackupHealth.IsBackupCode(problem.Code))
                .Select(static problem => $"{problem.Message} [{problem.Code}]"));
            bool serves = member.State is "streaming" or "in archive recovery" || (member.State == "running" && ClusterView.IsLeader(member));
            bool isReserve = ClusterView.Problems(member).Any(static problem => problem.Code == "upgrade.reserve");
            string status = serves || isReserve || member.Raft is { Maintenance: not null } or { Fence: not null } or { Job: not null } ? Warning : Failed;
            string? problem = problems.Length > 0 ? problems
                : serves ? null
                : $"the state is '{member.State}', and the member does not replicate; run 'patroni-raft explain'";
            yield return Of("health", "PostgreSQL serves in its role", status, problem) with { Node = member.Name };
            yield return OfCollations(view, member) with { Node = member.Name };
        }

        IReadOnlyList<WarningInfo> warnings = view.Document.Raft?.Warnings ?? [];
        NodeAddresses[] voters = [.. nodes.Where(static node => node.Voter)];
        string[] down = [.. voters.Select(static voter => voter.Name)
            .Where(name => inspected.Any(finding => finding is { Check: "agent", Status: Failed } && finding.Node == name))];
        var limit = new FailoverLimit(settings, voters.Count(voter => view.All.Any(member => member.Name == voter.Name)));
        yield return Of("fault-tolerance", VoterArithmetic.Describe(voters.Length, limit), Warning,
            warnings.FirstOrDefault(static warning => warning.Code == FaultTolerance.Code)?.Message
            ?? (down.Length > 0 ? $"only {voters.Length - down.Length} of {voters.Length} voters respond; see the check 'agent' for {string.Join(", ", down)}" : null)
            ?? (voters.Length % 2 == 0 ? $"{voters.Length} voters tolerate no more failures than {voters.Length - 1}; use an odd number" : null));
        Finding[] insecure =
        [
            .. from warning in warnings
               where warning.Code != FaultTolerance.Code
               from member in warning.Members
               select new Finding("security", Warning, $"{warning.Message} [{warning.Code}]", member),
        ];
        foreach (Finding finding in insecure.DefaultIfEmpty(new("security", Ok, "no member reports an insecure setting"))) yield return finding;
        // An operator who pauses the cluster, or tags every replica, has turned automatic failover off on purpose.
        string? turnedOff = view.IsPaused ? "the cluster is paused, so there is no automatic failover; run 'patroni-raft resume'"
            : view.Members.Length > 1 && view.Members.All(static member => ClusterView.IsLeader(member) || ClusterView.NoFailover(member))
                ? "every replica has the tag nofailover, so none can be promoted"
            : null;
        yield return Of("failover", $"automatic failover is on, with a ttl of {settings.TtlMs / 1000.0} s",
            turnedOff is null && noCandidate?.Code == Takeover.NoEligibleMemberCode ? Failed : Warning,
            noCandidate is null ? turnedOff : $"{turnedOff ?? noCandidate.Message} [{noCandidate.Code}]");
        // Not a warning, because the node's own files may have the settings, and scripts for 0.4.0 expect none.
        yield return new("tuning", Ok, settings.AutoTune ? "the memory, WAL and worker settings follow each machine"
            : "auto_tune is off, so only your own settings tune PostgreSQL; to derive the rest from each machine, run "
                + "'patroni-raft edit-config -s auto_tune=true' and 'patroni-raft restart --rolling --pending'");
        // Agents of earlier versions do not test pg_rewind.
        if (inspected.Any(static finding => finding.Check == FailureChecklist.Rejoining)) yield break;
        yield return Of(FailureChecklist.Rejoining, "use_pg_rewind is on", Warning, settings.Postgresql.UsePgRewind == true ? null
            : "use_pg_rewind is off in the dynamic configuration, so a diverged old primary cannot rejoin by itself");
    }

    /// <summary>One finding for each condition that has no check of its own.</summary>
    public static IEnumerable<Finding> OfOtherConditions(ClusterView view) =>
        from condition in view.OtherConditions
        let isChecked = condition.Status == ConditionStatus.Problem
        where condition.Source == ConditionSource.Member ? isChecked || condition.Code != ProblemCodes.Collation
            : condition.Source == ConditionSource.Cluster && !HasOwnCheck(condition.Code)
        let node = condition.Members is [var member, ..] ? member.Value : null
        select new Finding(isChecked ? "health" : "rehearsals", Warning, condition.Text, node)
        { Checked = isChecked ? null : false };

    private static bool HasOwnCheck(string code) => BackupHealth.IsBackupCode(code) || code
        is Takeover.NoCandidateCode or Takeover.NoEligibleMemberCode or ProblemCodes.SharedHost or ProblemCodes.SiteLoss
        or ProblemCodes.SettingsDiffer or ProblemCodes.NotWaiting;

    /// <summary>The problems with which a confirmation does not prove that a failover keeps the commit.</summary>
    private static readonly string[] RisksToCommits =
    [
        ProblemCodes.ForeignConnection, ProblemCodes.UncheckedConnection, ProblemCodes.RecoveryTarget,
        ProblemCodes.PartialRestore,
    ];

    /// <summary>Judges the leader's <c>pg_stat_replication</c> and <c>synchronous_commit</c>. The status is null if the leader does not answer.</summary>
    public static Finding OfDataLoss(DynamicConfiguration settings, StatusResponse? leader,
        IEnumerable<Condition> conditions)
    {
        if (settings.SynchronousMode != SynchronousMode.Off && leader?.Role == "standby_leader")
            return new("data-loss", Ok, "a standby cluster accepts no commits; synchronous replication starts with its promotion");
        if (settings.SynchronousMode != SynchronousMode.Off && leader is null)
            return NotChecked("data-loss", "no leader responds; run 'patroni-raft explain'");
        SyncProgressInfo sync = leader?.Raft?.Sync ?? new();
        int confirming = Math.Min(sync.Confirmed, leader?.Replication?.Count(static row => row is { State: "streaming", SyncState: "sync" or "quorum" }) ?? 0);
        return Of("data-loss", "a synchronous standby confirms commits", Warning,
            settings.SynchronousMode == SynchronousMode.Off ? "replication is asynchronous, so a failover can lose commits; see docs/synchronous.md"
            : confirming < settings.SynchronousNodeCount
                ? $"only {confirming} of {settings.SynchronousNodeCount} required synchronous standbys confirm commits; "
                    + "'patroni-raft list' shows the state and the tags of the replicas"
            : sync.DegradedSince is not null ? "the synchronous standbys are connected, but stalled or no longer eligible; run 'patroni-raft list'"
            : sync.NotWaiting is [_, ..] exempt
                ? $"synchronous_commit is off or local for {string.Join("; ", exempt)}, so a failover can lose these commits; set it to on"
            : DescribeRisks(conditions));
    }

    private static string? DescribeRisks(IEnumerable<Condition> conditions)
    {
        string[] risks =
        [
            .. conditions.Where(static one => RisksToCommits.Contains(one.Code))
                .Select(static one => $"{one.Code} (reported by {string.Join(", ", one.Members)})"),
        ];
        return risks.Length == 0
            ? null
            : $"confirmed commits are at risk because of {string.Join(" and ", risks)}; run 'patroni-raft list' for details";
    }

    /// <summary>Compares the addresses to which the voters' host names resolve on this machine.</summary>
    public static async Task<Finding> OfPlacementAsync(IEnumerable<NodeAddresses> nodes, CancellationToken cancellation)
    {
        (string Name, string[] Hosts)[] voters = await Task.WhenAll(nodes.Where(static node => node.Voter)
            .Select(async node => (node.Name, await ResolveAsync(node.RaftAddress[..node.RaftAddress.LastIndexOf(':')], cancellation))));
        return Of("placement", "each voter has its own address", Warning,
            FaultTolerance.SharedHost(from voter in voters from host in voter.Hosts.Distinct() select (voter.Name, host))?.Describe());
    }

    /// <summary>One finding for each site. A cluster in one site has none.</summary>
    public static IEnumerable<Finding> OfSites(ExplainResponse? explained)
    {
        foreach (SiteLossInfo site in explained?.Sites ?? [])
            yield return Of("site-loss", site.Message, Warning, site.Survives ? null : $"{site.Message} [{ProblemCodes.SiteLoss}]");
        if (explained?.WithoutSite is { } unplaced)
            yield return new("site-loss", Warning, $"the answers assume that {string.Join(", ", unplaced)} would survive; set 'site' there");
        if (explained?.SiteReturn is { } wait) yield return new("preferred-site", Warning, wait);
    }

    private static Finding OfCollations(ClusterView view, ClusterMember member)
    {
        const string Check = "collations";
        return view.Conditions.FirstOrDefault(one => one.Code == ProblemCodes.Collation && one.Members.Contains(new(member.Name))) switch
        {
            { Status: ConditionStatus.NotChecked } unread => new(Check, Warning, unread.Text) { Checked = false },
            { } mismatch => new(Check, Warning, mismatch.Text),
            _ when member.State is "running" or "streaming" or "in archive recovery" =>
                new(Check, Ok, "the agent has found no collation with another version"),
            _ => NotChecked(Check, "PostgreSQL is not known to run", Ok),
        };
    }

    private static async Task<string[]> ResolveAsync(string host, CancellationToken cancellation)
    {
        try
        {
            IPAddress[] addresses = await Dns.GetHostAddressesAsync(host, cancellation).WaitAsync(TimeSpan.FromSeconds(5), cancellation);
            return [.. addresses.Select(static address => $"{(IPAddress.IsLoopback(address) ? IPAddress.Loopback : address)}")];
        }
        catch (Exception error) when (error is SocketException or TimeoutException or ArgumentException)
        {
            return [host];
        }
    }
}
