using System.Text.Json.Nodes;

namespace Patroni.Raft.Tests.Shared;

/// <summary>One event of the cluster.</summary>
internal sealed record RecordedEvent(long Id, long UnixMs, JsonNode Fields)
{
    public string? Type => this["type"];

    public string? this[string field] => Fields[field]?.ToString();
}

/// <summary>All events of a run. The cluster itself keeps only the newest 1,000.</summary>
internal sealed class EventHistory
{
    private readonly List<RecordedEvent> events = [];

    public IReadOnlyList<RecordedEvent> All => events;

    /// <exception cref="InvalidOperationException">Events have been lost since the previous call.</exception>
    public async Task FetchAsync(HarnessNode node)
    {
        JsonArray found = await Wait.ForAsync($"the events of {node.Name}", async () =>
            (await node.GetAsync($"/events?since={events.Count}&limit=1000")).Json?["events"] as JsonArray);
        events.AddRange(found.Select(static one =>
            new RecordedEvent((long)one!["id"]!, (long)one["unix_ms"]!, one["event"]!)));
        if (events is [.., var last] && last.Id != events.Count)
            throw new InvalidOperationException($"Only {events.Count} of {last.Id} events were fetched in time.");
    }
}
