using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Stalls;

/// <summary>When a primary that runs but does not serve its clients is reported, taken out of health checks, and replaced.</summary>
public static class StallRules
{
    /// <summary>A sign of a stall is looked at again after this time.</summary>
    internal const long LookMs = 500;
    private const string NoCandidate = "no standby can be elected";

    /// <summary>The port that this member probes; null if it is not expected to connect to the primary, as while the primary is stopped or starting.</summary>
    internal static ProbeTarget? TargetOf(NodeObservation world) =>
        world.Kind == PeerKind.Data && StallLimits.Target(world.State) is { } target
        && (target.Leader == world.Self
            || (world is { State.IsStandbyCluster: false, Traits: { NoStream: false, ReplicateFrom: null } } && !world.State.IsNonVoter(world.Self)
                && world.State.Members.GetValueOrDefault(target.Leader) is { Report.State: PostgresState.Running }))
            ? target
            : null;

    /// <summary>What a standby reports.</summary>
    internal static bool CannotReachLeader(NodeObservation world, PortProbe probe) =>
        probe.Answer != PortAnswer.Answered && TargetOf(world) is { } target && target.Leader != world.Self && probe.Epoch == target.Epoch;

    /// <summary>Whether the last look at PostgreSQL is too old for a decision about a stall.</summary>
    internal static bool NeedsLook(NodeView view, long lookedMs) =>
        view.Memory.Stall.Cause != StallCause.None && view.Server is PrimaryServer && view.NowMs - lookedMs >= 2 * LookMs;

    /// <summary>Whether the stall has lasted long enough to act on it.</summary>
    public static bool IsEstablished(NodeView view) => view.Memory.Stall.Cause switch
    {
        StallCause.None => false,
        StallCause.CrashLoop => true,
        _ => view.Memory.Stall.StalledMs >= StallLimits.LimitMs(view.Observed),
    };

    /// <summary>Whether a clean stop would hang.</summary>
    internal static bool Hangs(NodeView view) =>
        view.Memory.Stall is { Cause: StallCause.NotAccepting or StallCause.WalStuck or StallCause.SenderStuck, StalledMs: >= StallLimits.ReportAfterMs };

    /// <summary>Whether the leader gives up its leadership now.</summary>
    public static bool FailsOver(NodeView view) =>
        IsEstablished(view) && !StallLimits.AwaitsShutdown(view.Observed, view.Memory.Stall) && WhyItStays(view) is null;

    /// <summary>
    /// Whether a postmaster that hangs, or fails all logins, has no successor. A restart in place is then the only way to end the outage.
    /// </summary>
    internal static bool IsOnlyCopyHung(NodeView view) => RestartHelps(view) && WhyItStays(view) == NoCandidate;

    private static bool RestartHelps(NodeView view) => !view.State.IsStandbyCluster
        && view is { Memory.Stall.Cause: StallCause.NotAccepting }
            or { Memory.Stall.Cause: StallCause.FailingLogins, Observed.Postgres.Rehearsals.NeedsRestart: true };

    /// <summary>
    /// A standby that cannot be queried needs a restart itself, and may lack commits. It counts only if a restart of the
    /// primary would not help.
    /// </summary>
    private static bool HasSuccessor(NodeView view) => Takeover.Assess(view.State, TakeoverPurpose.AutomaticFailover).Verdicts
        .Any(one => one.IsEligible && !(RestartHelps(view) && Fitness.HasUnknownReplication(one.Member.Report)));

    /// <summary>
    /// Whether health checks fail. A primary that has served clients since its standbys lost contact stays in the
    /// load balancer: once removed, it would get no statement that could show it to be reachable.
    /// </summary>
    public static bool IsDown(NodeView view) => view.Memory.Stall.Cause switch
    {
        StallCause.None => false,
        StallCause.ShuttingDown => true,
        _ when view.Memory.Stall is { SparesOpenSessions: true, ServesClients: true } => FailsOver(view),
        // A cut link between sites says nothing about the clients in this site.
        StallCause.Unreachable when HasOnlyRemoteStandbys(view) => FailsOver(view),
        StallCause.CrashLoop => FailsOver(view) || view.NowMs - view.Memory.Stall.CrashesMs[^1] < StallLimits.LimitMs(view.Observed),
        _ => IsEstablished(view),
    };

    /// <summary>Whether the synchronous set stays as it is. Without its synchronous standbys, a primary that nobody reaches could not be replaced.</summary>
    internal static bool HoldsSynchronousSet(NodeView view) =>
        view.Memory.Stall is { Cause: not StallCause.None, ServesClients: false } && StallLimits.IsUnreachable(view.State) && WhyItStays(view) is null;

