using Patroni.Raft.Api.Contracts;

namespace Patroni.Raft.Cli.Client;

/// <summary>Patroni and older agents send some results without <see cref="ReplyCodes.Header"/>, so their texts are translated here.</summary>
internal static class LegacyReplyCodes
{
    /// <summary>The code in the header, or else the code that the text stands for.</summary>
    public static string? Of(HttpResponseMessage response, string body) =>
        response.Headers.TryGetValues(ReplyCodes.Header, out var codes) ? codes.First() : Of((int)response.StatusCode, body);

    public static string? Of(int status, string body)
    {
        if (status == 403 && body.StartsWith("This cluster requires TLS", StringComparison.Ordinal)) return ReplyCodes.TlsRequired;
        if (status != 503) return null;
        if (body == "restart conditions are not satisfied") return ReplyCodes.RestartNotNeeded;
        if (body.EndsWith(" already in progress", StringComparison.Ordinal)) return ReplyCodes.Busy;
        return body.StartsWith("Switchover status unknown", StringComparison.Ordinal) || body.StartsWith("Failover status unknown", StringComparison.Ordinal)
            ? ReplyCodes.HandoverUnknown
            : null;
    }
}
