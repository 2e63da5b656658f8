using System.IO.Pipelines;
using System.Net.Security;
using System.Security.Authentication;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Patroni.Raft.Agent.Tls;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Api.Http;

namespace Patroni.Raft.Api.Hosting;

/// <summary>Serves HTTP and, with the managed certificate, HTTPS on one port.</summary>
internal static class OptionalTls
{
    private const byte HandshakeRecord = 22;

    /// <summary>Adds Kestrel's TLS, and a way around it for connections that do not begin with a handshake.</summary>
    public static void Use(ListenOptions listen, TlsManager tls, TimeSpan silence)
    {
        ConnectionDelegate? plain = null;
        listen.Use(secure => async connection =>
        {
            if ((tls.IsOffered ? await IsTlsAsync(connection, silence) : false) is { } isTls) await (isTls ? secure : plain!)(connection);
        });
        listen.UseHttps(new TlsHandshakeCallbackOptions
        {
            OnConnection = _ => ValueTask.FromResult(new SslServerAuthenticationOptions
            {
                ServerCertificateContext = tls.ServerContext,
                EnabledSslProtocols = SslProtocols.Tls12 | SslProtocols.Tls13,
                ApplicationProtocols = [SslApplicationProtocol.Http11, new("http/1.0")],
            }),
        });
        listen.Use(next => plain = next);
    }

    /// <summary>Where TLS is required, plain HTTP serves only anonymous reads and the routes that encrypt their own content.</summary>
    public static Func<RequestDelegate, RequestDelegate> Middleware(ApiContext api) => next => context =>
    {
        HttpRequest request = context.Request;
        if (request.IsHttps)
        {
            foreach ((string name, string value) in api.Options.ManagedHttpsHeaders) context.Response.Headers[name] = value;
            return next(context);
        }

        bool isAllowed = api.Options.ManagedTls?.IsRequired != true || (request.Headers.Authorization.Count == 0
            && (request.Method is "GET" or "HEAD" or "OPTIONS" || request.Path.Value is TlsClient.RequestPath or "/raft/enrollment"));
        return isAllowed ? next(context)
            : Reply.Text(context, 403, "This cluster requires TLS for changes and passwords. Use https:// with the CA from 'patroni-raft tls show'.",
                ReplyCodes.TlsRequired);
    };

    /// <summary>Looks at the first byte without consuming it. Null if the client sends nothing.</summary>
    private static async Task<bool?> IsTlsAsync(ConnectionContext connection, TimeSpan silence)
    {
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(
            connection.Features.Get<IConnectionLifetimeNotificationFeature>()?.ConnectionClosedRequested ?? default);
        limit.CancelAfter(silence);
        try
        {
            ReadResult read = await connection.Transport.Input.ReadAsync(limit.Token);
            bool? isTls = read.Buffer.IsEmpty ? null : read.Buffer.FirstSpan is [HandshakeRecord, ..];
            connection.Transport.Input.AdvanceTo(read.Buffer.Start);
            return isTls;
        }
        catch (Exception error) when (error is OperationCanceledException or IOException)
        {
            return null;
        }
    }
}
