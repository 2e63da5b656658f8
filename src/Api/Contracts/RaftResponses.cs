using System.Text.Json.Serialization;
using static System.Text.Json.Serialization.JsonIgnoreCondition;

namespace Patroni.Raft.Api.Contracts;

/// <summary><c>GET /raft/identity</c>.</summary>
public sealed record RaftIdentityResponse(string ClusterId, long Generation, string Address, string Name, string Scope);

/// <summary><c>GET /raft/members</c>. Non-voters have their own list, because clients count <c>members</c> as voters.</summary>
public sealed record RaftMembersResponse(
    string ClusterId, IReadOnlyList<RaftMemberInfo> Members, IReadOnlyList<RaftMemberInfo>? NonVoters = null);

/// <summary>A node of the Raft group.</summary>
public sealed record RaftMemberInfo(
    string Name = "",
    string Address = "",
    [Doc("leader or follower.")] string Role = "",
    string ApiUrl = "",
    [Doc("false on a witness.")] bool Data = true,
    [Doc("Time since the last contact.")][property: JsonIgnore(Condition = Never)] long? LastSeenMs = null);

/// <summary><c>GET /raft/links</c>.</summary>
public sealed record RaftLinksResponse([Doc("The pairs of running voters of which the first cannot reach the second.")] IReadOnlyList<RaftLinkInfo> Cut);

/// <summary>Two voters, by name. A voter that has not registered appears with its Raft address.</summary>
public sealed record RaftLinkInfo(string From, string To);
