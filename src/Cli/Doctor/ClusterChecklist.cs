using Patroni.Raft.Agent.Setup;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Output;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Members;
using static Patroni.Raft.Agent.Setup.Finding;

namespace Patroni.Raft.Cli.Doctor;

/// <summary>The items of the production checklist that concern the cluster as a whole.</summary>
internal static class ClusterChecklist
{
    public static IEnumerable<Finding> Run(ClusterView view, IReadOnlyList<NodeAddresses> nodes, DynamicConfiguration settings, WarningInfo? noCandidate)
    {
        yield return Of("leader", $"{view.Leader?.Name} is the leader", Failed,
            view.HasNoQuorum ? "the Raft group has no quorum; run 'patroni-raft raft status'"
            : view.Leader is null ? "the cluster has no leader; run 'patroni-raft explain'"
            : null);
        foreach (ClusterMember member in view.All)
        {
            string problems = string.Join("; ", ClusterView.Problems(member).Select(static problem => $"{problem.Message} [{problem.Code}]"));
            bool serves = member.State is "streaming" or "in archive recovery" || (member.State == "running" && ClusterView.IsLeader(member));
            bool isReserve = ClusterView.Problems(member).Any(static problem => problem.Code == "upgrade.reserve");
            string status = serves || isReserve || member.Raft is { Maintenance: not null } or { Fence: not null } or { Job: not null } ? Warning : Failed;
            string? problem = problems.Length > 0 ? problems
                : serves ? null
                : $"the state is '{member.State}', and the member does not replicate; run 'patroni-raft explain'";
            yield return Of("health", "PostgreSQL serves in its role", status, problem) with { Node = member.Name };
        }

        IReadOnlyList<WarningInfo> warnings = view.Document.Raft?.Warnings ?? [];
        NodeAddresses[] voters = [.. nodes.Where(static node => node.Voter)];
        yield return Of("fault-tolerance", VoterArithmetic.Describe(voters.Length), Warning,
            warnings.FirstOrDefault(static warning => warning.Code == FaultTolerance.Code)?.Message
            ?? (voters.Length % 2 == 0 ? $"{voters.Length} voters tolerate no more failures than {voters.Length - 1}; use an odd number" : null));
        IGrouping<string, string>? crowded = voters.GroupBy(static node => node.RaftAddress[..node.RaftAddress.LastIndexOf(':')], static node => node.Name)
            .FirstOrDefault(static host => host.Count() > 1);
        yield return Of("placement", "each voter has its own address", Warning,
            crowded is null ? null : $"{string.Join(", ", crowded)} share the host {crowded.Key}, and would fail together");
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
            turnedOff ?? (noCandidate is null ? null : $"{noCandidate.Message} [{noCandidate.Code}]"));
        yield return Of("data-loss", "synchronous replication is on", Warning, settings.SynchronousMode != SynchronousMode.Off ? null
            : "replication is asynchronous, so a failover can lose commits; see docs/synchronous.md");
        yield return Of("rejoining", "use_pg_rewind is on", Warning, settings.Postgresql.UsePgRewind == true ? null
            : "use_pg_rewind is off in the dynamic configuration, so a diverged old primary cannot rejoin by itself");
    }

    /// <summary>One finding for each site. A cluster in one site has none.</summary>
    public static IEnumerable<Finding> OfSites(ExplainResponse? explained)
    {
        foreach (SiteLossInfo site in explained?.Sites ?? []) yield return new("site-loss", site.Survives ? Ok : Warning, site.Message);
        if (explained?.WithoutSite is { } unplaced)
            yield return new("site-loss", Warning, $"the answers assume that {string.Join(", ", unplaced)} would survive; set 'site' there");
        if (explained?.SiteReturn is { } wait) yield return new("preferred-site", Warning, wait);
    }
}
