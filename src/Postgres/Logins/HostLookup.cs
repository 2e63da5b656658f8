using System.Net;
using System.Net.Sockets;
using Npgsql;

namespace Patroni.Raft.Postgres.Logins;

/// <summary>Name resolution for probes and logins, whose time limits are shorter than a name server's timeout.</summary>
public static class HostLookup
{
    /// <summary>
    /// Resolves a name. An agent installs its cache here, which answers with the last good addresses, marked as stale,
    /// while the name servers are slow or fail.
    /// </summary>
    public static Func<string, CancellationToken, Task<(IPAddress[] Addresses, bool IsStale)>> Resolver { get; set; } =
        static async (host, cancellation) => (await Dns.GetHostAddressesAsync(host, cancellation), false);

    /// <summary>The addresses of a host name or an IP address.</summary>
    /// <exception cref="SocketException">The name cannot be resolved.</exception>
    public static async Task<IPAddress[]> AddressesAsync(string host, CancellationToken cancellation) =>
        IPAddress.TryParse(host, out IPAddress? address) ? [address] : (await Resolver(host, cancellation)).Addresses;

    /// <summary>Logs in by name while the name servers work, and otherwise at the last good addresses.</summary>
    internal static async Task<T> LoginAsync<T>(
        string connectionString, IReadOnlyDictionary<string, string> libpq, LibpqLogin.Attempt<T> attempt,
        CancellationToken cancellation)
    {
        NpgsqlConnectionStringBuilder options = new(connectionString);
        string host = options.Host ?? "";
        TimeSpan limit = options.Timeout == 0 ? QueryTimeout.Login : TimeSpan.FromSeconds(options.Timeout);
        IPAddress[] stale = await StaleAddressesAsync(host, limit, cancellation);
        foreach (IPAddress address in stale)
        {
            options.Host = address.ToString();
            try
            {
                return await LibpqLogin.OpenAsync(options.ConnectionString, libpq, (text, configure) => attempt(text, tls =>
                {
                    tls.TargetHost = host;
                    configure(tls);
                }));
            }
            catch (NpgsqlException error) when (error.InnerException is SocketException or TimeoutException)
            {
                if (address.Equals(stale[^1])) throw;
            }
            catch (NpgsqlException error) when (error.SqlState is null)
            {
                // Kerberos and password files need the name.
                break;
            }
        }

        return await LibpqLogin.OpenAsync(connectionString, libpq, attempt);
    }

    private static async Task<IPAddress[]> StaleAddressesAsync(string host, TimeSpan limit, CancellationToken cancellation)
    {
        if (Uri.CheckHostName(host) != UriHostNameType.Dns) return [];
        try
        {
            return await Resolver(host, cancellation).WaitAsync(limit, cancellation) is (var known, true) ? known : [];
        }
        catch (Exception error) when (error is SocketException or TimeoutException)
        {
            throw new NpgsqlException($"The host name {host} cannot be resolved (check the name and the name servers)", error);
        }
    }
}
