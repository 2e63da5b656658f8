using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Lifecycle;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Apply;

public static partial class ClusterStateMachine
{
    private static Leadership WithLease(Leadership leadership, LeaderLease lease) => leadership switch
    {
        Elected elected => elected with { Lease = lease },
        Led led => led with { Lease = lease },
        _ => throw new InvalidOperationException($"{leadership.Phase} has no lease."),
    };

    private static Outcome Renew(ApplyContext context, RenewLeader c)
    {
        if (context.Ask(ClusterTrigger.Renew) is { } refusal) return refusal;
        LeaderLease lease = context.State.Lease!;
        LeaderLease renewed = lease with
        {
            TtlMs = c.TtlMs,
            LastRenewalIndex = context.Index,
            RenewedUnixMs = context.UnixMs,
            RenewedBy = context.Id,
            OwnRenewal = true,
            Unbounded = c.Unbounded,
            IsParked = c.IsParked,
            Outage = OutageAfter(lease, c),
            KnownLsn = Lsn.Max(lease.KnownLsn, c.KnownLsn),
            Slots = c.Slots,
            Pledges = null,
        };
        string rule = context.Move(ClusterTrigger.Renew, WithLease(context.State.Leadership, renewed));
        NoteFeeds(context, c.Slots);
        if (lease.Unbounded != c.Unbounded) context.Record(rule, new LeaseBoundChanged(c.Node, c.Epoch, c.Unbounded));
        // Who can still commit to the log is no primary that is gone.
        if (lease.Pledges is not null) context.Record(rule, new PledgesWithdrawn(c.Node, c.Epoch));
        return context.Accept();
    }

    private static PrimaryOutage? OutageAfter(LeaderLease lease, RenewLeader c)
    {
        if (c.ServedUnixMs is not { } served) return null;
        PrimaryOutage known = lease.Outage ?? new(lease.RenewedUnixMs, lease.RenewedUnixMs);
        return served == 0 ? known : known with { ServedUnixMs = served };
    }

    private static Outcome Release(ApplyContext context, ReleaseLeader c)
    {
        if (context.Ask(ClusterTrigger.Release) is { } refusal) return refusal;
        OpenVacancy(context, ClusterTrigger.Release, context.State.Lease!, c.Reason, Grounds.Said(Limits.Brief(c.Detail)), c.ShutdownLsn, c.Candidate,
            c.Node);
        return context.Accept();
    }

    /// <summary>Refused when the lease moved since the observation: a renewal or another holder got in between, and the clock must start again.</summary>
    private static Outcome Expire(ApplyContext context, ExpireLeader c)
    {
        if (context.Ask(ClusterTrigger.Expire) is { } refusal) return refusal;
        LeaderLease lease = context.State.Lease!;
        Grounds why = c.Force ? Why.ExpiredByOperator.Of(lease.Holder)
            : lease.IsParked ? Why.NotReturned.Of(lease.Holder)
            : Why.NotRenewed.Of(lease.Holder, lease.TtlMs);
        // An operator's failover that waited for the dead leader's lease goes to the node that it names.
        OpenVacancy(context, ClusterTrigger.Expire, lease, VacancyReason.LeaseExpired, why, default, WaitingCandidate(context), c.By);
        return context.Accept();
    }

    private static NodeName? WaitingCandidate(ApplyContext context) =>
        context.State.Handover is { Kind: HandoverKind.Failover, ScheduledAtUnixMs: null } request ? request.Candidate : null;

    private static void OpenVacancy(
        ApplyContext context, ClusterTrigger trigger, LeaderLease lease, VacancyReason reason, Grounds why, Lsn<CheckpointStart> shutdownLsn,
        NodeName? candidate, NodeName? noticedBy)
    {
        Lsn last = Lsn.Max(lease.KnownLsn, shutdownLsn);
        Vacancy vacancy = NewVacancy(context, reason, why, lease, shutdownLsn, candidate, last);
        string rule = context.Move(trigger, new Vacant(vacancy));
        context.Record(rule, new VacancyOpened(vacancy.Id, reason, why, lease.Holder, lease.Epoch, last, shutdownLsn, candidate)
        {
            NoticedBy = noticedBy,
            LastRenewalUnixMs = lease.RenewedUnixMs,
            TtlMs = lease.TtlMs,
            Sync = context.State.Sync,
            Paused = context.State.Settings.Pause,
            Outage = lease.Outage,
        });
    }

