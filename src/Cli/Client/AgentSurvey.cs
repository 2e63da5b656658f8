using Patroni.Raft.Api.Contracts;
using Patroni.Raft.StateMachine.Operations;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Cli.Client;

/// <summary>The versions of the running agents, compared with the version of this program.</summary>
/// <param name="Rollout">The comparison.</param>
/// <param name="Denial">Why this command cannot ask an agent that runs, or null.</param>
internal sealed record AgentSurvey(AgentRollout Rollout, string? Denial)
{
    /// <summary>The older agents with their versions, in the order of their restarts.</summary>
    public string OlderAgents => string.Join(", ", Rollout.Older.Select(static agent => $"{agent.Node} ({agent.Version})"));

    /// <summary>Asks every agent, because the state shows the loss of a member only after some seconds.</summary>
    /// <exception cref="CliException">The state cannot be read.</exception>
    public static Task<AgentSurvey> TakeAsync(ApiClient api, CancellationToken cancellation) =>
        TakeAsync(api, static _ => true, TimeSpan.FromSeconds(10), cancellation);

    /// <summary>Finds only the versions. A node that hangs must not hold up a display.</summary>
    /// <exception cref="CliException">The state cannot be read.</exception>
    public static Task<AgentSurvey> TakeQuicklyAsync(ApiClient api, CancellationToken cancellation) =>
        TakeAsync(api, static peer => peer.Kind == PeerKind.Witness, TimeSpan.FromSeconds(1), cancellation);

    private static async Task<AgentSurvey> TakeAsync(
        ApiClient api, Func<Peer, bool> isAsked, TimeSpan limit, CancellationToken cancellation)
    {
        ApiAnswer answer = await api.GetAsync("/state", cancellation);
        ClusterState state = ReplicatedState.Parse(answer.IsSuccess ? answer.Body : throw answer.Unexpected());
        Peer[] asked = [.. state.Peers.Values.Where(isAsked)];
        NodeReply[] replies = await Task.WhenAll(asked.Select(AskAsync));
        var ready = asked.Zip(replies, static (peer, reply) => (peer.Name, Agent: reply.As<AgentResponse>()))
            .Where(static node => node.Agent is { Ready: true })
            .ToDictionary(static node => node.Name, static node => node.Agent!.Version);
        string? denial = replies.Select(static reply => reply.Denial).FirstOrDefault(static denial => denial is not null);
        return new(new(state, ready, ProgramVersion.Current), denial);

        async Task<NodeReply> AskAsync(Peer peer) => MemberUri.Of(peer.Name.Value, peer.ApiUrl) is { } address
            ? await api.TrySendAsync(address, HttpMethod.Get, "/agent", null, limit, cancellation)
            : new(null, $"{peer.Name} has no REST API address.");
    }
}
