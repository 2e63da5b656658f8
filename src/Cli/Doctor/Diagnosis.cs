using Patroni.Raft.Agent.Setup;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Setup;
using Patroni.Raft.StateMachine.Configuration;
using static Patroni.Raft.Agent.Setup.Finding;

namespace Patroni.Raft.Cli.Doctor;

/// <summary>The results of <c>doctor</c>.</summary>
/// <param name="Findings">Every check.</param>
/// <param name="Members">The nodes of the cluster; empty if none answered.</param>
internal sealed record Diagnosis(IReadOnlyList<Finding> Findings, IReadOnlyList<NodeAddresses> Members)
{
    /// <summary>Runs the checks. A cluster that does not answer is a result, so that a bundle can still be written.</summary>
    public static async Task<Diagnosis> TakeAsync(SignedClient client, CancellationToken cancellation)
    {
        try
        {
            ClusterView view = await client.Cluster.ReadAsync(cancellation);
            StateResponse state = (await client.Api.GetAsync("/state", cancellation)).Require<StateResponse>();
            NodeAddresses[] members =
            [
                .. GroupSurvey.MembersIn(state).Select(node => new NodeAddresses(node.Name, node.Address, $"{node.Api}", !node.HasData, !node.IsNonVoter,
                    view.Members.FirstOrDefault(member => member.Name == node.Name) is { State: "running" or "streaming", Host: { } host, Port: { } port }
                        ? new Agent.Configuration.HostPort(host, port).ToString()
                        : null)),
            ];
            DynamicConfiguration settings = DynamicConfiguration.ReadAccepted(SettingJson.Write(state.Config ?? SettingMap.Empty));
            Task<Finding[]> differences = FailoverSettings.CompareAsync(client.Api, view.Leader,
                view.Members.Where(static member => member.State is "running" or "streaming" && !ClusterView.NoFailover(member)), cancellation);
            Task<Finding[]> backups = BackupChecklist.RunAsync(client.Api, view, settings.IsStandbyCluster, cancellation);
            List<Finding> inspected = await InspectAsync(client, members, cancellation);
            ExplainResponse? explained = await client.Api.TryReadAsync<ExplainResponse>(client.Api.Nodes[0], "/explain?limit=0", cancellation);
            return new(
                [.. ClusterChecklist.Run(view, members, settings, explained?.Problem, inspected),
                    ClusterChecklist.OfDataLoss(settings, await client.Cluster.StatusAsync(view.Leader, cancellation),
                        view.Conditions),
                    await ClusterChecklist.OfPlacementAsync(members, cancellation), .. ClusterChecklist.OfSites(explained),
                    .. ClusterChecklist.OfOtherConditions(view), .. inspected, .. await differences, .. await backups],
                members);
        }
        catch (CliException error)
        {
            return new([new("cluster", Failed, error.Message.ReplaceLineEndings(" ") + " To ask another member, add -d http://HOST:PORT.")], []);
        }
    }

    private static async Task<List<Finding>> InspectAsync(SignedClient client, NodeAddresses[] members, CancellationToken cancellation)
    {
        var inspector = new Inspector(client.Api);
        Inspected[] answers = await Task.WhenAll(members.Select(member => inspector.InspectAsync(MemberChecks.Api(member),
            new([.. MemberChecks.TargetsOf(member, members).Select(static port => port.Address)], Full: true), cancellation)));
        // A node that is down gets one line, and not one for each port and each other node.
        NodeAddresses[] alive = [.. members.Where((member, index) => answers[index].Status != 0
            || answers.Any(other => other.Report?.Unreachable.ContainsKey(member.RaftAddress) == false))];
        List<Finding> findings = [];
        foreach ((NodeAddresses member, Inspected answer) in members.Zip(answers))
        {
            string? problem = answer switch
            {
                { Report: not null } => null,
                { Status: 401 } when client.Found.RaftPassword is not null => "the agent has another raft.password, or belongs to another cluster. "
                    + "If 'init' was run there again, stop that agent at once, because it is a second primary",
                { Status: 0 } when client.Found.Ctl.Managed is not null && alive.Contains(member) =>
                    $"{answer.Failure} If the node's managed TLS files are lost or outdated, run 'patroni-raft tls enable' instead.",
                { Status: 0 } => $"{answer.Failure} If the node has lost its disk, run 'patroni-raft join --replace' there.",
                _ => answer.Failure,
            };
            findings.Add(Of("agent", "the agent responds", Failed, problem) with { Node = member.Name });
            if (answer.Report is not { } report) continue;
            findings.AddRange(MemberChecks.OfProbes(member.Name, MemberChecks.TargetsOf(member, alive), report.Unreachable));
            findings.AddRange(report.Findings.Select(finding => finding with { Node = member.Name }));
        }
        Inspected[] reported = [.. answers.Where(static answer => answer.Report is not null)];
        if (reported.Length == 0) return findings;
        findings.AddRange(MemberChecks.OfDifferences(reported));
        findings.Add(MemberChecks.Same("postgres-version", "version of PostgreSQL",
            from answer in reported
            let version = answer.Report!.Server?.Version
            where version is not null
            select (answer.Report!.Name, $"{version / 10_000}.{version % 10_000}")));
        return findings;
    }
}
