using Microsoft.AspNetCore.Http;
using Patroni.Raft.Agent.Node;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.Api.Http;
using Patroni.Raft.Raft.Security;

namespace Patroni.Raft.Api.Endpoints;

/// <summary>
/// <c>GET /raft/secrets</c>: fingerprints of the passwords that this node has loaded. The path is below /raft/ so that
/// clients sign the request.
/// </summary>
internal static class SecretEndpoints
{
    public static async Task Get(HttpContext context, ApiContext api)
    {
        // From the API's own options: they stay as they were if a reload fails on a certificate.
        ApiOptions options = api.Options;
        LoadedSecret[] secrets =
        [
            .. api.Node is ISecretsCheck node ? await node.CheckSecretsAsync(context.RequestAborted) : [],
            LoadedSecret.Of(api.View.Snapshot.Scope, "restapi", Login(options.Authentication), Login(options.SecondAuthentication)),
        ];
        context.Response.Headers.CacheControl = "no-store";
        await Reply.Json(context, new SecretsResponse([.. secrets.Select(static secret => new SecretInfo(
            secret.Name, secret.Fingerprint, secret.SecondFingerprint, secret.Stored?.ToString().ToLowerInvariant()))], ProxiesOf(api)));
    }

    private static ProxySecretInfo[]? ProxiesOf(ApiContext api) =>
        api.View.State.Proxies is { } proxies && ProxySecrets.Fingerprints(JoinTokenEndpoints.SecurityOf(api)) is [_, _] both
            ? [.. proxies.Select(proxy => new ProxySecretInfo(
                proxy.Address, api.ProxyFingerprints.TryGetValue(proxy.Address, out IReadOnlyList<string>? stored) && both.All(stored.Contains)))]
            : null;

    private static string? Login(ApiCredentials? user) => user is null ? null : $"{user.UserName}:{user.Password}";
}
