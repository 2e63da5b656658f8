using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Configuration;

/// <summary>
/// The self-signed certificate that pg_createcluster of Debian and Ubuntu configures for every new server. It is not the
/// operator's choice, and differs on every machine, so the managed certificate can take its place.
/// </summary>
/// <param name="Obstacle">Why this server must keep the certificate, with the next step; or null.</param>
public sealed record PlaceholderCertificate(string? Obstacle)
{
    private const string FileName = "ssl-cert-snakeoil.pem";

    private static readonly string[] Files = ["ssl_cert_file", "ssl_key_file"];

    /// <summary>The parameters with which a server selects its certificate.</summary>
    public static IReadOnlyList<string> Parameters { get; } = ["ssl", .. Files];

    /// <summary>Whether a value of <c>ssl_cert_file</c> names the placeholder.</summary>
    public static bool Is(string? path) => Path.GetFileName(path) == FileName;

    /// <summary>Whether the configured parameters turn TLS on with no other certificate than the placeholder. Pure.</summary>
    /// <param name="parameters">The parameters of the node's file and of the dynamic configuration.</param>
    /// <param name="lacksOwnFiles">The value of <see cref="OwnCertificate.IsAbsent"/>, which decides about <c>ssl = on</c> alone.</param>
    public static bool IsSelectedBy(IReadOnlyDictionary<string, string> parameters, bool lacksOwnFiles) =>
        ParameterValue.ParseBool(parameters.GetValueOrDefault("ssl", "on")) == true
        && (parameters.TryGetValue("ssl_cert_file", out string? file) ? Is(file) : lacksOwnFiles && !parameters.ContainsKey("ssl_key_file"));

    /// <summary>Null unless the settings and the operator's files select the placeholder. Reads those files.</summary>
    public static PlaceholderCertificate? Find(PostgresSettings settings)
    {
        string? Value(string name) => ServerLayers.ValueOf(settings, name, settings.Parameters.GetValueOrDefault(name));
        try
        {
            if (ParameterValue.ParseBool(Value("ssl") ?? "off") != true) return null;
            if (Of(Value("ssl_cert_file"), settings.DataDir) is not { } found) return null;
            return new[] { settings.Superuser, settings.Replication, settings.RewindCredentials }.Any(Verifies)
                ? new("postgresql.authentication verifies it. Remove sslmode and sslrootcert there, and reload")
                : found;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // The HA loop reports unreadable files.
            return null;
        }
    }

    /// <summary>Null unless a server's <c>ssl_cert_file</c> is the placeholder. Reads the server's files.</summary>
    public static PlaceholderCertificate? Of(string? file, string data)
    {
        if (!Is(file)) return null;
        if (IsIssued(Path.Combine(data, file!)))
            return new($"{file} has been overwritten with a certificate from a CA. Give that certificate another file name");
        if (ParameterOverrides.OfAlterSystem(data).Intersect(Files).Any())
        {
            return new("ALTER SYSTEM selects it. Set the same ssl_cert_file and ssl_key_file with 'patroni-raft edit-config', "
                + "and then run ALTER SYSTEM RESET for both on every member");
        }
        return new(ParameterOverrides.OfCommandLine(data).Intersect(Parameters).Any()
            ? "the command line of PostgreSQL selects it. Restart PostgreSQL with 'patroni-raft restart'"
            : null);
    }

    /// <summary>libpq also verifies with <c>sslmode=require</c> if it has a CA file.</summary>
    private static bool Verifies(Credentials user) =>
        user.SslMode is "verify-ca" or "verify-full" || user.Options.ContainsKey("sslrootcert");

    private static bool IsIssued(string file)
    {
        try
        {
            using X509Certificate2 certificate = X509Certificate2.CreateFromPem(DurableFile.TryRead(file));
            return certificate.Issuer != certificate.Subject;
        }
        catch (CryptographicException)
        {
            return false;
        }
    }
}
