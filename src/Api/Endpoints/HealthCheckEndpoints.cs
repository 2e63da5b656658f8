using System.Collections.Immutable;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Patroni.Raft.Api.Documents;
using Patroni.Raft.Api.HealthChecks;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.Api.Http;

namespace Patroni.Raft.Api.Endpoints;

/// <summary>Health checks: GET answers with the status document, HEAD and OPTIONS with the status line only.</summary>
internal static class HealthCheckEndpoints
{
    public static readonly ImmutableArray<string> Methods = ["GET", "HEAD", "OPTIONS"];

    /// <summary>As in Patroni, a path without a route of its own is a health check that is chosen by keyword.</summary>
    public static void MapOtherPaths(this IEndpointRouteBuilder routes, ApiContext api) =>
        routes.MapMethods("/{**path}", Methods, (RequestDelegate)(context => Answer(context, api, HealthPaths.OfAnyPath(context.Request.Path.Value ?? ""))))
            .WithOrder(int.MaxValue);

    public static bool HasDocument(HealthCheck check) => check is not (HealthCheck.Liveness or HealthCheck.Readiness);

    public static Task Answer(HttpContext context, ApiContext api, HealthCheck check)
    {
        HealthQuery query = HealthQuery.Parse(context.Request.QueryString.Value);
        return query.WaitWhile == 0 ? Answer(context, api, check, query) : AnswerOnChangeAsync(context, api, check, query);
    }

    /// <summary>A load balancer learns of a change at once, although it sends only one request in a second.</summary>
    private static async Task AnswerOnChangeAsync(HttpContext context, ApiContext api, HealthCheck check, HealthQuery query)
    {
        Task limit = Task.Delay(TimeSpan.FromSeconds(1), api.Stopping);
        while (!limit.IsCompleted)
        {
            Task next = api.Node.NextSnapshotAsync();
            if (StatusOf(check, api.View, api, query) != query.WaitWhile) break;
            await Task.WhenAny(next, limit);
        }
        await Answer(context, api, check, query);
    }

    private static int StatusOf(HealthCheck check, StatusView view, ApiContext api, HealthQuery query) =>
        HealthRules.Passes(check, view, api.Node.NowMs, query) ? StatusCodes.Status200OK : StatusCodes.Status503ServiceUnavailable;

    private static Task Answer(HttpContext context, ApiContext api, HealthCheck check, HealthQuery query)
    {
        StatusView view = api.View;
        int status = StatusOf(check, view, api, query);
        bool withDocument = HttpMethods.IsGet(context.Request.Method) && HasDocument(check);
        return withDocument ? Reply.Json(context, status, view.Status) : Reply.Status(context, status);
    }
}
