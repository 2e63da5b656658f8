using Patroni.Raft.StateMachine.Archiving;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Lease;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Primary;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.Stalls;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Synchronous;

namespace Patroni.Raft.StateMachine.Decisions;

/// <summary>Decides what happens to PostgreSQL and the lease when the agent shuts down.</summary>
internal static class ShutdownDecisions
{
    /// <summary>
    /// The agent was told to end, PostgreSQL is stopped, and for a ttl the log took neither a renewal nor the release: there is no quorum, and the lease is
    /// over on every clock. Nobody is there whom a release could help. A lease without end stays in the log, and people take it from this node.
    /// </summary>
    internal static Decision? Unheard(NodeView view)
    {
        if (view.Observed.Agent.ShutdownAtMs is not { } toldMs || view.Server is not ServerStopped || view.IsBusy) return null;
        if (view.State.Lease is not { } lease || lease.Holder != view.Self) return null;
        if (view.NowMs - Math.Max(view.Observed.Raft.Timers.LeaseAtMs, toldMs) < Math.Max(lease.TtlMs, view.State.Settings.TtlMs)) return null;
        string rest = lease.IsParked ? "This member stays the leader of the stopped cluster"
            : lease.Unbounded
            ? $"The lease does not expire. To allow a failover when the quorum is back, run: patroni-raft raft expire {view.Self}"
            : "The lease has expired";
        return Decision.Do(NodeRule.ShutdownUnheard, $"PostgreSQL is stopped; the agent exits without releasing the lease, because the Raft group has no quorum. {rest}",
            new EndAgent(false));
    }

    internal static Decision? Shutdown(NodeView view)
    {
        if (!view.Observed.Agent.ShutdownRequested) return null;
        // Whom it would matter to hears nothing: should the stand win all the same, its lease runs out unused.
        bool unheard = view.Observed.Agent.ShutdownAtMs is { } told && view.NowMs - told >= view.State.Settings.TtlMs;
        if (view.State.Vacancy is { } vacancy && vacancy.Stands.ContainsKey(view.Self) && view.Server is not ServerStopped && !unheard)
            return Decision.Do(NodeRule.ShutdownWithdraw, "the agent is shutting down; withdrawing from the leader election",
                new Propose(new WithdrawFromElection(vacancy.Id, view.Self, "the agent is shutting down")));
        if (view.State.Lease is not { } lease || lease.Holder != view.Self)
            return StopThenEnd(view, NodeRule.ShutdownStandby, "the agent is shutting down");
        // It is never renewed again, so there is nothing to wait for before it is given up.
        if (lease.Epoch.Generation != view.State.Generation) return LeaseDecisions.OfFormerGeneration(view, lease);
        if (ClusterStopDecisions.KeepsLease(view))
        {
            return lease.Unbounded
                ? StopThenEnd(view, NodeRule.ShutdownStandby, "the agent is shutting down; this member stays the leader of the stopped cluster")
                : Decision.Wait(NodeRule.PauseAwaitUnbounded,
                    "the cluster is stopped; the agent exits as soon as the Raft log records the lease as non-expiring");
        }
        if (view.State.Settings.Pause) return LeaveAlone(view);
        if (view.Server is not ServerStopped && StallRules.Hangs(view))
            return Decision.Do(NodeRule.StallFence, $"the agent is shutting down, and {StallRules.Describe(view)}; killing PostgreSQL, because a clean shutdown would hang", new Fence());
        if ((AwaitSuccessor(view) ?? ShutdownSwitchover.Decide(view)) is { } first) return first;
        if (view.Server is not ServerStopped)
            return Decision.Do(NodeRule.ShutdownStopLeader, "the agent is shutting down; stopping PostgreSQL cleanly before releasing the lease",
                new RunAction(new StopAction(true)));
        if (view.Memory.Lease.Keeper.RenewedEpoch != lease.Epoch) return LeaseDecisions.FirstRenewal();
        // A release that finds no quorum now could be committed when the cluster starts again, and would force an election then.
        if (QuorumDecisions.IsMajorityStopped(view.State, witnessesRun: true) && view.Observed.Raft.Timers.LeaseAtMs <= view.Observed.Agent.ShutdownAtMs)
        {
            return Decision.Wait(NodeRule.LeaseFirstRenewal,
                "PostgreSQL is stopped, and so are most other members; the agent exits after the next lease renewal, or when the lease expires");
        }
        return SyncDecisions.WidenSetAgain(view, lease) ?? Decision.Do(NodeRule.ShutdownRelease, "the agent is shutting down; releasing the lease now that PostgreSQL has stopped",
            new GiveAway(new ReleaseLeader(lease.Epoch, view.Self, VacancyReason.Shutdown, $"{view.Self} was shut down",
                LeaseDecisions.ShutdownLsn(view), ShutdownSwitchover.Candidate(view))));
    }

