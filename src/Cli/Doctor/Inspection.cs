using Patroni.Raft.Agent.Setup;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Setup;
using Patroni.Raft.Postgres.Directories;
using static Patroni.Raft.Agent.Setup.Finding;

namespace Patroni.Raft.Cli.Doctor;

/// <summary>The checks that each agent runs on its own machine.</summary>
/// <param name="Findings">The results.</param>
/// <param name="Down">The nodes at whose address no agent responds.</param>
internal sealed record Inspection(IReadOnlyList<Finding> Findings, IReadOnlyList<string> Down)
{
    private const string Check = "agent";

    /// <summary>The facts for the comparison with the profile. Null unless every node has sent them.</summary>
    public IReadOnlyDictionary<string, ProfileFacts>? Profile { get; private init; }

    public static async Task<Inspection> TakeAsync(SignedClient client, NodeAddresses[] members, CancellationToken cancellation)
    {
        var inspector = new Inspector(client.Api);
        Inspected[] answers = await Task.WhenAll(members.Select(member => inspector.InspectAsync(MemberChecks.Api(member),
            new([.. MemberChecks.TargetsOf(member, members).Select(static port => port.Address)], Full: true), cancellation)));
        string[] down = [.. members.Where((_, index) => answers[index].Access == NodeAccess.Down).Select(static member => member.Name)];
        // A node that is down gets one line, and not one for each port and each other node.
        NodeAddresses[] alive = [.. members.Where(member => !down.Contains(member.Name)
            || answers.Any(other => other.Report?.Unreachable.ContainsKey(member.RaftAddress) == false))];
        List<Finding> findings = [];
        foreach ((NodeAddresses member, Inspected answer) in members.Zip(answers))
        {
            findings.Add(OfAgent(client.Found, answer, alive.Contains(member)) with { Node = member.Name });
            if (answer.Report is not { } report) continue;
            findings.AddRange(MemberChecks.OfProbes(member.Name, MemberChecks.TargetsOf(member, alive), report.Unreachable));
            findings.AddRange(report.Findings.Select(finding => finding with { Node = member.Name }));
        }
        Inspected[] reported = [.. answers.Where(static answer => answer.Report is not null)];
        if (reported.Length == 0) return new(findings, down);
        findings.AddRange(MemberChecks.OfDifferences(reported));
        findings.Add(MemberChecks.Same("postgres-version", "version of PostgreSQL",
            from answer in reported
            let version = answer.Report!.Server?.Version
            where version is not null
            select (answer.Report!.Name, $"{version / 10_000}.{version % 10_000}")));
        return new([.. findings, .. OfChecksums(reported)], down)
        {
            Profile = answers.All(static answer => answer.Report?.Profile is not null)
                ? members.Zip(answers).ToDictionary(static pair => pair.First.Name, static pair => pair.Second.Report!.Profile!)
                : null,
        };
    }

    /// <summary>Each member reports its own setting, so only a difference needs a further line.</summary>
    private static IEnumerable<Finding> OfChecksums(Inspected[] reported)
    {
        Finding same = MemberChecks.Same("checksums", $"setting {DataFormat.ChecksumsName}",
            from answer in reported
            let value = answer.Report!.Server?.Settings.GetValueOrDefault(DataFormat.ChecksumsName)
            where value is not null
            select (answer.Report!.Name, value));
        if (same.Status == Ok) yield break;
        yield return same with
        {
            Message = $"{same.Message}. A major upgrade is refused, and a failover can need a re-clone in place of pg_rewind; "
                + $"see {DataFormat.Procedure}",
        };
    }

    /// <summary>A refusal is a fault of the node only if this command has the CA or the credentials that the node should accept.</summary>
    private static Finding OfAgent(FoundCluster found, Inspected answer, bool isAlive)
    {
        if (answer.Access == NodeAccess.Untrusted && found.Ctl is { CaCert: null, Managed: null })
            return NotChecked(Check, $"this command has no CA: {answer.Failure}");
        if (answer.Access == NodeAccess.Unauthorized && found is { RaftPassword: null, PasswordProblem: null, Ctl: { Authentication: null, CertFile: null } })
            return NotChecked(Check, "this command has no credentials; the agent responds, and 'sudo patroni-raft doctor' on a member runs all checks");
        return Of(Check, "the agent responds", Failed, answer switch
        {
            { Report: not null } => null,
            { Access: NodeAccess.Misdirected } => answer.Failure,
            { Status: 401 } when found.RaftPassword is not null => "the agent has another raft.password, or belongs to another cluster. "
                + "If 'init' was run there again, stop that agent at once, because it is a second primary",
            { Status: 0 } when found.Ctl.Managed is not null && isAlive =>
                $"{answer.Failure} If the node's managed TLS files are lost or outdated, run 'patroni-raft tls enable' instead.",
            { Access: NodeAccess.Down } => $"{answer.Failure} If the node has lost its disk, run 'patroni-raft join --replace' there.",
            _ => answer.Failure,
        });
    }
}
