using Patroni.Raft.StateMachine.Actions;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Stalls;

/// <summary>
/// Handles a standby that runs but cannot be queried: it is not open yet, rejects the agent, hangs, or has replayed a
/// lock on a shared catalog. Its WAL files tell the end of its WAL, and a restart changes its upstream.
/// </summary>
internal static class UnqueryableRules
{
    /// <summary>One broken connection is no reason for a restart. The agent tries again every second.</summary>
    private const long LongRefusalMs = 5_000;

    /// <summary>Whether PostgreSQL runs as a standby, and the last look got no answer from it.</summary>
    public static bool Applies(NodeView view) => view.Server is ServerStarting { IsStopping: false }
        || view is { Server: ServerUnresponsive or ServerRefusing, Data: PresentData { IsStandby: true } };

    /// <summary>
    /// Why waiting will not help, or null. A slow standby looks unresponsive too, and its restart can take minutes, so
    /// silence counts only after <c>ttl</c>, and only when no WAL is left to replay.
    /// </summary>
    public static string? WhyStuck(NodeView view) => view.Server switch
    {
        ServerStarting { Recovery.IsIdle: true } => "PostgreSQL does not accept connections yet",
        ServerRefusing { Role: PostgresRole.Replica } refusing
            when view.WasStartedDetached || view.NowMs - refusing.SinceMs >= LongRefusalMs => refusing.Reason,
        ServerUnresponsive { Recovery.IsIdle: true, LockedBy: not null } =>
            "PostgreSQL has replayed an exclusive lock on a shared catalog, which blocks every login",
        ServerUnresponsive { Recovery.IsIdle: true } when view.WasStartedDetached || HungServer.IsHung(view) =>
            HungServer.HungReason,
        _ => null,
    };

    /// <summary>
    /// The end of the WAL files. It counts only without an upstream, because then nothing that a primary could
    /// acknowledge arrives after the files were read.
    /// </summary>
    public static LocalWalEnd? End(NodeView view) => Applies(view) && IsPrepared(view) ? view.Server.Recovery.End : null;

    /// <summary>Whether <see cref="End"/> needs a restart first.</summary>
    public static bool NeedsRestart(NodeView view) => WhyStuck(view) is not null && !IsPrepared(view);

    /// <summary>The restart without an upstream; null if none is needed, or if the last one has just failed.</summary>
    public static Decision? Restart(NodeView view, string occasion) =>
        NeedsRestart(view) && !RetryRules.TooSoon(view, ActionKind.Restart)
            ? Decision.Do(NodeRule.ElectionDetach, $"{WhyStuck(view)}; restarting PostgreSQL without an upstream before {occasion}",
                new RunAction(new RestartAction(null, null)))
            : null;

    /// <summary>
    /// The stop of a standby that does not follow the latest promotion yet, or null. The next start gives it the new
    /// upstream. In a pause, the agent only ends the disconnection that it has caused itself.
    /// </summary>
    public static Decision? StopToFollow(NodeView view, Led led) =>
        WhyStuck(view) is { } reason && view.Observed.Directory.FollowMark?.IsFor(led.Promotion) != true
        && (!view.State.Settings.Pause || view.WasStartedDetached) && !RetryRules.TooSoon(view, ActionKind.Stop)
            ? Decision.Do(NodeRule.FollowRefusedRestart, $"{reason}; restarting PostgreSQL to follow {led.Lease.Holder}",
                new RunAction(new StopAction(false)))
            : null;

    /// <summary>
    /// A server that has been open may run with a recovery target or with limits that are too low. Only SQL shows
    /// these, a promotion would fail on them, and a start by the agent removes them.
    /// </summary>
    private static bool IsPrepared(NodeView view) => view.Server is ServerStarting ? view.IsDetached : view.WasStartedDetached;
}
