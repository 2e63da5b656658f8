using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Memory;

/// <summary>
/// Whether a connected standby confirms the WAL that it is sent. PostgreSQL keeps the connection of one whose host vanished without a word, or whose disk or
/// processes stand still, until <c>wal_sender_timeout</c>, and lets commits wait for it.
/// </summary>
/// <param name="FlushLsn">How far it has confirmed.</param>
/// <param name="SeenMs">When that was seen last, CLOCK_BOOTTIME milliseconds.</param>
/// <param name="IsOwing">Whether the primary had more WAL for it by then.</param>
/// <param name="SilentMs">For how long it has confirmed nothing of that, in milliseconds.</param>
public sealed record StandbyPulse(Lsn<FlushEnd> FlushLsn, long SeenMs, bool IsOwing, long SilentMs)
{
    /// <summary>The doubt about who confirms nothing.</summary>
    internal const int Silent = 2;

    /// <summary>
    /// How long commits wait before another takes its place; a disk under load takes a second or two for a flush. PostgreSQL is looked at once a second, so
    /// that it is noticed after about three.
    /// </summary>
    internal const long SilenceMs = 2_500;

    /// <summary>From when on its host is tried: what that says must be known when the silence is long enough.</summary>
    internal const long TriedFromMs = 500;

    /// <summary>
    /// For so long after a silence others come first; twice as long each time it happens again before it has confirmed everything for the longest of these
    /// times. A disk which stalls now and then would change the set every time, and so the set settles without it.
    /// </summary>
    private const long FirstDoubtMs = 30_000, LongestDoubtMs = 480_000;

    /// <summary>Between two looks further apart this very machine may have stood still.</summary>
    private const long LongestGapMs = 1_500;

    /// <summary>Until when others come first, CLOCK_BOOTTIME milliseconds.</summary>
    public long DoubtedUntilMs { get; init; }

    /// <summary>For how long they did after its last silence, in milliseconds; 0 when there was none.</summary>
    public long DoubtMs { get; init; }

    /// <summary>Whether the last attempt to reach its host reached neither its agent nor its PostgreSQL.</summary>
    public bool IsUnreached { get; init; }

    /// <summary>When that ended, CLOCK_BOOTTIME milliseconds; 0 when there was none.</summary>
    public long TriedMs { get; init; }

    /// <summary>Whether <see cref="FlushLsn"/> is its replay position, because commits wait for that.</summary>
    private bool CountsReplay { get; init; }

    /// <summary>Its real flush position, also while replay counts.</summary>
    private Lsn<FlushEnd> FlushedLsn { get; init; }

    /// <summary>Whether it still confirms all commits except those of sessions that chose <c>remote_apply</c>.</summary>
    private bool ConfirmsOtherCommits { get; init; }

    /// <summary>The primary's clients at the last look.</summary>
    private PrimaryActivity? Activity { get; init; }

    /// <summary>Whether commits have waited for it for too long.</summary>
    public bool IsSilent => SilentMs >= SilenceMs;

    /// <summary>
    /// Whether it counts as gone, also when there is nobody to take its place: its host does not answer, or it has been silent for as long as an agent may be.
    /// One whose host answers may only have a slow disk, and without it nobody could take over.
    /// </summary>
    /// <param name="ttlMs">ttl in force.</param>
    public bool IsLost(long ttlMs) => IsSilent && (IsUnreached || (SilentMs >= ttlMs && !ConfirmsOtherCommits));

    /// <summary>0 for who confirms what it is sent, 1 for who did not a short while ago, <see cref="Silent"/> for who does not.</summary>
    internal int DoubtAt(long nowMs) => IsSilent ? Silent : nowMs < DoubtedUntilMs ? 1 : 0;

    /// <summary>Takes note of a look at the primary, and of attempts to reach its standbys.</summary>
    internal static ImmutableSortedDictionary<NodeName, StandbyPulse> Observe(
        ImmutableSortedDictionary<NodeName, StandbyPulse> known, NodeObservation world, long lookedMs, ImmutableArray<Contact> contacts)
    {
        if (world.Server is not PrimaryServer server || world.State.Settings.SynchronousMode == SynchronousMode.Off) return known.Clear();
        foreach ((NodeName node, _) in world.State.Members)
        {
            known = ServerFacts.RowOf(server, node) is { IsStreaming: true } row
                ? known.SetItem(node, Looked(known.GetValueOrDefault(node), row, server, world, lookedMs))
                : known.Remove(node);
        }
        foreach (Contact contact in contacts)
        {
            if (known.GetValueOrDefault(contact.Node) is not { } pulse) continue;
            known = known.SetItem(contact.Node,
                pulse with { IsUnreached = contact.Kind != ContactKind.Accepted, TriedMs = contact.EndedMs });
        }
        return known;
    }

