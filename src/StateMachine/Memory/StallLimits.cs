using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Memory;

/// <summary>The conditions and time limits by which a stall of the leader is measured.</summary>
public static class StallLimits
{
    /// <summary>A probe counts as unanswered after this time. A later answer still counts as an answer.</summary>
    public const long SilenceMs = 1_500;

    internal const long ShortestDefaultMs = 15_000, LongestIntervalMs = 5_000, ReportAfterMs = 3_000, BackoffWindowMs = 600_000, EarlyCrashMs = 30_000;

    internal const int Crashes = 5, LongestBackoff = 4;

    /// <summary>The leader whose port is probed, or null. A standby leader is probed only by its own agent.</summary>
    public static ProbeTarget? Target(ClusterState state) => state.Leadership is Led led
        ? new(led.Lease.Holder, led.Lease.Epoch, IntervalMs(state.Settings))
        : null;

    /// <summary>The standbys must have reported a lost primary before the primary drops a silent synchronous standby, which takes a ttl.</summary>
    internal static long IntervalMs(DynamicConfiguration settings) => Math.Min(settings.TtlMs / 4, LongestIntervalMs);

    /// <summary>How long a stall can last before its first sign: the pause between two probes, and the wait for an answer.</summary>
    internal static long UnnoticedMs(DynamicConfiguration settings) => IntervalMs(settings) + SilenceMs;

    /// <summary>The members that probe the leader and still report.</summary>
    internal static IEnumerable<Member> Witnesses(ClusterState state) => state.Members.Values.Where(member =>
        member.Name != state.Leader && member.Presence == MemberPresence.Alive && !state.IsNonVoter(member.Name)
        && member.Report.Tags is { NoStream: false, ReplicateFrom: null });

    /// <summary>Whether there is a witness, and none can connect.</summary>
    internal static bool IsUnreachable(ClusterState state)
    {
        foreach ((_, Member member) in state.Members)
            if (member.Report.CannotReachLeader) return Witnesses(state).Any() && Witnesses(state).All(static witness => witness.Report.CannotReachLeader);
        return false;
    }

    /// <summary>Without a quorum the reports are out of date, and no other member can be elected.</summary>
    internal static bool HasQuorum(NodeObservation world, long renewedMs) =>
        world.StateIsCurrent && world.NowMs - renewedMs <= world.State.Settings.RenewalIntervalMs + world.State.Settings.RetryTimeoutMs;

    /// <summary>How many crashes within <see cref="StallTracker.CrashWindowMs"/> are a crash loop.</summary>
    internal static int CrashLimit(NodeObservation world, StallTracker stall) => Crashes << Backoff(world, stall);

    /// <summary>Whether a shutdown still has time. After the timeout it becomes a fast shutdown, which gets the same time again.</summary>
    internal static bool AwaitsShutdown(NodeObservation world, StallTracker stall) =>
        stall.Cause == StallCause.ShuttingDown && stall.StalledMs < 2 * LimitMs(world);

    /// <summary>Why the operator has to act, or null.</summary>
    internal static string? WhyNothingIsDone(NodeObservation world) =>
        world.State.Settings.Pause ? "the cluster is paused" : world.State.Settings.PrimaryStallTimeoutMs == 0 ? "primary_stall_timeout is 0" : null;

    /// <inheritdoc cref="TimeoutMs"/>
    internal static long LimitMs(NodeObservation world) => TimeoutMs(world.State.Settings);

    /// <summary>How long a stall may last. With 0 nothing is replaced, but health checks still fail after the default time.</summary>
    internal static long TimeoutMs(DynamicConfiguration settings) =>
        settings.PrimaryStallTimeoutMs is > 0 and var configured ? configured : Math.Max(settings.TtlMs, ShortestDefaultMs);

    /// <summary>
    /// A statement that crashes one primary crashes the next as soon as its client reconnects. From the third failover
    /// within ten minutes on, such a successor needs twice the crashes each time, and serves clients between them.
    /// The other causes do not back off, because no new client commits while they last.
    /// </summary>
    private static int Backoff(NodeObservation world, StallTracker stall)
    {
        OpenedVacancy[] recent = [.. world.State.Evidence.Vacancies.Where(vacancy =>
            vacancy.Reason == VacancyReason.Stalled && world.UnixNowMs - vacancy.UnixMs < BackoffWindowMs)];
        return recent is [.., var last] && stall.FirstCrashUnixMs - last.UnixMs < EarlyCrashMs
            ? Math.Min(recent.Length - 1, LongestBackoff)
            : 0;
    }
}
