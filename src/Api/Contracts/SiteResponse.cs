using System.Text.Json.Serialization;
using static System.Text.Json.Serialization.JsonIgnoreCondition;

namespace Patroni.Raft.Api.Contracts;

/// <summary><c>GET /site</c>. The keys from <c>timeline</c> to <c>streams</c> need a responding PostgreSQL.</summary>
public sealed record SiteResponse(
    string Scope = "",
    string Name = "",
    [property: JsonIgnore(Condition = Never)] string? DatabaseSystemIdentifier = null,
    [Doc("nobody, demoting or remote.")] string Follows = "",
    [property: JsonIgnore(Condition = Never)] string? Leader = null,
    long? Timeline = null,
    [Doc("The end of the WAL that a promotion would keep.")] string? Position = null,
    string? Replayed = null,
    bool? AppliesLate = null,
    string? ReplayedTimestamp = null,
    bool? Streams = null,
    [Doc("The token that demote-cluster printed.")] string? Token = null,
    RemoteInfo? Remote = null);

/// <summary>The status of the remote server, or the problem that prevented the query.</summary>
public sealed record RemoteInfo(
    string? Address = null,
    string? DatabaseSystemIdentifier = null,
    bool? Writable = null,
    long? Timeline = null,
    string? Position = null,
    NullOr<string>? Problem = null,
    [Doc("A remote server rejected the query, and may still accept writes.")] string? Refusal = null);
