using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Memory;

/// <summary>
/// When a standby is told to try its upstream again. By itself PostgreSQL tries one that refused it every five seconds only
/// (<c>wal_retrieve_retry_interval</c>), so that after a restart of the primary, which takes less, commits and change feeds wait for its standbys.
/// </summary>
/// <remarks>
/// Not a shorter interval: each try asks the archive first, and a standby that stops over a bad record is known by that pause (<see cref="ReplayWatch"/>).
/// </remarks>
/// <param name="Upstream">The member that it follows; null for none.</param>
/// <param name="Runs">Whether PostgreSQL of that member runs, as far as it reported.</param>
/// <param name="ToldMs">When the standby was last pointed there or told to try, CLOCK_BOOTTIME milliseconds.</param>
/// <param name="Tries">How often it was told since the upstream came back, or since it streamed for a while.</param>
public sealed record UpstreamWatch(NodeName? Upstream, bool Runs, long ToldMs, int Tries)
{
    /// <summary>The pause between two tries, in milliseconds.</summary>
    public const long ApartMs = 500;

    /// <summary>So often it is told; then PostgreSQL's own pace is good enough.</summary>
    public const int MostTries = 10;

    /// <summary>After streaming for so long, in milliseconds, the next loss is another one.</summary>
    public const long LongEnoughMs = 60_000;

    /// <summary>Nobody is followed.</summary>
    public static UpstreamWatch None { get; } = new(null, false, 0, 0);

    /// <summary>Whether it is told now.</summary>
    public bool IsDue { get; private init; }

    /// <summary>Takes note of a look.</summary>
    /// <param name="world">The look at the world.</param>
    /// <param name="server">The processes, with the upstream that is known.</param>
    public UpstreamWatch Observe(NodeObservation world, ServerView server)
    {
        if (server is not StandbyServer { Upstream: { } upstream } standby || !world.State.Members.TryGetValue(upstream, out Member? member)) return None;
        if (world.IsBusy || !world.StateIsCurrent) return IsDue ? this with { IsDue = false } : this;
        bool runs = member is { Presence: MemberPresence.Alive, Report.State: PostgresState.Running };
        if (upstream != Upstream) return new(upstream, runs, world.NowMs, 0);
        // Whatever was seen of the stream: that may be older than the end of the upstream.
        if (runs && !Runs) return new(upstream, true, world.NowMs, 1) { IsDue = true };
        long sinceMs = world.NowMs - ToldMs;
        if (runs && !standby.IsStreaming && Tries < MostTries && sinceMs >= ApartMs) return new(upstream, true, world.NowMs, Tries + 1) { IsDue = true };
        int tries = standby.IsStreaming && sinceMs >= LongEnoughMs ? 0 : Tries;
        return !IsDue && runs == Runs && tries == Tries ? this : new(upstream, runs, ToldMs, tries);
    }
}
