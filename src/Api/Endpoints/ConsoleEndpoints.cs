using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Patroni.Raft.Api.Http;
using Patroni.Raft.Api.Ui;

namespace Patroni.Raft.Api.Endpoints;

/// <summary><c>GET /ui/</c> (ours): the console, a page that asks the same API as everybody else; and the curves that it begins with.</summary>
internal static class ConsoleEndpoints
{
    public static void MapConsole(this IEndpointRouteBuilder routes, ApiContext api, Trend trend)
    {
        ConsolePage page = ConsolePage.Read();
        routes.MapGet("/ui/", (RequestDelegate)(context => Open(context, api, page)));
        routes.MapGet("/ui/events",
            (RequestDelegate)(context => Reply.Json(context, EventList.Build(api.View.State))));
        routes.MapGet("/ui/trend", (RequestDelegate)(context => EventsEndpoints.TryRead(context.Request, "since", 0, out long since)
            ? Reply.Json(context, trend.Since(since))
            : Reply.Text(context, 400, "since must be a time in Unix milliseconds.")));
    }

    private static Task Open(HttpContext context, ApiContext api, ConsolePage page)
    {
        IHeaderDictionary headers = context.Response.Headers;
        headers.ContentSecurityPolicy = page.PolicyFor(api.View.State);
        headers.XContentTypeOptions = "nosniff";
        headers["Referrer-Policy"] = "no-referrer";
        headers["Cross-Origin-Opener-Policy"] = "same-origin";
        // The policy names the nodes of now.
        headers.CacheControl = "no-store";
        return Reply.Bytes(context, 200, "text/html; charset=utf-8", page.Document);
    }
}
