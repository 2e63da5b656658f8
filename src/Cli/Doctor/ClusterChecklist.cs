using System.Net;
using System.Net.Sockets;
using Patroni.Raft.Agent.Setup;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Output;
using Patroni.Raft.StateMachine.Conditions;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;
using static Patroni.Raft.Agent.Setup.Finding;

namespace Patroni.Raft.Cli.Doctor;

/// <summary>The items of the production checklist that concern the cluster as a whole.</summary>
internal static class ClusterChecklist
{
    /// <summary>Runs the checks that need no further request.</summary>
    /// <param name="view">The cluster.</param>
    /// <param name="nodes">All nodes, including witnesses.</param>
    /// <param name="settings">The dynamic configuration.</param>
    /// <param name="conditions">The conditions.</param>
    /// <param name="inspection">What the nodes have answered.</param>
    public static IEnumerable<Finding> Run(
        ClusterView view, IReadOnlyList<NodeAddresses> nodes, DynamicConfiguration settings, ConditionChecks conditions, Inspection inspection)
    {
        yield return Of("leader", $"{view.Leader?.Name} is the leader", Failed,
            view.HasNoQuorum ? "the Raft group has no quorum; run 'patroni-raft raft status'"
            : view.Leader is null ? "the cluster has no leader; run 'patroni-raft explain'"
            : null);
        foreach (ClusterMember member in view.All)
        {
            yield return OfHealth(member, conditions) with { Node = member.Name };
            yield return OfCollations(member, conditions) with { Node = member.Name };
        }

        NodeAddresses[] voters = [.. nodes.Where(static node => node.Voter)];
        string[] down = [.. voters.Select(static voter => voter.Name).Intersect(inspection.Down)];
        var limit = new FailoverLimit(settings, voters.Count(static voter => !voter.Witness));
        yield return Of(ConditionChecks.Tolerance, VoterArithmetic.Describe(voters.Length, limit), Warning,
            conditions[ConditionChecks.Tolerance].FirstOrDefault()?.Text
            ?? (down.Length > 0 ? $"only {voters.Length - down.Length} of {voters.Length} voters respond; see the check 'agent' for {string.Join(", ", down)}" : null)
            ?? (voters.Length % 2 == 0 ? $"{voters.Length} voters tolerate no more failures than {voters.Length - 1}; use an odd number" : null));
        Finding secure = new(ConditionChecks.Security, Ok, "no member reports an insecure setting");
        foreach (Finding finding in conditions.Warnings(ConditionChecks.Security).DefaultIfEmpty(secure)) yield return finding;
        Condition? noCandidate = conditions[ConditionChecks.Failover].FirstOrDefault();
        // An operator who pauses the cluster, or tags every replica, has turned automatic failover off on purpose.
        string? turnedOff = view.IsPaused ? "the cluster is paused, so there is no automatic failover; run 'patroni-raft resume'"
            : view.Members.Length > 1 && view.Members.All(static member => ClusterView.IsLeader(member) || ClusterView.NoFailover(member))
                ? "every replica has the tag nofailover, so none can be promoted"
            : null;
        yield return Of(ConditionChecks.Failover, $"automatic failover is on, with a ttl of {settings.TtlMs / 1000.0} s",
            turnedOff is null && noCandidate?.Code == Takeover.NoEligibleMemberCode ? Failed : Warning,
            noCandidate is null ? turnedOff : $"{turnedOff ?? noCandidate.Message} [{noCandidate.Code}]");
    }

    /// <summary>The problems with which a confirmation does not prove that a failover keeps the commit.</summary>
    private static readonly string[] RisksToCommits =
    [
        ProblemCodes.ForeignConnection, ProblemCodes.UncheckedConnection, ProblemCodes.RecoveryTarget,
        ProblemCodes.PartialRestore,
    ];

    /// <summary>Whether a failover would keep every commit. The reply is null if there is no leader.</summary>
    public static IEnumerable<Finding> OfDataLoss(DynamicConfiguration settings, NodeReply? reply, ConditionChecks conditions)
    {
        Finding[] risks = [.. conditions.Warnings(ConditionChecks.DataLoss)];
        // The comparison with the profile reports asynchronous replication.
        if (settings.SynchronousMode == SynchronousMode.Off) return risks;
        Finding confirmations = OfConfirmations(settings, reply, conditions);
        return confirmations.Status == Ok && risks.Length > 0 ? risks : [confirmations, .. risks];
    }

