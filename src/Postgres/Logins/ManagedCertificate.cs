namespace Patroni.Raft.Postgres.Logins;

/// <summary>Recognizes the files of managed TLS, which every agent creates in its own directory.</summary>
public static class ManagedCertificate
{
    /// <summary>The name of the file with the certificate and its key.</summary>
    public const string FileName = "managed-node.pem";

    /// <summary>Whether a file of CAs is that of managed TLS.</summary>
    internal static bool IsBeside(string? caFile) =>
        Path.GetDirectoryName(caFile) is { Length: > 0 } directory && File.Exists(Path.Combine(directory, FileName));
}
