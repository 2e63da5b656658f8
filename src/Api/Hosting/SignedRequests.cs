using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Patroni.Raft.Api.Http;
using Patroni.Raft.Raft.Security;

namespace Patroni.Raft.Api.Hosting;

/// <summary>
/// Finds out whether a request was signed with the cluster's secret (<see cref="RequestKey"/>), before anybody asks who sent it. A signature counts once, for
/// <see cref="NonceBook.Lifetime"/> after its nonce was given, and for this very request: whoever reads it on the way can do nothing with it.
/// </summary>
internal sealed class SignedRequests(ApiContext api, TimeProvider clock)
{
    private readonly NonceBook nonces = new(clock);

    /// <summary>Notes what the signature is worth, and goes on.</summary>
    public Func<RequestDelegate, RequestDelegate> Middleware => next => context =>
        context.Request.Headers.ContainsKey(NodeKey.SignatureHeader) && api.Node.RequestKey is { } key ? CheckAsync(context, key, next) : next(context);

    /// <summary>Whether the request was proved to come from a holder of the secret.</summary>
    public static bool IsSigned(HttpContext context) => context.Features.Get<Proof>() is not null;

    /// <summary>Whether it claims to be signed.</summary>
    public static bool ClaimsToBe(HttpContext context) => context.Request.Headers.ContainsKey(NodeKey.SignatureHeader);

    /// <summary>Gives the asker what to sign the next request with.</summary>
    public void Invite(HttpContext context)
    {
        if (api.Node.RequestKey is not null) context.Response.Headers[NodeKey.NonceHeader] = nonces.Issue();
    }

    private async Task CheckAsync(HttpContext context, RequestKey key, RequestDelegate next)
    {
        string? signature = context.Request.Headers[NodeKey.SignatureHeader];
        // Strangers are turned away before their body is read.
        if (RequestKey.NonceOf(signature) is { } nonce && nonces.IsFresh(nonce))
        {
            if (await RequestBody.ReadAsync(context, RequestBody.Limit) is not { } body)
            {
                await Reply.Text(context, 400, RequestBody.TooBig);
                return;
            }
            context.Request.Body = new MemoryStream(body);
            string target = context.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget;
            if (key.Verify(signature!, context.Request.Method, target, body) && nonces.TryUse(nonce))
            {
                context.Features.Set(Proof.Valid);
                Invite(context);
            }
        }
        await next(context);
    }

    private sealed class Proof
    {
        public static readonly Proof Valid = new();
    }
}