    /// <summary>
    /// Keeps the primary running until its promotion is recorded and a member can take over. A timeline that no standby
    /// has followed would be abandoned. Without a quorum, the stop has to begin well before the lease ends.
    /// </summary>
    private static Decision? AwaitSuccessor(NodeView view)
    {
        if (view.Server is not PrimaryServer || view.Lease?.Permits(view.NowMs + (view.State.Settings.TtlMs / 3)) != true)
            return null;
        if (view.State.Leadership is not Led led) return LeaderDecisions.WhenLeading(view);
        if (view.Memory.Successor is not { OverAtMs: null } wait) return null;
        // A member that needs a rewind waits for the first checkpoint.
        return !led.Checkpointed
            ? LeaderDecisions.WhenLeading(view)
            : Decision.Wait(NodeRule.ShutdownAwaitSuccessor,
                $"the agent is shutting down; clients are served until {string.Join(" or ", wait.Awaited)} can take over");
    }

    internal static Decision StopThenEnd(NodeView view, NodeRule rule, string reason)
    {
        if (view.Server is ServerStopped && BacklogRules.DelaysExit(view))
            return Decision.Wait(NodeRule.ShutdownArchive, "the agent is shutting down; archiving the last WAL first");
        if (view.Server is ServerStopped) return Decision.Do(rule, reason, new EndAgent(false));
        // A standby that an agent of this product started is in a directory that says so.
        bool isPeoples = ServerFacts.RunsAsPrimary(view.Server) || (view.Server is StandbyServer && !view.Observed.Directory.IsManaged);
        if (isPeoples && !view.MayBeWritable && ServerFacts.IsStranger(view.State, view.Data))
            return Decision.Do(NodeRule.ShutdownNotAdopted, "the agent is shutting down; PostgreSQL keeps running, because the agent has not adopted it yet", new EndAgent(false));
        return view.State.Settings.Pause && (!view.MayBeWritable || view.Lease is { Unbounded: true })
            ? Decision.Do(NodeRule.PauseLeaveRunning, "the agent is shutting down; PostgreSQL keeps running, because the cluster is paused", new EndAgent(false))
            : Decision.Do(rule, reason, new RunAction(new StopAction(false)));
    }

    /// <summary>
    /// The holder's agent ends in pause: a PostgreSQL that runs goes on without it, once the log says that its lease needs no renewals. One that
    /// people stopped needs no such protection: its lease gets an end first, or nobody could lead again before people take it back.
    /// </summary>
    private static Decision LeaveAlone(NodeView view)
    {
        bool stopped = view.Server is ServerStopped;
        if (stopped ? view.State.Lease is { Unbounded: false } : view.Lease is { Unbounded: true })
            return Decision.Do(NodeRule.PauseLeaveRunning, "the agent is shutting down; PostgreSQL is left unchanged, because the cluster is paused", new EndAgent(false));
        return stopped
            ? Decision.Wait(NodeRule.PauseAwaitBounded, "PostgreSQL is stopped; the agent exits as soon as the Raft log records that the lease can expire again")
            : Decision.Wait(NodeRule.PauseAwaitUnbounded, "the cluster is paused; the agent exits as soon as the Raft log records the lease as non-expiring");
    }
}