    private static Outcome Promoted(ApplyContext context, ReportPromoted c)
    {
        if (context.Ask(ClusterTrigger.Promote) is { } refusal) return refusal;
        LeaderLease lease = context.State.Lease!;
        if (context.State.Leadership is Led { Promotion: var known } && c.Timeline == known.Timeline) return context.Accept();

        // The same timeline under a further epoch keeps its recorded origin, or the lineage would forget where it left its parent.
        Promotion? same = context.State.LatestPromotion is { } latest && latest.Timeline == c.Timeline ? latest : null;
        var promotion = new Promotion(c.Node, c.Epoch, c.Timeline, same?.ParentTimeline ?? c.ParentTimeline, same?.ForkLsn ?? c.ForkLsn, context.Index);
        bool isDiverged = DivergedElections.IsUnrecorded(context.State, c.Node);
        bool supersedes = same is null && ClusterChecks.Supersedes(context.State, c);
        // The promotions of abandoned timelines stay recorded, but their forks are no longer part of the leader's history.
        ImmutableArray<Promotion> lineage = supersedes || (same is null && ClusterChecks.RestoresAncestor(context.State, c))
            ? [.. context.State.Lineage.Select(old => IsAbandonedBy(c, old) ? old with { ParentTimeline = default, ForkLsn = default } : old)]
            : context.State.Lineage;
        // From the fork on, lag is measured against the new primary, no longer against what the former one had written.
        Lsn last = same is null && c.ForkLsn.IsValid ? c.ForkLsn : lease.KnownLsn;
        string rule = context.Move(ClusterTrigger.Promote,
            new Led(lease with { Barred = lease.Barred.Clear(), KnownLsn = last, SupersedingTimeline = null, ElectedWal = null }, promotion, false));
        context.State = context.State with { Lineage = Bounded(lineage.Add(promotion), Limits.LineageCapacity), PendingPromotions = null };
        // Until the winner has applied this entry, it promotes a crashed PostgreSQL again. The position explains no fork of another member.
        if (!context.State.IsStandbyCluster) AddPendingPromotion(context, new(c.Node, new(c.Timeline, new(ulong.MaxValue))));
        if (same is null) NotePromotion(context, c, isDiverged);
        if (supersedes) ReplaceHistory(context, c.History[..^1], c.Node, c.History[0].Timeline);
        if (same is null && c.ParentTimeline.IsKnown)
            AddHistory(context, [new(c.ParentTimeline, c.ForkLsn, UsualSwitch, context.UnixMs, c.Node)]);
        context.Record(rule, new LeaderPromoted(promotion));
        return context.Accept();
    }

    /// <summary>A restore reports no history. It abandons the timelines after its parent.</summary>
    private static bool IsAbandonedBy(ReportPromoted c, Promotion old) =>
        old.Timeline > c.ParentTimeline
        || (c.History is [var oldest, ..] && old.ParentTimeline >= oldest.Timeline
            && !(c.History.Contains(new(old.ParentTimeline, old.ForkLsn)) && c.History.Any(fork => fork.Timeline == old.Timeline)));

    private static Outcome Checkpointed(ApplyContext context, ReportCheckpointed c)
    {
        if (context.Ask(ClusterTrigger.Checkpoint) is { } refusal) return refusal;
        var led = (Led)context.State.Leadership;
        if (led.Checkpointed) return context.Accept();
        string rule = context.Move(ClusterTrigger.Checkpoint, led with { Checkpointed = true });
        context.State = context.State with { PendingPromotions = null };
        context.Record(rule, new LeaderCheckpointed(c.Node, c.Epoch, c.CheckpointLsn));
        return context.Accept();
    }

    /// <summary>The words of PostgreSQL's own history files, which <c>GET /history</c> answers as Patroni does: a value of that format.</summary>
    private const string UsualSwitch = "no recovery target specified";

    private static ImmutableArray<T> Bounded<T>(ImmutableArray<T> items, int capacity) =>
        items.Length > capacity ? items[(items.Length - capacity)..] : items;
}
