using System.Globalization;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.State;

/// <summary>
/// The end of a demoted cluster: where everything that its primary acknowledged ends. Who has more WAL of that system than this has everything, so a cluster
/// that is promoted after it has come there loses nothing.
/// </summary>
/// <param name="SystemIdentifier">Database system identifier.</param>
/// <param name="Timeline">The timeline that the primary wrote last.</param>
/// <param name="ShutdownLsn">Where its shutdown checkpoint begins.</param>
public sealed record DemotionToken(ulong SystemIdentifier, TimelineId Timeline, Lsn<CheckpointStart> ShutdownLsn)
{
    /// <summary>More than a checkpoint record takes, also where a page begins within it.</summary>
    private const long CheckpointBytes = 256;

    /// <summary>The token of a cluster that follows another since its own primary was demoted; null for any other.</summary>
    public static DemotionToken? Of(ClusterState state) =>
        state.Following is { HasBegun: true, HasEnd: true } following ? new(state.SystemIdentifier, following.LastTimeline, following.ShutdownLsn) : null;

    /// <summary>
    /// Whether somebody has more of that timeline than was ever written: nothing came after the shutdown checkpoint. It is from a promotion that the demoted
    /// cluster lost before it was recorded, and whose number the next one took again; PostgreSQL and pg_rewind compare numbers and cannot tell the two apart.
    /// </summary>
    /// <param name="timeline">The timeline there.</param>
    /// <param name="reached">How far its WAL goes there.</param>
    public bool IsExceededBy(TimelineId timeline, Lsn reached) => timeline == Timeline && Lsn.Lag(ShutdownLsn, reached) > CheckpointBytes;

    /// <summary>Reads what <see cref="ToString"/> wrote; null for anything else.</summary>
    public static DemotionToken? Parse(string text) =>
        text.Trim().Split(':') is [var system, var timeline, var position]
        && ulong.TryParse(system, NumberStyles.None, CultureInfo.InvariantCulture, out ulong identifier) && identifier != 0
        && uint.TryParse(timeline, NumberStyles.None, CultureInfo.InvariantCulture, out uint number) && number != 0
        && Lsn.TryParse(position, out Lsn lsn) && lsn.IsValid
            ? new(identifier, new(number), lsn.As<CheckpointStart>())
            : null;

    /// <inheritdoc/>
    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{SystemIdentifier}:{Timeline.Value}:{ShutdownLsn}");
}
