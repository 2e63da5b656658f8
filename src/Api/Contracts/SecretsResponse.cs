namespace Patroni.Raft.Api.Contracts;

/// <summary><c>GET /raft/secrets</c>.</summary>
public sealed record SecretsResponse(
    IReadOnlyList<SecretInfo> Secrets,
    [Doc("Only while the node has a second Raft password.")] IReadOnlyList<ProxySecretInfo>? Proxies = null);

/// <summary>A proxy during a change of the Raft password.</summary>
public sealed record ProxySecretInfo(
    string Address, [Doc("Whether the proxy has told this node that it has both passwords.")] bool HasBoth);

/// <summary>A password that the node has loaded. Within a cluster, equal passwords of one name have equal fingerprints.</summary>
public sealed record SecretInfo(
    [Doc("raft, restapi, superuser, replication or rewind.")] string Name,
    [Doc("Of password. Absent if no password is set.")] string? Fingerprint = null,
    [Doc("Of second_password. Absent if no second password is set.")] string? SecondFingerprint = null,
    [Doc("The role's password in this node's PostgreSQL: first, second, other, none or unknown.")] string? Stored = null);
