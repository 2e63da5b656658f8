using System.Collections.Immutable;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.StateMachine.Narrative;

namespace Patroni.Raft.Cli.Client;

/// <summary>Every voter of the Raft group asked at once: who answers, who knows a leader, and who has applied most.</summary>
/// <param name="Voters">The group, by name.</param>
/// <param name="Best">API of the node that has applied most; <c>null</c> when none answers.</param>
public sealed record GroupSurvey(ImmutableArray<SurveyedVoter> Voters, Uri? Best)
{
    /// <summary>The nodes without a vote, by name.</summary>
    public ImmutableArray<SurveyedVoter> NonVoters { get; init; } = [];

    /// <summary>Asks all voters that a node knows.</summary>
    /// <exception cref="CliException">No node can be reached.</exception>
    public static async Task<GroupSurvey> TakeAsync(ApiClient api, CancellationToken cancellation)
    {
        await api.IdentifyAsync(cancellation);
        var answer = await api.GetAsync("/raft/members", cancellation);
        // The list itself is for holders of the cluster's secret; who they are stands in the state, too.
        var members = answer.Status is 401 or 403
            ? MembersIn((await api.GetAsync("/state", cancellation)).Require<StateResponse>())
            : MembersIn(answer.Require<RaftMembersResponse>());
        var nodes = await AskAsync(api, members, cancellation);
        // The address in use may be another one than the node has registered, such as a proxy's, or http:// without the CA.
        Uri entry = api.Nodes[0];
        if (nodes.Any(static node => node.Status is null)
            && await api.TryReadAsync<StatusResponse>(entry, "/patroni", cancellation) is { Patroni.Name: { } name, Raft: { } own })
            nodes = [.. nodes.Select(node => node.Name == name && node.Status is null ? node with { Api = entry, Status = own, NotChecked = null } : node)];
        var voters = nodes.Where(node => !node.IsNonVoter).ToList();
        api.Learn(voters.Select(voter => voter.Api).OfType<Uri>());
        var best = nodes.Where(node => node.Status is not null).MaxBy(node => node.AppliedIndex);
        return new([.. voters.OrderBy(voter => voter.Name, StringComparer.Ordinal)], best?.Api)
        {
            NonVoters = [.. nodes.Where(node => node.IsNonVoter).OrderBy(node => node.Name, StringComparer.Ordinal)],
        };
    }

    /// <summary>The voters in the terms of <see cref="Situations"/>.</summary>
    public ImmutableArray<VoterHealth> Health =>
        [.. Voters.Select(voter => new VoterHealth(voter.Name, voter.Status is not null, voter.SeesLeader, voter.NotChecked))];

    /// <summary>The nodes of the Raft group; their status is not known yet.</summary>
    internal static IEnumerable<SurveyedVoter> MembersIn(StateResponse state) => state.Peers?.Select(static peer =>
        Member(peer.Key, peer.Value.RaftAddress, peer.Value.ApiUrl, peer.Value.Kind != "witness", peer.Value.Voter == false)) ?? [];

    private static IEnumerable<SurveyedVoter> MembersIn(RaftMembersResponse group) =>
    [
        .. group.Members.Select(static node => Member(node.Name, node.Address, node.ApiUrl, node.Data, isNonVoter: false)),
        .. (group.NonVoters ?? []).Select(static node => Member(node.Name, node.Address, node.ApiUrl, node.Data, isNonVoter: true)),
    ];

    /// <summary>Asks these voters for their status, all at once.</summary>
    internal static Task<SurveyedVoter[]> AskAsync(ApiClient api, IEnumerable<SurveyedVoter> members, CancellationToken cancellation) =>
        Task.WhenAll(members.Select(member => AskAsync(api, member, cancellation)));

    private static SurveyedVoter Member(string name, string address, string apiUrl, bool hasData, bool isNonVoter) =>
        new(name.Length > 0 ? name : address, address, MemberUri.Of(name, apiUrl), hasData, null) { IsNonVoter = isNonVoter };

    private static async Task<SurveyedVoter> AskAsync(ApiClient api, SurveyedVoter member, CancellationToken cancellation)
    {
        if (member.Api is not { } url) return member;
        NodeReply reply = await api.AskAsync(url, "/patroni", cancellation);
        return member with { Status = reply.As<StatusResponse>()?.Raft, NotChecked = reply.Denial };
    }
}

/// <summary>A voter and what it says of itself.</summary>
/// <param name="Name">Its name, or its Raft address when it has none.</param>
/// <param name="Address">Its Raft address.</param>
/// <param name="Api">Its API; <c>null</c> when it has not registered one.</param>
/// <param name="HasData">Whether it has a PostgreSQL.</param>
/// <param name="Status">The key <c>raft</c> of its status; <c>null</c> when it does not answer.</param>
public sealed record SurveyedVoter(string Name, string Address, Uri? Api, bool HasData, AgentStatus? Status)
{
    /// <summary>Whether the node does not count for the quorum.</summary>
    public bool IsNonVoter { get; init; }

    /// <summary>Why this command cannot ask the node, although the node accepts connections. Null otherwise.</summary>
    public string? NotChecked { get; init; }

    /// <summary>Whether its agent is known to run.</summary>
    public bool Runs => Status is not null || NotChecked is not null;

    /// <summary>Whether it knows a leader of the group.</summary>
    public bool SeesLeader => Status?.Leader?.Value is { Length: > 0 };

    /// <summary>leader, follower, candidate or stopped; empty when it does not answer.</summary>
    public string Role => Status?.Role ?? "";

    /// <summary>Highest log index that it applied; 0 when it does not answer.</summary>
    public long AppliedIndex => Status?.AppliedIndex ?? 0;
}
