using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Apply;
using Patroni.Raft.StateMachine.Assessment;
using Patroni.Raft.StateMachine.Conditions;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Narrative;

/// <summary>Answers "why is nobody leader now" and "why did it not fail over" from the replicated state, the events and the voters' health.</summary>
public static class Situations
{
    /// <summary>The situation.</summary>
    /// <param name="state">The replicated state.</param>
    /// <param name="events">The event log, oldest first.</param>
    /// <param name="voters">The Raft group; empty when nobody could tell.</param>
    /// <param name="unixNowMs">Wall clock of whoever asks, Unix milliseconds.</param>
    /// <param name="leaseAgeMs">Milliseconds since a node applied the last renewal; null when no node told it.</param>
    /// <param name="inputs">What a node knows in addition; null for nothing.</param>
    public static Situation Of(
        ClusterState state, ImmutableArray<EventRecord> events, ImmutableArray<VoterHealth> voters, long unixNowMs, long? leaseAgeMs = null,
        SituationInputs? inputs = null)
    {
        inputs ??= new();
        if (LostQuorum.Of(state, voters, leaseAgeMs, inputs.MayBeFailsafe) is { } lost) return lost;
        var reasons = ImmutableArray.CreateBuilder<string>();
        ExpectedFailover? failover = Succession.Of(state, leaseAgeMs);
        (SituationKind kind, string text) = state.Leadership switch
        {
            Led led when failover is not null => WhenOverdue(state, led, events, failover, leaseAgeMs!.Value, reasons),
            Led led => WhenLed(state, led, events, leaseAgeMs ?? Math.Max(0, unixNowMs - led.Lease.RenewedUnixMs), reasons),
            Elected elected => WhenElected(state, elected, events, unixNowMs, reasons),
            Vacant { Vacancy: var vacancy } => WhenVacant(state, vacancy, events, unixNowMs, reasons),
            Initializing { Claim: var claim } =>
                (SituationKind.Initializing, $"{claim.Node} is bootstrapping the cluster; the other members will then clone from {claim.Node}"),
            _ => WhenUninitialized(state, events, reasons),
        };
        if (state is { Vacancy: not null, Upgrade.KeptReserve: { } reserve })
            reasons.Add($"if no upgraded member can take over, 'patroni-raft upgrade rollback' promotes the reserve {reserve}, and loses the writes since the upgrade");
        else if (state is { Vacancy: not null, Upgrade: { IsRolledBack: true, IsFinished: false } undone })
            reasons.Add($"the upgrade was rolled back, and only {undone.Reserve} and its clones have the data of PostgreSQL {undone.From}");
        else if (state is { Operation: null, Upgrade.IsFinished: false }) reasons.Add(state.Upgrade.NextStep);
        ImmutableArray<Condition> conditions = inputs.Conditions ?? ClusterConditions.Of(state, new(unixNowMs));
        // The reasons above name the absent members already.
        reasons.AddRange(conditions.Where(static one => one is { HiddenBy: null, Code: not ProblemCodes.Absent })
            .Select(static condition => condition.Describe()));
        ImmutableArray<NextStep> steps = NextSteps.Of(state);
        reasons.AddRange(steps.Select(static step => step.Describe()));
        reasons.AddRange(UndoneRestore.Of(state).Select(static undone => undone.Message));
        // A member that has declined may decline again, for a reason that consent does not remove.
        if (kind == SituationKind.NobodyEligible && state.Restored is null && steps.All(step => state.Vacancy!.Declines.ContainsKey(step.Member!.Value)))
            AddLastResort(state, reasons);
        var situation = new Situation(kind, text, reasons.ToImmutable()) { Failover = failover, NextSteps = steps.IsEmpty ? null : steps };
        if (state.Leadership is Vacant or Elected && !state.IsStandbyCluster) return situation with { Outlook = "Writes have stopped." };
        if (state.Leadership is not Led || failover is not null) return situation;
        return LeaderOutage.Of(state, conditions, leaseAgeMs) is { } outage
            ? situation with { Headline = outage.Headline, Outlook = outage.Outlook }
            : FailoverOutlook.AddTo(situation, state, conditions, inputs.EarlierLeaderLsn);
    }

