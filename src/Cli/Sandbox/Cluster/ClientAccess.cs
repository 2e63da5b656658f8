using System.Net;
using System.Net.Sockets;

namespace Patroni.Raft.Cli.Sandbox.Cluster;

/// <summary>What a client outside the sandbox must know in advance.</summary>
/// <param name="Address">Where the primary port listens. Port 0 chooses a free port for each cluster.</param>
/// <param name="Password">Null chooses a random password for each cluster.</param>
internal sealed record ClientAccess(IPEndPoint Address, string? Password)
{
    public const string PasswordVariable = "SANDBOX_PASSWORD";

    /// <exception cref="CliException">A value is invalid.</exception>
    public static ClientAccess Parse(string? listen, int? port, string? password)
    {
        static CliException Invalid(string message) => new(message, 2);
        listen ??= "127.0.0.1";
        // IPAddress also accepts a single number, and ignores a port after brackets.
        if (!IPAddress.TryParse(listen, out IPAddress? address) || listen.Contains('[')
            || (address.AddressFamily == AddressFamily.InterNetwork && address.ToString() != listen))
        {
            throw Invalid($"Invalid value for '--listen': '{listen}' is not an IP address. "
                + "Use 0.0.0.0 for all addresses, and --port for the port.");
        }
        if (port is < 1 or > IPEndPoint.MaxPort) throw Invalid($"--port must be from 1 to {IPEndPoint.MaxPort}.");
        if (password is not null && (password == "" || !password.All(static c => char.IsAsciiLetterOrDigit(c) || "-._".Contains(c))))
            throw Invalid($"{PasswordVariable} becomes part of URLs. Use only letters, digits, '-', '.' and '_', or unset it.");
        return new(new(address, port ?? 0), password);
    }
}
