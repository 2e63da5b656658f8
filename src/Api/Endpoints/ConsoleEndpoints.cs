using Microsoft.AspNetCore.Http;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.Api.Http;
using Patroni.Raft.Api.Ui;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Api.Endpoints;

/// <summary><c>GET /ui/</c> (ours): the console, a page that asks the same API as everybody else; and the curves that it begins with.</summary>
internal static class ConsoleEndpoints
{
    private static readonly ConsolePage Page = ConsolePage.Read();

    public static async Task Events(HttpContext context, ApiContext api) =>
        await Reply.Json(context, EventList.Build(api.View.State, await api.Access.IsProvenAsync(context)));

    public static Task Trend(HttpContext context, ApiContext api) => EventsEndpoints.TryRead(context.Request, "since", 0, out long since)
        ? Reply.Json(context, api.Trend.Since(since))
        : Reply.Text(context, 400, "since must be a time in Unix milliseconds.");

    public static Task Open(HttpContext context, ApiContext api)
    {
        IHeaderDictionary headers = context.Response.Headers;
        ClusterState state = api.View.State;
        headers.ContentSecurityPolicy = Page.PolicyFor(state, context.Request.IsHttps);
        headers.XContentTypeOptions = "nosniff";
        headers["Referrer-Policy"] = "no-referrer";
        headers["Cross-Origin-Opener-Policy"] = "same-origin";
        // The policy names the nodes of now.
        headers.CacheControl = "no-store";
        return Reply.Bytes(context, 200, "text/html; charset=utf-8", Page.DocumentFor(state));
    }
}
