using System.Collections.Immutable;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Instance;

/// <summary>
/// Derives the timeline that a standby replays while it has no WAL receiver. Asking PostgreSQL takes a new replication connection, for which an election
/// would wait.
/// </summary>
internal sealed class ReplayTimelineTracker
{
    private (DateTimeOffset Started, TimelineId Timeline, Lsn Replayed) streamed, reached;

    /// <summary>
    /// Replay that advances past the fork while a timeline is streamed is on that timeline. The position alone proves nothing, because a diverged standby
    /// streams for a moment too.
    /// </summary>
    /// <param name="status">The answer of the server.</param>
    /// <param name="history">The history of the answer's timeline.</param>
    public void Observe(InstanceStatus status, ImmutableArray<TimelineFork> history)
    {
        (DateTimeOffset started, TimelineId timeline, Lsn before) = streamed;
        streamed = default;
        if (status is not { Receiver.IsStreaming: true, ReplayLsn: { } replayed } || history is not [.., var fork]) return;
        streamed = (status.PostmasterStartTime, status.Timeline, replayed);
        if (started == streamed.Started && timeline == streamed.Timeline && replayed > before && replayed > fork.SwitchLsn) reached = streamed;
    }

    /// <summary>Remembers an answer with the exact timeline, so that the next look needs no login.</summary>
    public void Confirm(InstanceStatus status) => reached = (status.PostmasterStartTime, status.Timeline, status.ReplayLsn ?? default);

    /// <summary>The exact timeline; null when PostgreSQL must be asked.</summary>
    /// <param name="status">The answer of a standby.</param>
    /// <param name="newest">The highest timeline of any file in pg_wal, listed after the answer. Replay cannot be on a higher one.</param>
    public TimelineId? Exact(InstanceStatus status, TimelineId newest)
    {
        if (status is not { Receiver: null, ReplayLsn: { } replayed } || !newest.IsKnown) return null;
        bool hasReached = reached.Started == status.PostmasterStartTime && reached.Timeline == newest && replayed >= reached.Replayed;
        return status.Timeline == newest || hasReached ? newest : null;
    }
}
