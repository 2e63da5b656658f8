namespace Patroni.Raft.Api.Contracts;

/// <summary><c>GET /poolers</c>.</summary>
public sealed record PoolersResponse(IReadOnlyList<PoolerInfo> Poolers);

/// <summary>The result of a login to one pooler.</summary>
public sealed record PoolerInfo(string Name, [Doc("ready, unreachable or refused.")] string State, string? Reason = null);