    private static (SituationKind, string) WhenOverdue(
        ClusterState state, Led led, ImmutableArray<EventRecord> events, ExpectedFailover failover, long ageMs, ImmutableArray<string>.Builder reasons)
    {
        AddRequest(state, events, led, reasons);
        AddReplicas(state, led, isLeaderLost: true, reasons);
        return (SituationKind.Led, $"{led.Lease.Holder} has not renewed its lease for {ageMs / 1000} s; {Succession.Describe(state, failover)}");
    }

    private static (SituationKind, string) WhenLed(
        ClusterState state, Led led, ImmutableArray<EventRecord> events, long age, ImmutableArray<string>.Builder reasons)
    {
        LeaderLease lease = led.Lease;
        // A leader in trouble may give up a lease that it still renews.
        bool isTroubled = state.Members.GetValueOrDefault(lease.Holder) is { Report.Note.Length: > 0 }
            || state.Members.Values.Any(static member => member.Report.CannotReachLeader);
        if (state.Settings.ClusterStopped)
            reasons.Add($"the cluster is stopped: {lease.Holder} stays the leader, and starts again when you run 'patroni-raft start-cluster'");
        else if (lease.IsParked)
            reasons.Add($"if {lease.Holder} does not return within {LeaderLease.ReturnMs / 1000} s of start-cluster, a leader election follows");
        else if (lease.Unbounded)
            reasons.Add(state.Settings.Pause
                ? $"the cluster is paused and the lease of {lease.Holder} does not expire: there is no automatic failover"
                    + (LeaderOutage.Holder(state) is { Presence: MemberPresence.Alive } ? " until you run 'patroni-raft resume'" : "")
                : $"the cluster was resumed, but {lease.Holder} still has the non-expiring lease of the cluster pause. "
                    + $"If {lease.Holder} is down, make sure that its PostgreSQL is stopped and run 'patroni-raft raft expire {lease.Holder}'");
        else if (age >= lease.TtlMs)
            reasons.Add(
                $"the lease was renewed {EventSentences.Seconds(age)} ago, more than its ttl of {EventSentences.Seconds(lease.TtlMs)}: the lease expires when "
                    + $"the Raft leader has counted the ttl on its own clock");
        else if (lease.RenewedUnixMs > 0)
            reasons.Add(
                $"the lease was renewed {EventSentences.Seconds(age)} ago and lasts {EventSentences.Seconds(lease.TtlMs)}"
                    + (isTroubled ? "" : "; no failover is pending"));
        AddHolder(state, led, reasons);
        AddRequest(state, events, led, reasons);
        AddReplicas(state, led, isLeaderLost: false, reasons);
        return (SituationKind.Led,
            $"{lease.Holder} is the {(state.IsStandbyCluster ? "standby leader" : "primary")} on timeline {led.Promotion.Timeline} (epoch {lease.Epoch})");
    }

    private static void AddReplicas(ClusterState state, Led led, bool isLeaderLost, ImmutableArray<string>.Builder reasons)
    {
        MemberProblem? problem = Takeover.Problem(state);
        if (problem is not null) reasons.Add("automatic failover is not possible");
        foreach (Member member in state.Members.Values)
        {
            if (member.Name == led.Lease.Holder) continue;
            if (member.Report.CannotReachLeader) reasons.Add($"{member.Name} cannot connect to PostgreSQL on {led.Lease.Holder}");
            reasons.Add(Succession.ObstacleOf(state, member, isLeaderLost) is { } obstacle
                ? $"{member.Name} cannot take over: {obstacle.Reason}"
                : $"{member.Name} can take over{(problem is null ? "" : " only on request")}");
        }
    }

    private static void AddHolder(ClusterState state, Led led, ImmutableArray<string>.Builder reasons)
    {
        if (!state.Members.TryGetValue(led.Lease.Holder, out Member? holder)) return;
        if (holder.Presence == MemberPresence.Silent) reasons.Add($"{holder.Name} stopped reporting");
        else if (state.HoldsPrimary) reasons.Add($"operation {state.Operation!.Id} ({state.Operation.Kind}) keeps PostgreSQL on {holder.Name} stopped");
        else if (holder.Report.State != PostgresState.Running && state.Settings is { ClusterStopped: false, Pause: false })
        {
            string limit = EventSentences.Seconds(state.Settings.PrimaryStartTimeoutMs);
            reasons.Add(
                $"the PostgreSQL state on {holder.Name} is '{EventSentences.Words(holder.Report.State.ToString())}'. The agent keeps the lease and restarts "
                    + $"PostgreSQL. A failover follows if the start fails or takes longer than primary_start_timeout ({limit})");
        }
    }

