using System.Collections.Concurrent;
using System.Net;

namespace Patroni.Raft.Raft.Security;

/// <summary>
/// Signs requests on their way. Every answer to a signed request brings the nonce for the next one; a request without one, or with one that is too old, is
/// refused with a nonce before anybody acted on it, and is sent once more. If the first password is refused with a new nonce, the second is tried.
/// </summary>
/// <param name="keyOf">The key for a request; null sends it as it is.</param>
/// <param name="inner">Sends.</param>
public sealed class NodeSigning(Func<HttpRequestMessage, RequestKey?> keyOf, HttpMessageHandler inner) : DelegatingHandler(inner)
{
    private readonly ConcurrentDictionary<string, string> nonces = new(StringComparer.OrdinalIgnoreCase);

    /// <inheritdoc/>
    protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellation)
    {
        if (keyOf(request) is not { } key)
        {
            return await base.SendAsync(request, cancellation);
        }

        var node = request.RequestUri!.GetLeftPart(UriPartial.Authority);
        var body = request.Content is { } content ? await content.ReadAsByteArrayAsync(cancellation) : [];
        _ = nonces.TryRemove(node, out var nonce);
        // Read once: after a reload in between, the last attempt uses the remaining password.
        var retries = key.Count;
        for (var attempt = 0; ; attempt++)
        {
            _ = request.Headers.Remove(NodeKey.SignatureHeader);
            if (nonce is not null)
            {
                _ = request.Headers.TryAddWithoutValidation(NodeKey.SignatureHeader,
                    key.Sign(nonce, request.Method.Method, request.RequestUri!.PathAndQuery, body, withSecond: attempt == 2));
            }

            var answer = await base.SendAsync(request, cancellation);
            var next = answer.Headers.TryGetValues(NodeKey.NonceHeader, out var given) ? given.FirstOrDefault() : null;
            // A nonce in the response to an unsigned read means that a signed read shows more.
            var wantsSignature = answer.StatusCode == HttpStatusCode.Unauthorized || (nonce is null && request.Method == HttpMethod.Get);
            if (!wantsSignature || next is null || attempt == retries)
            {
                if (next is not null)
                {
                    nonces[node] = next;
                }

                return answer;
            }

            // Kept for this request: another one to the same node would take it away, and each password has only one try.
            nonce = next;
            answer.Dispose();
        }
    }
}
