using Patroni.Raft.Agent.Setup;
using Patroni.Raft.Agent.Tls;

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

/// <summary>What a client gets from a connection string.</summary>
internal enum ClientUse
{
    /// <summary>A session of its own on the primary.</summary>
    Session,
    /// <summary>PgBouncer, behind which a client keeps no state between transactions.</summary>
    Pool,
    /// <summary>A session of its own on a replica. Without a replica, it can be on the primary.</summary>
    Reading,
}

/// <summary>The connection strings of one route. None of their timeouts can cancel a commit on a cut-off primary.</summary>
internal sealed record ConnectionStrings(ClientRoute Route, ServerTrust Tls, ClientUse Use = ClientUse.Session)
{
    public const string OneHostDriver = "node-postgres";

    public const string PoolRules = "Clients of the pool share server sessions. They must not use SET (use SET LOCAL), session "
        + "advisory locks, LISTEN, PREPARE, temporary tables, WITH HOLD cursors or a search_path in the connection string. "
        + "Never run dumps or migrations through the pool.";

    /// <summary>The seconds that a statement may take before the client gives up.</summary>
    public const int StatementSeconds = 30;

    public static readonly string[] Drivers = ["libpq", "jdbc", "npgsql", OneHostDriver];

    private const string WayAround =
        "Run a proxy on each application server, or put a load balancer in front of several proxies; see docs/connecting.md.";

    /// <summary>Why the string does not survive the loss of any one host, and the next step. Null if it does.</summary>
    public string? OneHostWarning => Route switch
    {
        { Kind: RouteKind.OneProxy, Servers: [var proxy] } =>
            $"This string names only the proxy at {proxy.Host}, which is a single point of failure. {WayAround}",
        { Kind: RouteKind.Members, Servers: [var member] } =>
            $"This string names only the member at {member.Host}, which is a single point of failure. "
                + "Print it again after you have added members.",
        _ => null,
    };

    /// <summary>A proxy holds a new connection during a pause or a failover.</summary>
    private int ConnectSeconds => Route.Kind is RouteKind.OneProxy or RouteKind.SharedProxies ? 15 : 2;

    private string Hosts => string.Join(',', Route.Servers);

    private bool IsReading => Use == ClientUse.Reading;

    /// <summary>The trust in PostgreSQL's certificate, which clients also see through HAProxy.</summary>
    public static ServerTrust TrustOf(bool hasManagedTls, bool hasOwnCertificate) =>
        !hasManagedTls ? ServerTrust.Unknown : hasOwnCertificate ? ServerTrust.Encrypted : ServerTrust.Verified;

    public static ServerTrust TrustOf(TlsReply cluster) => TrustOf(cluster.State is not null, cluster.HasOwnCertificate);

    /// <summary>The options of libpq and JDBC.</summary>
    public static string[] OptionsOf(ServerTrust tls) => tls switch
    {
        ServerTrust.Verified => ["sslmode=verify-full", "sslrootcert=ca.crt"],
        ServerTrust.Encrypted => ["sslmode=require"],
        _ => [],
    };

    /// <exception cref="CliException">The pool is wanted, and the cluster has none.</exception>
    public static ConnectionStrings Of(TlsReply cluster, ClientUse use = ClientUse.Session, bool needsOneHost = false)
    {
        ClientAddresses addresses = ClientAddresses.Of(cluster);
        if (use == ClientUse.Session) return new(addresses.ToPrimary(needsOneHost), TrustOf(cluster));
        if (use == ClientUse.Reading) return new(addresses.ToReplicas(needsOneHost), TrustOf(cluster), use);

        ClientRoute pool = addresses.ToPool() ?? throw new CliException(
            "The cluster has no proxy with PgBouncer. Omit --pooled, or run 'patroni-raft proxy setup --pgbouncer' on a proxy host.");
        // PgBouncer shows a managed certificate, whichever certificate PostgreSQL has.
        bool hasCertificates = addresses.Proxies.All(static proxy => proxy.PoolerPort == 0 || !proxy.Authorities.IsEmpty);
        return new(pool, TrustOf(hasCertificates, hasOwnCertificate: false), use);
    }

    /// <exception cref="CliException">The driver cannot use this route.</exception>
    public string For(string driver, long ttlMs) => driver switch
    {
        "jdbc" => Jdbc(),
        "npgsql" => Npgsql(ttlMs),
        OneHostDriver => NodePostgres(),
        _ => Libpq(),
    };

    /// <summary>A lost host sends no reset, so without the timeouts a client would wait long after the failover.</summary>
    public string Libpq()
    {
        int[] ports = [.. Route.Servers.Select(static server => server.Port)];
        // Behind a proxy, prefer-standby would connect twice whenever the port falls back to the primary.
        string role = !IsReading ? "read-write" : ports.Length > 1 ? "prefer-standby" : "any";
        return string.Join(' ',
        [
            $"host={string.Join(',', Route.Servers.Select(static server => server.Host))}",
            $"port={string.Join(',', ports.Distinct().Count() == 1 ? ports[..1] : ports)}",
            $"target_session_attrs={role} connect_timeout={ConnectSeconds}",
            "keepalives_idle=2 keepalives_interval=1 tcp_user_timeout=8000",
            .. OptionsOf(Tls),
        ]);
    }

    private string Jdbc()
    {
        string role = !IsReading ? "primary" : Route.Servers.Count > 1 ? "preferSecondary&loadBalanceHosts=true" : "any";
        return $"jdbc:postgresql://{Hosts}/?"
            + string.Join('&',
                [$"targetServerType={role}", $"connectTimeout={ConnectSeconds}", $"socketTimeout={StatementSeconds}", .. OptionsOf(Tls)])
            + (Use == ClientUse.Pool ? "&prepareThreshold=0" : "");
    }

    /// <summary>Npgsql cancels at its timeout, which must therefore outlast the lease. It selects a role only among several hosts.</summary>
    private string Npgsql(long ttlMs)
    {
        string role = IsReading ? "prefer-standby;Load Balance Hosts=true" : "primary";
        return $"Host={Hosts};Timeout={ConnectSeconds};Command Timeout={StatementSeconds + ((ttlMs + 999) / 1000)};Cancellation Timeout=-1"
            + (Route.Servers.Count > 1 ? $";Target Session Attributes={role};Host Recheck Seconds=1" : "")
            + (Use == ClientUse.Pool ? ";No Reset On Close=true" : "")
            + Tls switch
            {
                ServerTrust.Verified => ";SSL Mode=VerifyFull;Root Certificate=ca.crt",
                ServerTrust.Encrypted => ";SSL Mode=Require",
                _ => "",
            };
    }

    private string NodePostgres()
    {
        if (Route.Servers.Count > 1)
        {
            throw new CliException("node-postgres connects to one host only, and any one member would be a single point of failure. "
                + $"{(IsReading ? "Set up a proxy, or update it with 'patroni-raft proxy setup'" : "Add a virtual IP, or a proxy on each application server")}; "
                + "see docs/connecting.md. In a sandbox, use SANDBOX_PRIMARY_URL.");
        }
        // In this driver, sslmode=require verifies the certificate.
        string[] tls = Tls == ServerTrust.Encrypted ? ["sslmode=no-verify"] : OptionsOf(Tls);
        return $"postgresql://{Hosts}/?" + string.Join('&', [$"query_timeout={StatementSeconds * 1000}", .. tls]);
    }
}
