using System.Globalization;
using System.Text;
using System.Text.Json;
using Microsoft.AspNetCore.Http;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Api.Documents;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.Api.Http;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Api.Endpoints;

/// <summary>
/// Significant events of the replicated history: <c>GET /events?since=ID&amp;limit=N</c>, oldest first, and as server-sent events
/// <c>GET /events/stream</c> (resumes after <c>Last-Event-ID</c>). Who asked for what is told only to those who may ask for it themselves; <c>?audit=1</c>
/// gives these events alone.
/// </summary>
internal static class EventsEndpoints
{
    private static readonly TimeSpan KeepAlive = TimeSpan.FromSeconds(15);

    public static async Task List(HttpContext context, ApiContext api)
    {
        if (context.Request.Query["audit"] == "1") await api.Access.ForOperators(proven => List(proven, api, true))(context);
        else await List(context, api, await api.Access.IsProvenAsync(context));
    }

    private static Task List(HttpContext context, ApiContext api, bool isProven)
    {
        if (!TryRead(context.Request, "since", 0, out long since)) return Reply.Text(context, 400, "since must be the id of an event: a whole number from 0.");
        if (!TryRead(context.Request, "limit", long.MaxValue, out long limit)) return Reply.Text(context, 400, "limit must be a whole number from 0.");
        bool isAudit = context.Request.Query["audit"] == "1";
        return Reply.Json(context, Build(api.View.State, since, limit, isAudit, isProven));
    }

    /// <summary>The newest <paramref name="limit"/> of the events after <paramref name="since"/>.</summary>
    internal static EventsResponse Build(ClusterState state, long since, long limit, bool isAudit = false, bool isProven = true) => new(
        [.. state.Events.Where(record => record.Id > since && (!isAudit || record.By is not null))
            .TakeLast((int)Math.Min(limit, int.MaxValue))
            .Select(record => JsonSerializer.SerializeToElement(isProven ? record : PublicRecords.Of(record), StateJson.Told.EventRecord))],
        state.EventCount);

    public static async Task Stream(HttpContext context, ApiContext api)
    {
        bool isProven = await api.Access.IsProvenAsync(context);
        long last = api.View.State.EventCount;
        string? resume = context.Request.Headers["Last-Event-ID"];
        bool wellFormed = resume is null
            ? TryRead(context.Request, "since", last, out last)
            : long.TryParse(resume, NumberStyles.None, CultureInfo.InvariantCulture, out last);
        if (!wellFormed)
        {
            await Reply.Text(context, 400, "Last-Event-ID (or since) must be the id of an event: a whole number from 0.");
            return;
        }
        context.Response.ContentType = "text/event-stream";
        context.Response.Headers.CacheControl = "no-cache";
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(context.RequestAborted, api.Stopping);
        try
        {
            await context.Response.Body.FlushAsync(ending.Token);
            while (true)
            {
                long seen = last;
                ClusterState? state = await api.Node.WaitForAsync(now => now.EventCount > seen, KeepAlive, ending.Token);
                last = await Send(context.Response, state, last, isProven, ending.Token);
            }
        }
        catch (OperationCanceledException)
        {
            // The client left or the agent stops: the only ends of a stream.
        }
    }

    private static async Task<long> Send(HttpResponse response, ClusterState? state, long last, bool isProven, CancellationToken cancellation)
    {
        var text = new StringBuilder();
        if (state is null) text.Append(": still here\n\n");
        else
        {
            foreach (EventRecord record in state.Events)
            {
                if (record.Id <= last) continue;
                string json = JsonSerializer.Serialize(isProven ? record : PublicRecords.Of(record), StateJson.Told.EventRecord);
                text.Append(CultureInfo.InvariantCulture, $"id: {record.Id}\ndata: {json}\n\n");
            }
            last = state.EventCount;
        }
        await response.Body.WriteAsync(Encoding.UTF8.GetBytes(text.ToString()), cancellation);
        await response.Body.FlushAsync(cancellation);
        return last;
    }

    /// <summary>A whole number from 0 in the query; <paramref name="absent"/> when there is none, false when there is something else.</summary>
    internal static bool TryRead(HttpRequest request, string name, long absent, out long value)
    {
        value = absent;
        string? text = request.Query[name];
        return string.IsNullOrEmpty(text) || long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out value);
    }
}