    /// <summary>
    /// With <c>remote_apply</c>, a standby that flushes WAL but does not replay it holds up commits too. Its replay counts
    /// until it moves again, or the standby would return to the set as soon as no commit waits for it.
    /// </summary>
    private static StandbyPulse Looked(StandbyPulse? before, ConnectedStandby row, PrimaryServer server, NodeObservation world, long lookedMs)
    {
        if (before is not null && lookedMs <= before.SeenMs) return before;
        Lsn<FlushEnd> replayed = ((Lsn)row.ReplayLsn).As<FlushEnd>();
        bool isConfigured = world.State.Settings.Postgresql.Parameters.GetValueOrDefault("synchronous_commit") is "remote_apply";
        bool countsReplay = isConfigured
            || (before is { CountsReplay: true } && before.FlushLsn == replayed)
            || (before?.Activity is { } earlier && row.FlushLsn >= earlier.FlushLsn && WaitsForReplay(earlier, server, world.State.Sync));
        ConnectedStandby confirmed = row with
        {
            FlushLsn = countsReplay ? replayed : row.FlushLsn,
            // Commits also wait for WAL that a stopped WAL sender never sends.
            SentLsn = Lsn.Max(row.SentLsn, server.Activity?.FlushLsn ?? default),
        };
        bool flushes = before is { Activity: { } last } && (row.FlushLsn >= last.FlushLsn || row.FlushLsn != before.FlushedLsn);
        return After(before, confirmed, lookedMs, world.NowMs) with
        {
            CountsReplay = countsReplay,
            Activity = server.Activity,
            FlushedLsn = row.FlushLsn,
            ConfirmsOtherCommits = countsReplay && !isConfigured && flushes,
        };
    }

    /// <summary>
    /// Any session can set <c>remote_apply</c>, and no view shows that. The sign of it is a commit that still waits after
    /// enough standbys have flushed it.
    /// </summary>
    private static bool WaitsForReplay(PrimaryActivity earlier, PrimaryServer server, SyncState sync) =>
        server.Activity?.WaitsSince(earlier) == true
        && sync.Standbys.Count(member => ServerFacts.RowOf(server, member.Node) is { } row && row.FlushLsn >= earlier.FlushLsn)
            >= Math.Max(1, sync.Standbys.Length - sync.Quorum);

    private static StandbyPulse After(StandbyPulse? before, ConnectedStandby row, long lookedMs, long nowMs)
    {
        bool isOwing = row.SentLsn > row.FlushLsn;
        if (before is { IsOwing: true } && isOwing && row.FlushLsn == before.FlushLsn)
            return before with { SeenMs = nowMs, SilentMs = before.SilentMs + Math.Min(lookedMs - before.SeenMs, LongestGapMs) };
        var confirms = new StandbyPulse(row.FlushLsn, nowMs, isOwing, 0)
        {
            DoubtedUntilMs = before?.DoubtedUntilMs ?? 0,
            DoubtMs = before?.DoubtMs ?? 0,
            TriedMs = before?.TriedMs ?? 0,
        };
        if (before is not { IsSilent: true }) return confirms;
        bool again = nowMs - before.DoubtedUntilMs < LongestDoubtMs;
        long doubtMs = again ? Math.Clamp(2 * before.DoubtMs, FirstDoubtMs, LongestDoubtMs) : FirstDoubtMs;
        return confirms with { DoubtedUntilMs = nowMs + doubtMs, DoubtMs = doubtMs };
    }

    /// <summary>The server as if the connections of those that count as gone were closed.</summary>
    internal static PrimaryServer WithoutLost(NodeView view, PrimaryServer server)
    {
        foreach ((NodeName node, StandbyPulse pulse) in view.Memory.Sync.Pulses)
        {
            if (pulse.IsLost(view.State.Settings.TtlMs) && ServerFacts.RowOf(server, node) is { } row)
                server = server with { Standbys = server.Standbys.Remove(row) };
        }
        return server;
    }
}
