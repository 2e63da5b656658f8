using System.Net;
using Microsoft.AspNetCore.Http;
using Patroni.Raft.Agent;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.Api.Http;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Api.Ui;

/// <summary>
/// What pages in a browser may ask. The browser of an operator reaches the API from inside, whatever site its page is from, so that a request which
/// changes something and names another site as its origin is refused. Pages of this cluster's nodes may ask each other's API: a console goes on when the
/// node dies that it came from. Requests without an origin, which is all that are not made by pages, are not touched.
/// </summary>
/// <remarks>
/// A site may point a name of its own to a node, and is that node to the browser then (DNS rebinding). Where operators prove nothing, a page may
/// therefore act only under an address, or under a name that belongs to the cluster or cannot be had in public.
/// </remarks>
internal sealed class Origins(ApiContext api, AccessControl access)
{
    public Func<RequestDelegate, RequestDelegate> Middleware => next => context =>
        context.Request.Headers.Origin.Count == 0 ? next(context) : Judge(context, next);

    /// <summary>Origins of the nodes' APIs as browsers write them.</summary>
    public static IEnumerable<string> OfCluster(ClusterState state, bool isHttps = false)
    {
        foreach (Peer peer in state.Peers.Values)
        {
            if (Uri.TryCreate(peer.ApiUrl, UriKind.Absolute, out Uri? url) && url.Scheme is "http" or "https")
                yield return url.GetLeftPart(UriPartial.Authority);

            // With managed TLS, a node that advertises HTTP also serves HTTPS.
            if (isHttps && url?.Scheme == "http") yield return $"https://{url.Authority}";
        }
    }

    /// <summary>
    /// The HTTP origins of the nodes that advertise HTTPS. With managed TLS, they serve anonymous reads to a browser
    /// that lacks the CA.
    /// </summary>
    public static IEnumerable<string> OfPlainReaders(ClusterState state) =>
        from origin in OfCluster(state)
        where origin.StartsWith("https:", StringComparison.Ordinal)
        select $"http://{new Uri(origin).Authority}";

    private Task Judge(HttpContext context, RequestDelegate next)
    {
        HttpRequest request = context.Request;
        string origin = request.Headers.Origin.ToString();
        bool isRead = HttpMethods.IsGet(request.Method) || HttpMethods.IsHead(request.Method) || HttpMethods.IsOptions(request.Method);
        if (IsOwn(request, origin))
        {
            return isRead || !access.IsOpen || request.IsHttps || IsTrusted(request.Host.Host)
                ? next(context)
                : Reply.Text(context, StatusCodes.Status403Forbidden,
                    $"changes through the host name {request.Host.Host} need restapi.authentication. Set it, or open the console by IP address");
        }
        IEnumerable<string> known = OfCluster(api.View.State, request.IsHttps);
        if (HttpMethods.IsGet(request.Method) && !request.IsHttps) known = known.Concat(OfPlainReaders(api.View.State));
        if (known.Contains(origin, StringComparer.OrdinalIgnoreCase))
        {
            IHeaderDictionary headers = context.Response.Headers;
            headers.AccessControlAllowOrigin = origin;
            headers.Vary = "Origin";
            headers.AccessControlExposeHeaders = $"ETag, Raft-Note, {ReplyCodes.Header}";
            if (!HttpMethods.IsOptions(request.Method) || request.Headers.AccessControlRequestMethod.Count == 0) return next(context);
            headers.AccessControlAllowMethods = "GET, POST, PUT, PATCH, DELETE";
            headers.AccessControlAllowHeaders = $"authorization, content-type, if-match, {RequestRecord.ReasonHeader}, "
                + $"{Addressee.ClusterHeader}, {Addressee.MemberHeader}";
            headers.AccessControlMaxAge = "600";
            return Reply.Status(context, StatusCodes.Status204NoContent);
        }
        // What only reads is answered as ever; the browser keeps the answer from the page.
        return isRead
            ? next(context)
            : Reply.Text(context, StatusCodes.Status403Forbidden, "cross-origin requests may not change this cluster. Open the console at a node's own address");
    }

    private bool IsTrusted(string name) =>
        !name.Contains('.') || IPAddress.TryParse(name, out _) || name.EndsWith(".localhost", StringComparison.OrdinalIgnoreCase)
        || OfCluster(api.View.State).Any(origin => string.Equals(new Uri(origin).Host, name, StringComparison.OrdinalIgnoreCase));

    /// <summary>A proxy in front may speak another scheme, and may change the name; then the browser's own word counts, which no page can set.</summary>
    private static bool IsOwn(HttpRequest request, string origin) =>
        request.Headers["Sec-Fetch-Site"] == "same-origin"
        || (Uri.TryCreate(origin, UriKind.Absolute, out Uri? url) && string.Equals(url.Authority, request.Host.Value, StringComparison.OrdinalIgnoreCase));
}
