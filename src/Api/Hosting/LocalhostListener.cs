using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;

namespace Patroni.Raft.Api.Hosting;

/// <summary>Applies <c>restapi.listen_localhost</c>. Another cluster on this machine may use the port, which must not stop the agent.</summary>
internal static partial class LocalhostListener
{
    public static IPAddress[] AddTo(IPAddress[] addresses, ApiOptions options, ILoggerFactory loggers)
    {
        if (!options.ListensOnLocalhost || addresses.Intersect([IPAddress.Loopback, IPAddress.Any, IPAddress.IPv6Any]).Any())
            return addresses;
        try
        {
            using var probe = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
            probe.Bind(new IPEndPoint(IPAddress.Loopback, options.Port));
            return [.. addresses, IPAddress.Loopback];
        }
        catch (SocketException error)
        {
            LogUnavailable(loggers.CreateLogger("Patroni.Raft.Api"), options.Port, error.Message);
            return addresses;
        }
    }

    [LoggerMessage(Level = LogLevel.Warning,
        Message = "The REST API does not listen on 127.0.0.1:{Port} ({Reason}). Free that port, or remove restapi.listen_localhost")]
    private static partial void LogUnavailable(ILogger log, int port, string reason);
}
