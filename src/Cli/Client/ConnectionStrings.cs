using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Tls;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Cli.Client;

/// <summary>How far a client can rely on the servers' certificates.</summary>
internal enum ServerTrust
{
    /// <summary>The agents know of no certificate.</summary>
    Unknown,
    /// <summary>The operator's own certificates, whose CA the agents do not have.</summary>
    Encrypted,
    Verified,
}

/// <summary>Connection strings that find the primary. None of their timeouts can cancel a commit on a cut-off primary.</summary>
internal sealed record ConnectionStrings(IReadOnlyList<HostPort> Servers, ServerTrust Tls)
{
    public static readonly string[] Drivers = ["libpq", "jdbc", "npgsql", "node-postgres"];

    /// <summary>The seconds that a statement may take before the client gives up.</summary>
    public const int StatementSeconds = 30;

    /// <summary>Whether the server is PgBouncer, behind which a session keeps no state between transactions.</summary>
    public bool IsPooled { get; init; }

    /// <summary>Whether the server is a proxy, which holds a new connection during a pause or a failover.</summary>
    private bool IsProxy { get; init; }

    private int ConnectSeconds => IsProxy ? 15 : 2;

    private string Hosts => string.Join(',', Servers);

    private string[] TlsOptions => Tls switch
    {
        ServerTrust.Verified => ["sslmode=verify-full", "sslrootcert=ca.crt"],
        ServerTrust.Encrypted => ["sslmode=require"],
        _ => [],
    };

    public static ConnectionStrings Of(TlsReply cluster, bool pooled = true) =>
        cluster.Proxies is [var proxy, ..] ? Of(proxy, cluster.HasOwnCertificate, pooled) : OfMembers(cluster);

    /// <summary>Without <paramref name="pooled"/>, the string bypasses PgBouncer, which would pass a session's settings on to other clients.</summary>
    public static ConnectionStrings Of(ProxyHost proxy, bool hasOwnCertificate, bool pooled = true) =>
        OfProxy(pooled ? proxy : proxy with { PoolerPort = 0 }, hasOwnCertificate);

    private static ConnectionStrings OfProxy(ProxyHost proxy, bool hasOwnCertificate) => new(
        [new(proxy.Endpoint, proxy.ClientPort())],
        proxy.Authorities.IsEmpty ? ServerTrust.Unknown
        : hasOwnCertificate && proxy.PoolerPort == 0 ? ServerTrust.Encrypted
        : ServerTrust.Verified)
    { IsProxy = true, IsPooled = proxy.PoolerPort != 0 };

    private static ConnectionStrings OfMembers(TlsReply cluster) => new(
        [.. cluster.Members.Where(static member => member is { Host.Length: > 0, Port: not null })
            .Select(member => new HostPort(cluster.VirtualAddress ?? member.Host!, member.Port!.Value)).Distinct()],
        cluster.State is null ? ServerTrust.Unknown : cluster.HasOwnCertificate ? ServerTrust.Encrypted : ServerTrust.Verified);

    /// <exception cref="CliException">The driver cannot find the primary of this cluster.</exception>
    public string For(string driver, long ttlMs) => driver switch
    {
        "jdbc" => $"jdbc:postgresql://{Hosts}/?"
            + string.Join('&', ["targetServerType=primary", $"connectTimeout={ConnectSeconds}", $"socketTimeout={StatementSeconds}", .. TlsOptions])
            + (IsPooled ? "&prepareThreshold=0" : ""),
        "npgsql" => Npgsql(ttlMs),
        "node-postgres" => NodePostgres(),
        _ => Libpq(),
    };

    /// <summary>A lost host sends no reset, so without the timeouts a client would wait long after the failover.</summary>
    public string Libpq()
    {
        int[] ports = [.. Servers.Select(static server => server.Port)];
        return string.Join(' ',
        [
            $"host={string.Join(',', Servers.Select(static server => server.Host))}",
            $"port={string.Join(',', ports.Distinct().Count() == 1 ? ports[..1] : ports)}",
            $"target_session_attrs=read-write connect_timeout={ConnectSeconds}",
            "keepalives_idle=2 keepalives_interval=1 tcp_user_timeout=8000",
            .. TlsOptions,
        ]);
    }

    /// <summary>Npgsql cancels at its timeout, which must therefore outlast the lease. It selects a role only among several hosts.</summary>
    private string Npgsql(long ttlMs) =>
        $"Host={Hosts};Timeout={ConnectSeconds};Command Timeout={StatementSeconds + ((ttlMs + 999) / 1000)};Cancellation Timeout=-1"
        + (Servers.Count > 1 ? ";Target Session Attributes=primary;Host Recheck Seconds=1" : "")
        + (IsPooled ? ";No Reset On Close=true" : "")
        + Tls switch
        {
            ServerTrust.Verified => ";SSL Mode=VerifyFull;Root Certificate=ca.crt",
            ServerTrust.Encrypted => ";SSL Mode=Require",
            _ => "",
        };

    private string NodePostgres()
    {
        if (Servers.Count > 1)
            throw new CliException("node-postgres connects to one host only. Add an endpoint or a virtual IP; see docs/connecting.md. "
                + "In a sandbox, use SANDBOX_PRIMARY_URL.");
        // In this driver, sslmode=require verifies the certificate.
        string[] tls = Tls == ServerTrust.Encrypted ? ["sslmode=no-verify"] : TlsOptions;
        return $"postgresql://{Hosts}/?" + string.Join('&', [$"query_timeout={StatementSeconds * 1000}", .. tls]);
    }
}
