using System.Text.Json.Serialization;

namespace Patroni.Raft.Api.Contracts;

/// <summary><c>POST /raft/join</c> and <c>POST /raft/join/non-voter</c>.</summary>
public sealed record JoinRequest(
    string Scope,
    string Name,
    string Address,
    string ApiUrl,
    bool? Witness = null,
    bool? KnowsGroup = null,
    string? SystemIdentifier = null) : IApiRequest;

/// <summary><c>POST /raft/members</c>.</summary>
[JsonUnmappedMemberHandling(JsonUnmappedMemberHandling.Disallow)]
public sealed record AddVoterRequest(
    [Doc("Raft address of the new voter, as host:port.")] string Address,
    [Doc("Name of the new voter.")] string? Name = null) : IApiRequest;

/// <summary><c>DELETE /raft/members/MEMBER</c>.</summary>
[JsonUnmappedMemberHandling(JsonUnmappedMemberHandling.Disallow)]
public sealed record RemoveVoterRequest(
    [Doc("Confirm that PostgreSQL is stopped on the removed nodes. Required when the removal could cause split brain in failsafe mode.")]
    bool? PostgresIsStopped = null) : IApiRequest;

/// <summary><c>POST /raft/transfer</c>.</summary>
[JsonUnmappedMemberHandling(JsonUnmappedMemberHandling.Disallow)]
public sealed record TransferRequest([Doc("The new Raft leader.")] string To) : IApiRequest;

/// <summary><c>POST /raft/expire</c>.</summary>
[JsonUnmappedMemberHandling(JsonUnmappedMemberHandling.Disallow)]
public sealed record ExpireRequest([Doc("Name of the failed leader.")] string Leader) : IApiRequest;
