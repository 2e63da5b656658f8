using System.Collections.Immutable;
using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Raft;

/// <summary>
/// Checks that the other voters answer this one. In a working group only the Raft leader talks to the voters, and no node
/// needs another's REST API. A firewall between two voters, or a stopped witness, would otherwise go unnoticed until an outage.
/// </summary>
/// <param name="jobs">Runs the probes.</param>
/// <param name="probeRaft">Returns the Raft addresses of the other voters that do not answer.</param>
/// <param name="probePorts">Returns those of the given host:port addresses that accept no connection.</param>
internal sealed class VoterLinkMonitor(
    BackgroundJobs jobs, Func<CancellationToken, Task<string[]>> probeRaft,
    Func<IEnumerable<string>, CancellationToken, Task<IEnumerable<string>>> probePorts)
{
    private const long PauseMs = 30_000, RetryMs = 5_000;

    /// <summary>A probe waits only briefly, so a busy or restarting voter can miss some.</summary>
    private const int ConfirmingRounds = 3;

    private readonly BackgroundJob<ImmutableDictionary<Link, int>> job =
        jobs.Create<ImmutableDictionary<Link, int>>("the probe of the other voters");

    /// <summary>Starts a probe if one is due. Returns why the links are not known to work.</summary>
    public ProblemList Look(ClusterState state, NodeName self, CancellationToken ending)
    {
        if (state.IsNonVoter(self)) return default;
        ImmutableDictionary<Link, int> missed = job.Last?.Value ?? ImmutableDictionary<Link, int>.Empty;
        job.Start(missed.IsEmpty ? PauseMs : RetryMs, async cancellation => (await FindMissedAsync(state, self, cancellation))
            .ToImmutableDictionary(static link => link, link => missed.GetValueOrDefault(link) + 1), ending);
        if (missed.IsEmpty) return default;

        (string raft, string api) = (Names(ProblemCodes.RaftLink), Names(ProblemCodes.ApiLink));
        return ProblemList.Of(
            raft.Length == 0 ? null : new(ProblemCodes.RaftLink, $"the Raft port of {raft} does not answer this member, "
                + "so a failover could lack a majority; check the agent there and the firewall with 'patroni-raft raft status'"),
            api.Length == 0 ? null : new(ProblemCodes.ApiLink, $"the REST API of {api} does not answer this member, so commands "
                + "and failsafe mode can fail; open the firewall, or correct restapi.listen and restapi.connect_address there"));

        string Names(string code) => string.Join(", ", missed
            .Where(link => link.Key.Code == code && link.Value >= ConfirmingRounds && IsExpected(state, link.Key.Node))
            .Select(static link => link.Key.Node.Value).Order(StringComparer.Ordinal));
    }

    /// <summary>Every display shows an absent member already.</summary>
    private static bool IsExpected(ClusterState state, NodeName node) =>
        state.Peers.ContainsKey(node) && state.Members.GetValueOrDefault(node) is null or { Presence: MemberPresence.Alive };

    private static string ApiAddressOf(Peer peer) =>
        Uri.TryCreate(peer.ApiUrl, UriKind.Absolute, out Uri? url) ? $"{url.Host}:{url.Port}" : peer.ApiUrl;

    /// <summary>A voter whose Raft port is silent may be down, so its REST API is not reported in addition.</summary>
    private async Task<IEnumerable<Link>> FindMissedAsync(ClusterState state, NodeName self, CancellationToken cancellation)
    {
        string[] silent = await probeRaft(cancellation);
        ILookup<bool, Peer> answers = state.Peers.Values
            .Where(peer => peer.Name != self && IsExpected(state, peer.Name)).ToLookup(peer => !silent.Contains(peer.RaftAddress));
        Peer[] voters = [.. answers[true].Where(static peer => !peer.IsNonVoter)];
        IEnumerable<string> closed = await probePorts(voters.Select(ApiAddressOf), cancellation);
        return answers[false].Select(static peer => new Link(ProblemCodes.RaftLink, peer.Name))
            .Concat(voters.Where(peer => closed.Contains(ApiAddressOf(peer))).Select(static peer => new Link(ProblemCodes.ApiLink, peer.Name)));
    }

    private sealed record Link(string Code, NodeName Node);
}
