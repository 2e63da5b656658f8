using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Postgres.Setup;
using static Patroni.Raft.Agent.Setup.Finding;

namespace Patroni.Raft.Agent.Setup;

/// <summary>The items of the production checklist that concern TLS.</summary>
public static class TlsChecklist
{
    /// <summary>Checks the REST API.</summary>
    public static IEnumerable<Finding> OfApi(NodeConfiguration node)
    {
        yield return Of("api-tls", "the REST API uses HTTPS", Warning,
            node.RestApi.IsHttps ? null : "the REST API uses plain HTTP, so its password can be read on the network; see docs/security.md");
    }

    /// <summary>Checks a running PostgreSQL.</summary>
    public static IEnumerable<Finding> OfServer(ServerInventory server)
    {
        yield return Of("postgres-tls", "PostgreSQL offers TLS", Warning,
            server.Settings["ssl"] != "off" ? null : "PostgreSQL has ssl = off, so queries and replication are not encrypted; set ssl, ssl_cert_file and ssl_key_file");
    }
}
