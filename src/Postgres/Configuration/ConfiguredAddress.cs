namespace Patroni.Raft.Postgres.Configuration;

/// <summary>The address of the local instance that follows from its settings.</summary>
public static class ConfiguredAddress
{
    /// <summary>
    /// Where the local instance is reached once it runs as configured (Patroni's rule: socket if asked for, else localhost if it listens there, else the first
    /// address).
    /// </summary>
    public static PostgresAddress Of(PostgresSettings settings) =>
        settings.UseUnixSocket ? new(SocketDirectory(settings) ?? TcpHost(settings), settings.Port) : new(TcpHost(settings), settings.Port);

    private static string? SocketDirectory(PostgresSettings settings)
    {
        if (!settings.UnixSocketDirectories.IsEmpty) return settings.UnixSocketDirectories.FirstOrDefault(Path.IsPathRooted);
        string[] builtIn = ["/var/run/postgresql", "/tmp"];
        return builtIn.FirstOrDefault(directory => File.Exists($"{directory}/.s.PGSQL.{settings.Port}")) ?? builtIn.First(Directory.Exists);
    }

    private static string TcpHost(PostgresSettings settings) =>
        settings.ListenAddresses.Any(address => address is "*" or "localhost" or "0.0.0.0" or "127.0.0.1") ? "127.0.0.1"
        : settings.ListenAddresses.Any(address => address is "::" or "::1") ? "::1"
        : settings.ListenAddresses.IsEmpty ? "127.0.0.1" : settings.ListenAddresses[0];
}