    private static void AddRequest(ClusterState state, ImmutableArray<EventRecord> events, Led led, ImmutableArray<string>.Builder reasons)
    {
        if (state.Handover is { } pending) reasons.Add($"pending: {EventSentences.Of(new HandoverRequested(pending))}");
        // Dropped since the promotion, hence not what brought this leader.
        for (int i = events.Length - 1; i >= 0 && events[i].Index > led.Promotion.Index; i--)
        {
            if (events[i].Event is not HandoverCleared dropped) continue;
            reasons.Add($"the last requested switchover or failover did not happen: {dropped.Reason}");
            return;
        }
    }

    private static (SituationKind, string) WhenElected(
        ClusterState state, Elected elected, ImmutableArray<EventRecord> events, long unixNowMs, ImmutableArray<string>.Builder reasons)
    {
        LeaderLease lease = elected.Lease;
        long? since = SinceMs(events, lease.Epoch.Index);
        if (!lease.OwnRenewal) reasons.Add($"{lease.Holder} must renew the lease once before PostgreSQL may accept writes");
        else if (state.Members.TryGetValue(lease.Holder, out Member? holder))
            reasons.Add(
                $"PostgreSQL on {lease.Holder} has role {EventSentences.Words(holder.Report.Role.ToString())} and state "
                    + $"{EventSentences.Words(holder.Report.State.ToString())}");
        reasons.Add($"if {lease.Holder} does not renew its lease for {EventSentences.Seconds(lease.TtlMs)}, a new leader election starts");
        return (SituationKind.BeingPromoted, $"{lease.Holder} was elected (epoch {lease.Epoch}) and is being promoted{For(since, unixNowMs)}");
    }

    private static (SituationKind, string) WhenVacant(
        ClusterState state, Vacancy vacancy, ImmutableArray<EventRecord> events, long unixNowMs, ImmutableArray<string>.Builder reasons)
    {
        string headline = $"the cluster has no leader{For(LostMs(events, vacancy), unixNowMs)}: {vacancy.Detail}";
        if (vacancy.Candidate is { } only) reasons.Add($"the first round of the election is reserved for {only}");
        foreach (Stand stand in vacancy.Stands.Values)
            reasons.Add(
                $"{stand.Node} is a candidate with timeline {stand.Timeline}, WAL up to {stand.EndOfWal}, failover_priority "
                    + $"{stand.FailoverPriority}{Refusal(events, vacancy, stand.Node)}");
        foreach (Decline decline in vacancy.Declines.Values) reasons.Add($"{decline.Node} declined: {decline.Reason}");
        foreach (Peer peer in state.Peers.Values)
        {
            if (!NonVoterRules.TakesPartInElections(state, peer) || vacancy.HasAnswered(peer.Name)) continue;
            bool former = peer.Name == vacancy.FormerHolder;
            reasons.Add($"{peer.Name} {(former ? "is the old leader, and the election does not wait for its response" : "has not responded yet")}: {Doing(state, peer.Name)}");
        }
        if (state.Sync is { Leader: { } primary } set)
        {
            string answers = set.Quorum > 0 ? $". A standby needs {set.Quorum} of the others to confirm that they have no newer WAL" : "";
            reasons.Add($"synchronous mode: only {EventSentences.Names([primary, .. set.Standbys.Select(static m => m.Node)])} can be elected{answers}. "
                + "Another member may lack acknowledged commits");
        }
        if (state.Settings.Pause)
        {
            reasons.Add("the cluster is paused, so there is no automatic failover");
            return (SituationKind.Paused, headline);
        }
        if (NextSteps.HasNoWinner(state, vacancy))
        {
            Member? starting = NextSteps.Starting(state);
            reasons.Add(state.Restored is not null ? "the cluster waits until an operator keeps or undoes the restore"
                : starting is not null ? $"no candidate is eligible yet. {starting.Name} is starting and may have the newest data, so wait for it if you can"
                : state.Members.Values.Any(static member => member is { Presence: MemberPresence.Alive, Report.DiskTrouble.Length: > 0 })
                    ? "no candidate is eligible, and the election stays open. Solve the disk problems that 'patroni-raft list' shows"
                : "no candidate is eligible, and the election stays open. If possible, start the member with the newest data"
                    + (NextSteps.AbsentLeader(vacancy) is { } old && state.Members.ContainsKey(old) ? $", probably {old}" : ""));
            return (SituationKind.NobodyEligible, headline);
        }
        return (SituationKind.ElectionOpen, headline);
    }

