using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Logins;

namespace Patroni.Raft.Postgres.Configuration;

/// <summary>The files that <c>ssl</c> needs. Without them a reload leaves everything as it was, and the next start fails.</summary>
public static class ServerCertificate
{
    /// <summary>Whether a path names the managed certificate, which every agent creates in its own directory.</summary>
    public static bool IsManaged(string? path) => Path.GetFileName(path) == ManagedCertificate.FileName;

    /// <summary>What is missing, or null.</summary>
    /// <param name="settings">The instance.</param>
    /// <param name="parameters">The parameters that it would get.</param>
    public static RefusedParameter? FindMissing(PostgresSettings settings, IReadOnlyDictionary<string, string> parameters)
    {
        if (ParameterValue.ParseBool(parameters.GetValueOrDefault("ssl") ?? "off") != true) return null;
        bool hasData = DataDirectory.HasCluster(settings.DataDir);
        try
        {
            foreach ((string name, string usual) in new[]
                { ("ssl_cert_file", "server.crt"), ("ssl_key_file", "server.key"), ("ssl_ca_file", ""), ("ssl_crl_file", "") })
            {
                string value = parameters.GetValueOrDefault(name) ?? settings.Parameters.GetValueOrDefault(name)
                    ?? ServerLayers.ValueOf(settings, name, null) ?? usual;
                if (value.Length == 0) continue;
                string file = Path.Combine(settings.DataDir, value);
                // Whoever makes the data may bring what belongs among them.
                if (File.Exists(file) || (!hasData && file.StartsWith(settings.DataDir + "/", StringComparison.Ordinal))) continue;
                return new(parameters.ContainsKey(name) ? name : "ssl", $"PostgreSQL would not start: {file} does not exist");
            }
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // The server's own files cannot be read: it says so itself.
        }
        return null;
    }

    /// <summary>Whether the certificate names this machine <c>localhost</c>, and not 127.0.0.1 too; false also when it cannot be read.</summary>
    /// <param name="settings">The instance.</param>
    public static bool IsForLocalhostAlone(PostgresSettings settings)
    {
        try
        {
            string file = ServerLayers.ValueOf(settings, "ssl_cert_file", settings.Parameters.GetValueOrDefault("ssl_cert_file")) ?? "server.crt";
            using var certificate = X509Certificate2.CreateFromPem(File.ReadAllText(Path.Combine(settings.DataDir, file)));
            return certificate.MatchesHostname("localhost") && !certificate.MatchesHostname("127.0.0.1");
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or CryptographicException)
        {
            return false;
        }
    }
}