    /// <summary>Judges the leader's <c>pg_stat_replication</c>.</summary>
    private static Finding OfConfirmations(DynamicConfiguration settings, NodeReply? reply, ConditionChecks conditions)
    {
        StatusResponse? leader = reply?.As<StatusResponse>();
        if (leader?.Role == "standby_leader")
            return new(ConditionChecks.DataLoss, Ok, "a standby cluster accepts no commits; synchronous replication starts with its promotion");
        if (leader is null)
        {
            return NotChecked(ConditionChecks.DataLoss, reply?.Denial is { } denial
                ? $"this command cannot ask the leader: {denial}"
                : "no leader responds; run 'patroni-raft explain'");
        }
        SyncProgressInfo sync = leader?.Raft?.Sync ?? new();
        int confirming = Math.Min(sync.Confirmed, leader?.Replication?.Count(static row => row is { State: "streaming", SyncState: "sync" or "quorum" }) ?? 0);
        return Of(ConditionChecks.DataLoss, "a synchronous standby confirms commits", Warning,
            confirming < settings.SynchronousNodeCount
                ? $"only {confirming} of {settings.SynchronousNodeCount} required synchronous standbys confirm commits; "
                    + "'patroni-raft list' shows the state and the tags of the replicas"
            : sync.DegradedSince is not null ? "the synchronous standbys are connected, but stalled or no longer eligible; run 'patroni-raft list'"
            : DescribeRisks(conditions[ConditionChecks.Health]));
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

    /// <summary>Compares the addresses to which the voters' host names resolve on this machine. The agents compare only the names.</summary>
    public static async Task<Finding> OfPlacementAsync(IEnumerable<NodeAddresses> nodes, CancellationToken cancellation)
    {
        (string Name, string[] Hosts)[] voters = await Task.WhenAll(nodes.Where(static node => node.Voter)
            .Select(async node => (node.Name, await ResolveAsync(node.RaftAddress[..node.RaftAddress.LastIndexOf(':')], cancellation))));
        return Of(ConditionChecks.Placement, "each voter has its own address", Warning,
            FaultTolerance.SharedHost(from voter in voters from host in voter.Hosts.Distinct() select (voter.Name, host))?.Describe());
    }

    /// <summary>What the loss of each site would leave. A cluster in one site has none.</summary>
    public static IEnumerable<Finding> OfSites(ExplainResponse? explained, ConditionChecks conditions)
    {
        foreach (SiteLossInfo site in explained?.Sites ?? [])
            if (site.Survives) yield return new(ConditionChecks.SiteLoss, Ok, site.Message);
        foreach (Finding finding in conditions.Warnings(ConditionChecks.SiteLoss)) yield return finding;
        if (explained?.WithoutSite is { } unplaced)
            yield return new(ConditionChecks.SiteLoss, Warning, $"the answers assume that {string.Join(", ", unplaced)} would survive; set 'site' there");
        if (explained?.SiteReturn is { } wait) yield return new("preferred-site", Warning, wait);
    }

    private static Finding OfHealth(ClusterMember member, ConditionChecks conditions)
    {
        Condition[] own = [.. conditions[ConditionChecks.Health]
            .Where(one => one is { IsMemberProblem: true } or { Code: ProblemCodes.Absent } && one.Members.Contains(new(member.Name)))];
        bool serves = member.State is "streaming" or "in archive recovery" || (member.State == "running" && ClusterView.IsLeader(member));
        bool isPlanned = own.Any(static one => one.Code == "upgrade.reserve")
            || member.Raft is { Maintenance: not null } or { Fence: not null } or { Job: not null };
        return Of(ConditionChecks.Health, "PostgreSQL serves in its role", serves || isPlanned ? Warning : Failed,
            own.Length > 0 ? string.Join("; ", own.Select(static one => one.Text))
            : serves ? null
            : $"the state is '{member.State}', and the member does not replicate; run 'patroni-raft explain'");
    }

    private static Finding OfCollations(ClusterMember member, ConditionChecks conditions)
    {
        const string Check = ConditionChecks.Collations;
        return conditions[Check].FirstOrDefault(one => one.Members.Contains(new(member.Name))) switch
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