    /// <summary>Why the last close refused a node.</summary>
    private static string Refusal(ImmutableArray<EventRecord> events, Vacancy vacancy, NodeName node)
    {
        for (int i = events.Length - 1; i >= 0; i--)
        {
            if (events[i].Event is not ElectionFruitless fruitless || fruitless.Vacancy != vacancy.Id) continue;
            CandidateVerdict? verdict = fruitless.Refusals.FirstOrDefault(refused => refused.Node == node);
            return verdict is null || (verdict.Rule == VerdictRule.Narrowed && vacancy.Candidate is null) ? "" : $"; not eligible: {verdict.Reason}";
        }
        return "";
    }

    /// <summary>The remedies if no request for a failover can succeed.</summary>
    private static void AddLastResort(ClusterState state, ImmutableArray<string>.Builder reasons)
    {
        if (state.Members.Values.All(static member => member is { Presence: MemberPresence.Alive, Report.SystemIdentifier: 0 }))
        {
            reasons.Add("no member has a usable data directory. If you emptied them all to begin again, run 'patroni-raft remove CLUSTER': the cluster "
                + "then forgets its old data and bootstraps a new, empty database. Otherwise check the mounts, or restore a backup");
        }
        Member[] running = [.. state.Members.Values.Where(static member => member is { Presence: MemberPresence.Alive, Report.SystemIdentifier: not 0 })];
        foreach (Member member in running.Where(member => state.IsNonVoter(member.Name)))
            reasons.Add($"to let {member.Name} become a candidate, set raft.voter to true there and reload its agent");
        if (running.Any(member => !state.IsNonVoter(member.Name) && Fitness.WhyDeclines(member.Report) is null))
        {
            reasons.Add("if the causes above cannot be removed, and no newer copy of the data can be recovered, run 'patroni-raft remove CLUSTER': the cluster "
                + "then forgets its timeline history and adopts the remaining data. All commits that only other members have are lost; "
                + "see docs/failover.md");
        }
    }

    private static string Doing(ClusterState state, NodeName node)
    {
        if (!state.Members.TryGetValue(node, out Member? member)) return "its agent has never reported";
        if (member.Presence == MemberPresence.Silent) return "its agent stopped reporting";
        return $"its last reported PostgreSQL state is {EventSentences.Words(member.Report.State.ToString())}";
    }

    private static (SituationKind, string) WhenUninitialized(ClusterState state, ImmutableArray<EventRecord> events, ImmutableArray<string>.Builder reasons)
    {
        foreach (Peer peer in state.Peers.Values)
        {
            if (peer.Kind == PeerKind.Data) reasons.Add($"{peer.Name}: {Doing(state, peer.Name)}");
        }
        if (events.LastOrDefault(static record => record.Event is InitializationAbandoned) is { } abandoned)
            reasons.Add($"the last attempt: {EventSentences.Of(abandoned.Event)}");
        reasons.Add("the bootstrap starts when the agents of all initial members are running and reporting");
        return (SituationKind.Uninitialized, "there is no PostgreSQL cluster yet");
    }

    private static long? SinceMs(ImmutableArray<EventRecord> events, long index) =>
        events.FirstOrDefault(record => record.Index == index)?.UnixMs;

    /// <summary>A vacancy can open long after the loss of the primary, as after a pause or without a quorum.</summary>
    private static long? LostMs(ImmutableArray<EventRecord> events, Vacancy vacancy)
    {
        VacancyOpened? opened = events.Select(static record => record.Event).OfType<VacancyOpened>()
            .LastOrDefault(one => one.Vacancy == vacancy.Id);
        long? renewedMs = opened is { Reason: VacancyReason.LeaseExpired, LastRenewalUnixMs: > 0 } ? opened.LastRenewalUnixMs : null;
        return new[] { SinceMs(events, vacancy.Id.Index), renewedMs, opened?.Outage?.ServedUnixMs }.Min();
    }

    private static string For(long? sinceMs, long unixNowMs) =>
        sinceMs is { } since ? $" (for {EventSentences.Seconds(Math.Max(0, unixNowMs - since))} so far)" : "";
}
