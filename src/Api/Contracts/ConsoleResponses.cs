namespace Patroni.Raft.Api.Contracts;

/// <summary><c>GET /ui/events</c>, newest first.</summary>
public sealed record ConsoleEventsResponse(IReadOnlyList<ConsoleEvent> Events, long LastId);

/// <summary>An event as a sentence.</summary>
public sealed record ConsoleEvent(long Id, long UnixMs, string Rule, string Sentence);

/// <summary><c>GET /ui/trend</c>, oldest first.</summary>
public sealed record TrendResponse(long EveryMs, IReadOnlyList<TrendSample> Samples);

/// <summary>The leader's WAL position, and the replay lag of each reporting replica, in bytes. Unknown values are 0 and empty.</summary>
public sealed record TrendSample(long UnixMs, ulong Lsn, IReadOnlyDictionary<string, long> Lag);
