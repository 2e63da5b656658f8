using System.Net.Sockets;

namespace Patroni.Raft.Cli.Client;

/// <summary>Describes a failed REST API request: the node, the cause and the next step.</summary>
internal static class RequestFailure
{
    public const string VersionAdvice = "Check that the address belongs to a patroni-raft agent of the same version as this command.";

    private const string PortAdvice = "Check that the address is the node's REST API (restapi.connect_address).";
    private const int LongestQuote = 500;

    /// <summary>A request that got no response.</summary>
    public static string Of(Uri node, Exception error)
    {
        var address = $"{node.Host}:{node.Port}";
        var kind = (error as HttpRequestException)?.HttpRequestError;
        var cause = error.GetBaseException();
        if (error is NodeWaitingException) return $"{address} is {error.Message}.";
        if (error is MisdirectedException) return $"{address} is the wrong address. {error.Message}";
        if (error is TimeoutException || cause is TimeoutException)
            return $"{address} did not respond in time. Check the host, the agent and the firewall.";
        if (kind == HttpRequestError.NameResolutionError)
            return $"The host name {node.Host} cannot be resolved. Check the spelling and DNS.";
        if (cause is SocketException { SocketErrorCode: SocketError.ConnectionRefused })
            return $"{address} refused the connection. Check that the agent is running and listens on this port.";
        if (kind == HttpRequestError.ConnectionError)
            return $"Cannot connect to {address}: {ErrorText.Of(cause)}. Check the address and the network.";
        if (node.Scheme == Uri.UriSchemeHttps || kind == HttpRequestError.SecureConnectionError)
            return OfTls(address, node.Host, cause);
        return $"{address} sent no valid HTTP response. If the node has restapi.certfile, use https://. "
            + "Otherwise check the port and the agent log.";
    }

    /// <summary>A response with the wrong status or content.</summary>
    public static string Of(ApiAnswer answer)
    {
        var request = $"{answer.Method} {answer.Url?.GetLeftPart(UriPartial.Path)}";
        if (answer.IsSuccess) return $"{request} did not return the expected JSON. {PortAdvice}";
        var body = answer.Body.Trim().TrimEnd('.').ReplaceLineEndings(" ");
        // An HTML page of a proxy or another server would fill the terminal.
        var quote = body.Length is 0 or > LongestQuote || body[0] == '<' ? "" : $": {body}";
        return $"{request} returned HTTP {answer.Status}{quote}. " + answer.Status switch
        {
            401 => "Use -c FILE with the cluster's credentials.",
            403 => "Check the credentials, the client certificate and restapi.allowlist.",
            404 => VersionAdvice,
            >= 500 => "Check the node's agent log.",
            _ => PortAdvice,
        };
    }

    private static string OfTls(string address, string host, Exception cause) => ErrorText.TlsFailureOf(cause) switch
    {
        ErrorText.TlsFailure.NoTls => $"{address} speaks plain HTTP. Use http://, or set restapi.certfile on that node.",
        ErrorText.TlsFailure.NameMismatch =>
            $"The TLS certificate of {address} is not valid for {host}. Use a name that the certificate lists, or reissue it.",
        ErrorText.TlsFailure.Expired =>
            $"The TLS certificate of {address} is expired or not yet valid. Renew the certificate, or correct the clock.",
        ErrorText.TlsFailure.Untrusted =>
            $"The TLS certificate of {address} is not trusted. Set ctl.cacert to the CA certificate that signed it. "
                + "For managed TLS, 'patroni-raft tls show' on a member prints that certificate.",
        _ => $"The TLS connection to {address} failed: {ErrorText.Of(cause)}. "
            + "If the node requires a client certificate, check ctl.certfile and ctl.keyfile.",
    };
}
