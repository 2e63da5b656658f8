using System.Text.RegularExpressions;
using Patroni.Raft.Agent.Tls;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Status;

namespace Patroni.Raft.Cli.Proxies;

/// <summary>Renders the configuration of a PgBouncer that passes all databases to the local HAProxy.</summary>
internal sealed class PgBouncerFiles(string scope, string directory, ProxyPlan plan, ProxyReply cluster)
{
    private const int DefaultPoolSize = 20;

    private readonly string role = PoolerRoles.NameOf(scope, plan.Address);

    public string ConfigurationFile => Path.Combine(directory, "pgbouncer.ini");

    /// <summary>The operator's settings. The file is created once, and never changed.</summary>
    public string LocalFile => Path.Combine(directory, "local.ini");

    /// <summary>The server connections for each role and database.</summary>
    public int PoolSize =>
        Regex.Matches(DurableFile.TryRead(LocalFile) ?? "", @"(?m)^[ \t]*default_pool_size[ \t]*=[ \t]*([0-9]{1,6})") is [.., var last]
            ? int.Parse(last.Groups[1].Value)
            : DefaultPoolSize;

    /// <summary>Whether the installed file verifies the certificates of the servers fully, and the new one would not.</summary>
    public bool LowersVerification => ServerMode != "verify-full"
        && DurableFile.TryRead(ConfigurationFile)?.Contains("\nserver_tls_sslmode = verify-full\n", StringComparison.Ordinal) == true;

    private string UsersFile => Path.Combine(directory, "userlist.txt");

    private string CertificateFile => Path.Combine(directory, "pgbouncer.pem");

    private string RootsFile => Path.Combine(directory, "ca.crt");

    private string ServerMode => cluster switch
    {
        { Roots.Length: > 0, HasOwnCertificate: false } => "verify-full",
        // The operator's certificates need not contain the address of this HAProxy.
        _ when plan.OwnRoots.Length > 0 => "verify-ca",
        { RequiresTls: true } => "require",
        _ => "prefer",
    };

    /// <summary>The login of the proxy's role at PostgreSQL, with the TLS settings that PgBouncer has for it.</summary>
    public Credentials ServerLogin => Login(ServerMode);

    /// <summary>The login of the same role at PgBouncer.</summary>
    public Credentials ClientLogin => Login(cluster.Roots.Length > 0 ? "verify-full" : "disable");

    public GeneratedFile[] Render() =>
    [
        new(RootsFile, cluster.Roots + plan.OwnRoots),
        new(CertificateFile, Certificate(), IsSecret: true),
        new(UsersFile, Users(), ";", IsSecret: true),
        new(ConfigurationFile, string.Join('\n', Lines()) + "\n", ";"),
    ];

    /// <exception cref="CliException">The operator's file would turn off the authentication query and TLS.</exception>
    public void RequireUsableLocalFile()
    {
        if (DurableFile.TryRead(LocalFile)?.Split('\n', StringSplitOptions.TrimEntries).Contains("[pgbouncer]") == true)
            throw new CliException($"Remove the line [pgbouncer] from {LocalFile}, because it resets all generated settings.");
    }

    public void CreateLocalFile()
    {
        if (Path.Exists(LocalFile)) return;
        GeneratedFile.CreateDirectoryOf(LocalFile);
        DurableFile.Write(LocalFile, """
            ; Your own settings, which win over the generated ones.
            ; Do not add the line [pgbouncer], because it resets all settings.

            ; After a burst, idle connections make room for other roles and proxies.
            server_idle_timeout = 15

            """);
        File.SetUnixFileMode(LocalFile, GeneratedFile.Public);
    }

    /// <summary>A user has one password, so the second password needs a second user.</summary>
    private string Users() => $"\"{role}\" \"{cluster.Secrets?.Password}\"\n"
        + (cluster.Secrets?.Second is { } second ? $"\"{PoolerRoles.SecondNameOf(role)}\" \"{second.Password}\"\n" : "");

    private Credentials Login(string mode)
    {
        var login = new Credentials { Username = role, Password = cluster.Secrets!.Password };
        return login with
        {
            Options = mode is "verify-full" or "verify-ca" ? login.Options.Add("sslmode", mode).Add("sslrootcert", RootsFile) : login.Options.Add("sslmode", mode),
        };
    }

    /// <summary>Every registration issues a certificate. An equivalent one stays, because a new one would need a reload.</summary>
    private string Certificate()
    {
        string issued = cluster.Secrets?.Certificate ?? "", present = GeneratedFile.ContentOf(DurableFile.TryRead(CertificateFile) ?? "");
        return (CertificateIssuer.Read(present, present), CertificateIssuer.Read(issued, issued)) is ({ } old, { } fresh)
            && old.Issuer == fresh.Issuer && old.Names.SequenceEqual(fresh.Names) && old.End >= fresh.End && old.Begin <= fresh.Begin
            ? present
            : issued;
    }

    private IEnumerable<string> Lines()
    {
        string server = $"host=127.0.0.1 port={plan.Port}";
        yield return $"[databases]\n* = {server}";
        if (plan.HasModernPooler()) yield return $"patroni_raft_auth = {server} dbname='{cluster.Database.Replace("'", "''")}'";
        yield return $"""

            [pgbouncer]
            listen_addr = *
            listen_port = {plan.PoolerPort}
            unix_socket_dir =
            auth_type = scram-sha-256
            auth_file = {UsersFile}
            auth_user = {role}
            auth_query = {PoolerRoles.Query}
            admin_users = {role}, {PoolerRoles.SecondNameOf(role)}
            ; A switchover pauses the clients between two transactions.
            pool_mode = transaction
            max_client_conn = 5000
            default_pool_size = {DefaultPoolSize}
            ; HAProxy holds a new connection for up to 30 s while there is no primary.
            server_connect_timeout = 35
            server_login_retry = 0.5
            ; The transaction of a lost client host ends after two minutes.
            tcp_keepidle = 60
            tcp_keepintvl = 10
            tcp_keepcnt = 6
            ignore_startup_parameters = extra_float_digits
            log_connections = 0
            log_disconnections = 0
            server_tls_sslmode = {ServerMode}
            """;
        if (ServerMode is "verify-full" or "verify-ca") yield return $"server_tls_ca_file = {RootsFile}";
        if (cluster.Roots.Length > 0)
        {
            yield return $"client_tls_sslmode = {(cluster.RequiresTls ? "require" : "prefer")}";
            // Without this, PgBouncer loads the system's CAs, and does not start on a host that has none.
            yield return $"client_tls_ca_file = {RootsFile}";
            yield return $"client_tls_cert_file = {CertificateFile}\nclient_tls_key_file = {CertificateFile}";
        }
        if (plan.HasModernPooler()) yield return "auth_dbname = patroni_raft_auth\nmax_prepared_statements = 200";
        // An older server does not report search_path, and PgBouncer would then ignore a client's choice instead of refusing it.
        if (plan.HasModernPooler() && cluster.Server?.Major >= 18) yield return "track_extra_parameters = IntervalStyle, search_path";
        yield return $"%include {LocalFile}";
    }
}
