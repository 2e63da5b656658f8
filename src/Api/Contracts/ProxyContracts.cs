using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Api.Contracts;

/// <summary>What a <see cref="ProxyRequest"/> asks for.</summary>
public enum ProxyStep
{
    /// <summary>Describes the cluster, and changes nothing.</summary>
    Describe,
    /// <summary>Also registers the proxy, and returns its secrets.</summary>
    Register,
    /// <summary>Forgets the proxy.</summary>
    Remove,
}

/// <summary>The request of <c>proxy setup</c> and <c>proxy remove</c>. See <see cref="ProxyHost"/> for most values.</summary>
public sealed record ProxyRequest(
    ProxyStep Step, string Address, int Port = 0, int StatusPort = 0, int PoolerPort = 0, string? Endpoint = null,
    bool InAllDatabases = false)
{
    /// <summary>The HTTP status of a registration that has further databases to visit.</summary>
    public const int UnfinishedStatus = 425;

    /// <summary>The <see cref="ProxyLogin.Fingerprint"/> of each password that the proxy has stored.</summary>
    public IReadOnlyList<string>? Fingerprints { get; init; }

    /// <summary>HAProxy's port for the replicas. It is 0 from version 0.6.0.</summary>
    public int ReplicaPort { get; init; }

    /// <summary>Whether the request is from <c>proxy update</c>. Only the leader answers it, and not during an operation.</summary>
    public bool IsUnattended { get; init; }
}

/// <summary>The answer to a <see cref="ProxyRequest"/>.</summary>
/// <param name="Host">The proxy as the cluster records it.</param>
/// <param name="Members">The members with PostgreSQL.</param>
/// <param name="Roots">The CAs of managed TLS; empty without it.</param>
/// <param name="RequiresTls">Whether PostgreSQL rejects logins without TLS.</param>
/// <param name="HasOwnCertificate">Whether PostgreSQL shows a certificate of the operator on some member.</param>
/// <param name="IsStandbyCluster">Whether the cluster has no primary by design.</param>
/// <param name="Database">The database in which PgBouncer can always look up roles.</param>
/// <param name="Secrets">Only after the registration.</param>
public sealed record ProxyReply(
    ProxyHost Host, IReadOnlyList<ProxyMember> Members, string Roots, bool RequiresTls, bool HasOwnCertificate,
    bool IsStandbyCluster, string Database, ProxyLogin? Secrets = null)
{
    /// <summary>The registered proxies before this request.</summary>
    public IReadOnlyList<ProxyHost> Registered { get; init; } = [];

    /// <summary>The <see cref="ProxyLogin.Fingerprint"/> of each of the member's Raft passwords.</summary>
    public IReadOnlyList<string> Fingerprints { get; init; } = [];

    /// <summary>The first virtual IP of the cluster. Null from an agent of version 0.6.0.</summary>
    public string? VirtualIp { get; init; }

    /// <summary>The cluster's endpoint, if clients use it with PostgreSQL's own port although this proxy exists.</summary>
    public string? DirectEndpoint { get; init; }

    /// <summary>Only for a proxy with PgBouncer, and only if the member's PostgreSQL answers.</summary>
    public PooledServer? Server { get; init; }

    /// <summary>After an unattended registration, the error of each database that did not get the lookup function.</summary>
    public IReadOnlyList<string>? SkippedDatabases { get; init; }
}

/// <summary>The PostgreSQL server behind a PgBouncer.</summary>
/// <param name="Major">Its major version.</param>
/// <param name="Connections">The connections that are not reserved for superusers.</param>
/// <param name="Roles">The roles that can log in through PgBouncer.</param>
/// <param name="Databases">The databases that accept connections.</param>
/// <param name="DatabasesDigest">Changes when a database is created, also under a former name.</param>
/// <param name="HasLogin">Whether the proxy's role has its password, and can call the function.</param>
public sealed record PooledServer(
    int Major, int Connections, int Roles, IReadOnlyList<string> Databases, string DatabasesDigest, bool HasLogin);

/// <summary>A member, the address of its PostgreSQL, and its REST API.</summary>
public sealed record ProxyMember(string Name, string Host, int Port, string ApiUrl);

/// <summary>The secrets of one proxy.</summary>
/// <param name="Password">For its role, for PgBouncer's console, and in place of a token when the command is repeated.</param>
/// <param name="Fingerprint">Of the group's key that belongs to the password.</param>
/// <param name="Certificate">PgBouncer's certificate and key.</param>
/// <param name="Second">The secrets for <c>raft.second_password</c>. Either password can be the one that remains.</param>
public sealed record ProxyLogin(string Password, string Fingerprint, string? Certificate = null, ProxyLogin? Second = null);