    /// <summary>The cause in words.</summary>
    internal static string Describe(NodeView view) => view.Memory.Stall.Cause switch
    {
        StallCause.NotAccepting => $"PostgreSQL on {view.Self} does not answer new connections",
        StallCause.ShuttingDown => $"PostgreSQL on {view.Self} is shutting down and refuses new connections",
        StallCause.WalStuck => $"commits on {view.Self} are waiting for WAL that is not being flushed",
        StallCause.Unreachable => $"no standby can connect to PostgreSQL on {view.Self}",
        StallCause.FailingLogins => $"new connections to PostgreSQL on {view.Self} fail, because it cannot fork or read its catalogs",
        StallCause.SenderStuck => $"commits on {view.Self} are waiting for a WAL sender that sends nothing",
        StallCause.CatalogLocked => $"logins on {view.Self} are waiting for a lock on a shared catalog",
        StallCause.SyncNotApplied => $"commits on {view.Self} are waiting for a synchronous standby that cannot be replaced",
        _ => $"PostgreSQL on {view.Self} crashed at least {StallLimits.Crashes} times within {StallTracker.CrashWindowMs / 1000} s",
    };

    /// <summary>The cause that <see cref="Note"/> names. A crash loop is reported even while its failover backs off.</summary>
    public static StallCause ReportedCause(NodeView view) =>
        view.Memory.Stall is { Cause: StallCause.None, CrashesMs.Count: >= StallLimits.Crashes } ? StallCause.CrashLoop : view.Memory.Stall.Cause;

    /// <summary>The member's status: the cause and the next step. Null while there is nothing to report.</summary>
    public static string? Note(NodeView view)
    {
        StallTracker stall = view.Memory.Stall;
        if (ReportedCause(view) != stall.Cause)
            return $"{Describe(view)}; earlier primaries stalled too, so a failover needs {StallLimits.CrashLimit(view.Observed, stall)} crashes: look for the statement in its log";
        if (stall.Cause == StallCause.None || (stall is { StalledMs: < StallLimits.ReportAfterMs, ServesClients: false } && !IsEstablished(view))) return null;
        if (StallTracker.NeedsOperator(stall.Cause)) return $"{Describe(view)}; there is no automatic failover: {Remedy(view)}";
        if (FailsOver(view)) return $"{Describe(view)}; a standby takes over now";
        string after = $"after {StallLimits.LimitMs(view.Observed) / 1000d:0.#} s (primary_stall_timeout)";
        if (IsOnlyCopyHung(view) && stall is not { SparesOpenSessions: true, ServesClients: true })
            return $"{Describe(view)}; no standby can be elected, so the agent kills and restarts it {after}";
        string check = stall.Cause == StallCause.Unreachable ? "check the network and the firewall" : "check its log and its processes";
        string next = StallLimits.AwaitsShutdown(view.Observed, stall)
            || (stall.Cause == StallCause.ShuttingDown && StallLimits.WhyNothingIsDone(view.Observed) is not null)
            ? StallLimits.WhyNothingIsDone(view.Observed) is { } idle ? $"{idle}: end its sessions, or run pg_ctl stop -m fast" : $"the agent restarts it {after}"
            : (WhyItStays(view) ?? (stall is { SparesOpenSessions: true, ServesClients: true } ? "it still serves clients" : null)) is { } why
                ? $"it stays {(view.State.IsStandbyCluster ? "standby leader" : "primary")} because {why}: {check}"
                : $"a standby takes over {after}";
        return $"{Describe(view)}; {next}";
    }

    /// <summary>
    /// No failover ends these stalls safely. Open sessions still commit beside a catalog lock, and only the lost synchronous standby is
    /// known to have every commit.
    /// </summary>
    private static string Remedy(NodeView view) => view.Server switch
    {
        ServerUnresponsive { LockedBy: 0 } => "commit or roll back the prepared transaction that holds the lock, from an open session",
        ServerUnresponsive { LockedBy: { } pid } => $"end the transaction of process {pid}, for example with 'kill {pid}' (not kill -9) on {view.Self}",
        _ => $"start that standby, or fix the cause that {ProblemCodes.SynchronousNames} names",
    };

    private static string? WhyItStays(NodeView view)
    {
        if (StallLimits.WhyNothingIsDone(view.Observed) is { } idle) return idle;
        if (StallTracker.NeedsOperator(view.Memory.Stall.Cause)) return "a failover would be unsafe";
        if (view.State.Leadership is not Led || !StallLimits.HasQuorum(view.Observed, view.Observed.Raft.Timers.LeaseAtMs)) return "the Raft group has no quorum";
        if (!HasSuccessor(view)) return NoCandidate;
        Lsn needed = view.Memory.Stall.Cause == StallCause.Unreachable ? view.Memory.Stall.CommitLsn : default;
        return !needed.IsValid || StallLimits.Witnesses(view.State).Any(witness => witness.Report.ReachedLsn >= needed) ? null : "it has commits that no standby has";
    }

    private static bool HasOnlyRemoteStandbys(NodeView view) => SiteChoice.SiteOf(view.State, view.Self) is { } home
        && StallLimits.Witnesses(view.State).All(standby => SiteChoice.SiteOf(standby) is { } site && site != home);
}
