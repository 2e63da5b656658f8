using System.Net.Sockets;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Logins;

namespace Patroni.Raft.Agent.Poolers;

/// <summary>What is at an address that leads to a PostgreSQL.</summary>
public enum RouteAnswer
{
    /// <summary>A PostgreSQL.</summary>
    Answers,
    /// <summary>Somebody who takes the connection and has no PostgreSQL to pass it on to, as a load balancer without a primary.</summary>
    Closes,
    /// <summary>Somebody who takes the connection and says nothing in time, as a load balancer that tries a primary which is gone.</summary>
    Silent,
    /// <summary>Nobody who can be reached from here.</summary>
    Unreachable,
}

/// <summary>
/// Looks whether a PostgreSQL answers at an address, without logging in: it is asked for encryption, which it answers to everybody.
/// </summary>
public static class Route
{
    private static readonly byte[] SslRequest = [0, 0, 0, 8, 4, 210, 22, 47], GssRequest = [0, 0, 0, 8, 4, 210, 22, 48];

    /// <summary>Yes to TLS, yes to GSSAPI, no, or an error message. Any other byte is from another program, such as an HTTP server.</summary>
    private static ReadOnlySpan<byte> PostgresAnswers => "SGNE"u8;

    /// <summary>Asks for TLS, which every pooler understands. A server that agrees logs that the handshake did not follow.</summary>
    /// <param name="address">Where.</param>
    /// <param name="limit">How long connection and answer may take, each.</param>
    /// <param name="cancellation">Ends it.</param>
    public static Task<RouteAnswer> AskAsync(PostgresAddress address, TimeSpan limit, CancellationToken cancellation) =>
        AskAsync(address, SslRequest, limit, cancellation);

    /// <summary>Asks for GSSAPI encryption, about which neither PostgreSQL nor PgBouncer logs anything. For periodic checks.</summary>
    /// <inheritdoc cref="AskAsync(PostgresAddress, TimeSpan, CancellationToken)" path="/param"/>
    public static Task<RouteAnswer> AskQuietlyAsync(PostgresAddress address, TimeSpan limit, CancellationToken cancellation) =>
        AskAsync(address, GssRequest, limit, cancellation);

    private static async Task<RouteAnswer> AskAsync(PostgresAddress address, byte[] request, TimeSpan limit, CancellationToken cancellation)
    {
        using var client = new TcpClient { NoDelay = true };
        if (await ConnectAsync(client, address, limit, cancellation) is not null) return RouteAnswer.Unreachable;
        using var patience = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        patience.CancelAfter(limit);
        try
        {
            NetworkStream stream = client.GetStream();
            await stream.WriteAsync(request, patience.Token);
            byte[] answer = new byte[1];
            return await stream.ReadAsync(answer, patience.Token) == 1 && PostgresAnswers.Contains(answer[0])
                ? RouteAnswer.Answers
                : RouteAnswer.Closes;
        }
        catch (Exception error) when (error is IOException or SocketException)
        {
            return RouteAnswer.Closes;
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            return RouteAnswer.Silent;
        }
    }

    /// <summary>Why nothing takes a connection there, or null.</summary>
    internal static async Task<SocketError?> ConnectAsync(PostgresAddress address, TimeSpan limit, CancellationToken cancellation)
    {
        using var client = new TcpClient();
        return await ConnectAsync(client, address, limit, cancellation);
    }

    private static async Task<SocketError?> ConnectAsync(TcpClient client, PostgresAddress address, TimeSpan limit, CancellationToken cancellation)
    {
        using var patience = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        patience.CancelAfter(limit);
        try
        {
            await client.ConnectAsync(await HostLookup.AddressesAsync(address.Host, patience.Token), address.Port, patience.Token);
            return null;
        }
        catch (SocketException error)
        {
            return error.SocketErrorCode;
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            return SocketError.TimedOut;
        }
    }
}
