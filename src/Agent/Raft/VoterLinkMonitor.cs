using System.Collections.Immutable;
using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Raft;

/// <summary>
/// Checks that the other voters answer this one. In a working group only the Raft leader talks to the voters, so a firewall
/// between two followers, or a stopped witness, would otherwise go unnoticed until the next election.
/// </summary>
/// <param name="jobs">Runs the probes.</param>
/// <param name="probe">Returns the Raft addresses of the other voters that do not answer.</param>
internal sealed class VoterLinkMonitor(BackgroundJobs jobs, Func<CancellationToken, Task<string[]>> probe)
{
    private const long PauseMs = 30_000, RetryMs = 5_000;

    /// <summary>A probe waits only briefly, so a busy or restarting voter can miss some.</summary>
    private const int ConfirmingRounds = 3;

    private readonly BackgroundJob<ImmutableDictionary<string, int>> job =
        jobs.Create<ImmutableDictionary<string, int>>("the probe of the other voters");

    /// <summary>Starts a probe if one is due. Returns why the links are not known to work, or null.</summary>
    public MemberProblem? Look(ClusterState state, NodeName self, CancellationToken ending)
    {
        if (state.IsNonVoter(self)) return null;
        ImmutableDictionary<string, int> missed = job.Last?.Value ?? ImmutableDictionary<string, int>.Empty;
        job.Start(missed.IsEmpty ? PauseMs : RetryMs, async cancellation => (await probe(cancellation))
            .Where(address => ExpectedAt(state, address) is not null)
            .ToImmutableDictionary(static address => address, address => missed.GetValueOrDefault(address) + 1), ending);
        if (missed.IsEmpty) return null;

        string names = string.Join(", ", missed.Where(static link => link.Value >= ConfirmingRounds)
            .Select(link => ExpectedAt(state, link.Key)).OfType<string>().Order(StringComparer.Ordinal));
        return names.Length == 0 ? null : new(ProblemCodes.RaftLink, $"the Raft port of {names} does not answer this member, "
            + "so a failover could lack a majority; check the agent there and the firewall with 'patroni-raft raft status'");
    }

    /// <summary>The name of the voter at an address. Null for an absent member, which every display shows already.</summary>
    private static string? ExpectedAt(ClusterState state, string address) => state.Peers.Values
        .FirstOrDefault(peer => peer.RaftAddress == address
            && state.Members.GetValueOrDefault(peer.Name) is null or { Presence: MemberPresence.Alive })?.Name.Value;
}
