using System.Text.Json;

namespace Patroni.Raft.Api.Contracts;

/// <summary><c>GET /events</c>, oldest first. Each event is an <c>EventRecord</c> in the format of <c>StateJson</c>.</summary>
public sealed record EventsResponse(IReadOnlyList<JsonElement> Events, [Doc("Id of the newest event.")] long LastId);
