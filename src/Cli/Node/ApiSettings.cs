using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Tls;
using Patroni.Raft.Api.Hosting;

namespace Patroni.Raft.Cli.Node;

/// <summary>The <c>restapi</c> section in the terms of the API.</summary>
internal static class ApiSettings
{
    /// <param name="node">The configuration.</param>
    /// <param name="descriptors">Descriptors that this process may have.</param>
    /// <param name="tls">Provides the managed certificate.</param>
    public static ApiOptions Of(NodeConfiguration node, long descriptors, TlsManager? tls = null)
    {
        RestApiSettings rest = node.RestApi;
        return new()
        {
            Host = rest.Listen.Host,
            Port = rest.Listen.Port,
            ListensOnLocalhost = rest.ListensOnLocalhost,
            Authentication = rest.Authentication is { } user ? new(user.Username, user.Password) : null,
            SecondAuthentication = rest.Authentication?.Second is { } second ? new(second.Username, second.Password) : null,
            Tls = rest.CertFile is { } certificate
                ? new(certificate, rest.KeyFile, rest.KeyFilePassword, rest.CaFile, rest.VerifyClient switch
                {
                    VerifyClient.Optional => ClientVerification.Optional,
                    VerifyClient.Required => ClientVerification.Required,
                    _ => ClientVerification.None,
                })
                { Ciphers = rest.Ciphers }
                : null,
            ManagedTls = tls,
            ManagedHttpsHeaders = rest.HttpsExtraHeaders,
            Allowlist = rest.Allowlist,
            AllowlistIncludeMembers = rest.AllowlistIncludeMembers,
            ExtraHeaders = rest.CertFile is null ? rest.HttpExtraHeaders : [.. rest.HttpExtraHeaders, .. rest.HttpsExtraHeaders],
            ServerTokens = rest.ServerTokens,
            RequestQueueSize = rest.RequestQueueSize,
            HasClusterSecret = node.Raft.Password is not null,
            Connections = ConnectionLimits.For(descriptors),
            TrustsLoopback = rest.TrustLoopback,
            TrustsLocalUsers = rest.TrustLocalUsers,
        };
    }
}
