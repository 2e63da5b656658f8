using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using Patroni.Raft.Agent.Node;
using Patroni.Raft.Agent.Setup;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Setup;
using static Patroni.Raft.Agent.Setup.Finding;

namespace Patroni.Raft.Cli.Setup;

/// <summary>Checks a machine against the cluster before it joins. Changes nothing.</summary>
/// <param name="inspector">Asks the members.</param>
/// <param name="self">The addresses that the new node will have.</param>
/// <param name="members">The members, without the one that is replaced.</param>
/// <param name="ofMachine">The results of <see cref="MachineChecks"/>.</param>
internal sealed class JoinChecks(Inspector inspector, NodeAddresses self, IReadOnlyList<NodeAddresses> members, Finding[] ofMachine)
{
    /// <summary>The checks that can be wrong about an unusual machine, so that an operator may override them.</summary>
    public static readonly string[] Ignorable =
        [MemberChecks.Ports, "extensions", "libraries", "locales", "certificates", MachineChecks.Programs, MachineChecks.Capabilities, MachineChecks.Watchdog];

    /// <summary>Runs the checks and prints the results.</summary>
    /// <param name="installed">This machine's PostgreSQL and the cluster's needs. Null for a witness.</param>
    /// <param name="isPostgresPortHeld">Whether a known server holds the PostgreSQL port until the node starts.</param>
    /// <param name="ignored">The checks whose failure is only a warning.</param>
    /// <param name="terminal">Receives the results.</param>
    /// <param name="cancellation">Ends the checks.</param>
    /// <exception cref="CliException">A check failed.</exception>
    public async Task RequireAsync(
        (Installation Here, ServerInventory Needs)? installed, bool isPostgresPortHeld, string[] ignored, Terminal terminal, CancellationToken cancellation)
    {
        List<Finding> findings = installed is var (here, needs) ? [.. InstallationChecks.Run(here, needs).Select(OfSelf)] : [];
        if (installed?.Needs.UnreadDatabases is > 0 and var unread)
        {
            findings.RemoveAll(static finding => finding is { Check: "extensions", Status: Warning });
            findings.Add(OfSelf(new("extensions", Failed, $"{unread} databases were not checked, because the member's queries failed or timed out; "
                + "repeat the command, or compare the installed extensions yourself and add --ignore extensions")));
        }
        findings.AddRange(ofMachine.Select(OfSelf));
        List<TcpListener> listeners = [];
        try
        {
            findings.AddRange(await ListenAsync(listeners, isPostgresPortHeld, cancellation));
            findings.AddRange(await ProbeAsync(cancellation));
        }
        finally
        {
            listeners.ForEach(static listener => listener.Dispose());
        }
        Require(findings, ignored, terminal, "The token was not used.");
    }

    /// <summary>Prints results.</summary>
    /// <exception cref="CliException">A check failed that is not ignored.</exception>
    public static void Require(IReadOnlyList<Finding> findings, string[] ignored, Terminal terminal, string advice)
    {
        findings = [.. findings.Select(finding => finding.Status == Failed && ignored.Contains(finding.Check) ? finding with { Status = Warning } : finding)];
        foreach (string line in MemberChecks.Lines(findings)) terminal.Output.WriteLine(line);
        if (findings.Where(static finding => finding.Status == Failed).Select(static finding => finding.Check).Distinct().ToList() is [_, ..] failed)
            throw new CliException($"This machine cannot join yet, because these checks failed: {string.Join(", ", failed)}. {advice}");
    }

    /// <summary>Opens the new node's ports, so that the members can try them.</summary>
    private async Task<List<Finding>> ListenAsync(List<TcpListener> listeners, bool isPostgresPortHeld, CancellationToken cancellation)
    {
        List<Finding> findings = [];
        foreach (NodePort port in MemberChecks.PortsOf(self).DistinctBy(static port => port.Address))
        {
            var at = new Uri($"tcp://{port.Address}");
            try
            {
                IPAddress[] addresses = await Dns.GetHostAddressesAsync(at.IdnHost, cancellation);
                // Behind address translation, a configuration advertises an address that this machine does not have.
                listeners.Add(new(addresses.FirstOrDefault(AddressChoice.IsLocal) ?? IPAddress.Any, at.Port));
                listeners[^1].Start();
            }
            catch (SocketException error)
            {
                if (port.Service == NodePort.Postgres && isPostgresPortHeld) continue;
                findings.Add(OfSelf(new("listen", Failed,
                    $"cannot listen on the {port.Service} port {port.Address}: {ErrorText.Of(error)}; free the port, or choose another one")));
            }
        }
        return findings;
    }

    private async Task<List<Finding>> ProbeAsync(CancellationToken cancellation)
    {
        NodePort[] outward = MemberChecks.TargetsOf(self, members);
        Task<IReadOnlyDictionary<string, string>> own = ReachProbe.FailuresAsync(outward.Select(static port => port.Address), cancellation);
        Inspected[] answers = await Task.WhenAll(members.Select(member => inspector.InspectAsync(
            MemberChecks.Api(member), new([.. MemberChecks.TargetsOf(member, [self]).Select(static port => port.Address)]), cancellation)));
        // Another machine has spent the last use of the token meanwhile.
        if (Array.Find(answers, static answer => answer.Status == 403) is { } refused) throw new CliException(refused.Failure);
        List<Finding> findings = [];
        foreach ((NodeAddresses member, Inspected answer) in members.Zip(answers))
        {
            if (answer.Report is { } report) findings.AddRange(MemberChecks.OfProbes(member.Name, MemberChecks.TargetsOf(member, [self]), report.Unreachable));
            // The Raft leader adds no voter while another voter is silent. A non-voter does not matter for that.
            else findings.Add(new(MemberChecks.Ports, member.Voter ? Failed : Warning, $"{answer.Failure} Only if 'patroni-raft raft status' on a member "
                + $"shows that {member.Name} is down, and it is lost for good, take its place with "
                + $"--replace --name {member.Name}, or remove it.", member.Name));
        }
        IEnumerable<NodePort> needed = outward.Where(port => members.Any(member => member.Name == port.Node && member.Voter)
            || answers.Any(answer => answer.Report?.Name == port.Node));
        findings.AddRange(MemberChecks.OfProbes(self.Name, needed, await own));
        findings.AddRange(MemberChecks.OfDifferences(
            [.. answers.Where(static answer => answer.Report is not null)], (self.Name, VoterAgent.Version, $"{RuntimeInformation.OSArchitecture}")));
        return findings;
    }

    private Finding OfSelf(Finding finding) => finding with { Node = self.Name };
}
