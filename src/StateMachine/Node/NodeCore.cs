using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.DataSafety;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Failsafe;
using Patroni.Raft.StateMachine.Lease;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Primary;
using Patroni.Raft.StateMachine.Slots;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Synchronous;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Node;

/// <summary>
/// The machine of one node: whatever happens goes in, and what to do comes out, in the order in which it must be done. It reads no clock and touches
/// nothing, so that the agent and the simulation drive the same code. One thread steps it; <see cref="State"/> may be read from any.
/// </summary>
/// <param name="self">This node.</param>
/// <param name="proposer">Number of this life of the agent, from which ids of proposals are made; never used before.</param>
/// <param name="state">What it begins with.</param>
public sealed partial class NodeCore(NodeName self, ulong proposer, NodeState state)
{
    /// <summary>Equal to no lease: whatever is proven is told anew.</summary>
    private static readonly HeldLease Unknown = new(Epoch.None, long.MinValue, false);
    private static readonly ImmutableArray<Safeguard> Armed = [new SetArming(true)], Disarmed = [new SetArming(false)];
    private volatile NodeState state = state;

    /// <summary>What the node remembers.</summary>
    public NodeState State => state;

    /// <summary>Takes one input.</summary>
    public NodeOutput Step(NodeInput input) => input switch
    {
        Observed seen => Decide(seen, See(seen)),
        Ended ended => Keep(state.After(ended.Result)),
        ConfigRead read => Configure(read),
        ConfigStale => Keep(state with { Configuration = state.Configuration.Again() }),
        ConfigUnwritten failed => Keep(state with { Configuration = state.Configuration.Failed(failed.NowMs) }),
        NamesSet ended => Keep(state with { Sync = state.Sync.After(ended) }),
        Begins begins => Begin(begins.Action, begins.Unprotected),
        ProvenStopped stopped => GiveAway(stopped.Release),
        Unheld unheld => Withhold(unheld.Output),
        Interrupted => Keep(state with { Told = Unknown, Sync = state.Sync.Interrupted() }),
        _ => throw new ArgumentException($"{input.GetType().Name} is not a valid node input.", nameof(input)),
    };

    /// <summary>First half of a turn: what the node knows after a look at the world. <see cref="Decide"/> looks at nothing else.</summary>
    public NodeView See(Observed seen)
    {
        NodeState known = state;
        TaskTracker? task = TaskTracker.Observe(known.Task, seen.World, known.Configuration.Version == seen.World.State.Config.Version);
        NodeView world = task?.Ask(seen.World) ?? seen.World;
        KnownUpstream? confirmed = UpstreamCheck.Confirm(known.Upstream, seen);
        if (confirmed != known.Upstream) state = known = known with { Upstream = confirmed };
        ServerView server = world.Server is StandbyServer standby && (known.Upstream is not null || seen.Sender is not null)
            ? standby with { Upstream = UpstreamOf(world.State, seen.Sender) }
            : world.Server;
        LeaseKeeper lease = Prove(known, seen);
        SlotWatch slots = known.Slots.Observe(world.Slots, world.NowMs).Observe(server, world.Slots, world.NowMs);
        (ArmingChange Arming, ManagedMark Mark) found = world.IsBusy ? default : Judge(known, lease.Held, world, server);
        WalPosition? missing = RevertRules.Missing(world) ?? RevertRules.StillMissing(world, known.Reverted);
        state = known = known with
        {
            Lease = lease,
            Task = task,
            Clocks = seen.Clocks is { } read ? known.Clocks.Observe(read.BootMs, read.UnixMs) : known.Clocks,
            SeenMs = world.NowMs,
            LookedMs = seen.LookedMs,
            WalArrived = server is StandbyServer { IsStreaming: true } streaming && streaming.EndOfWal > known.WalArrived.Lsn
                ? (streaming.EndOfWal, seen.LookedMs, known.LookedMs)
                : known.WalArrived,
            Replayed = server is StandbyServer { ReplayLsn: var replayed } && replayed != known.Replayed.Lsn ? (replayed, seen.LookedMs) : known.Replayed,
            Replay = known.Replay.Observe(self, world.State, world.Data, server, seen.LookedMs, world.Remote),
            Reverted = missing is { } lacked && world.State.Lease is { } own && own.Holder == self ? (own.Epoch, lacked) : null,
            Continuity = known.Continuity.Observe(world),
            Stall = known.Stall.Observe(world, seen.PortProbe, seen.LookedMs, seen.Clock.LeaseAtMs, known.Sync.IsFailing(world.NowMs)),
            RemoteOutage = RemoteOutage.Observe(known.RemoteOutage, world),
            UnrenewedSinceMs = QuorumDecisions.IsUnrenewed(world, lease.Held) ? known.UnrenewedSinceMs ?? world.NowMs : null,
            CandidateLag = SwitchoverDecisions.ObserveCandidateLag(known.CandidateLag, world),
            Source = known.Source.Observe(world, server),
            Stream = StreamTracker.Observe(known.Stream, world, server),
            Sync = SyncKeeper.Observe(world, known.Sync, seen.LookedMs, seen.Contacts),
            // A primary reaches its standbys, which says nothing of a primary.
            Contact = world.State.Leader == self ? known.Contact : known.Contact.Observe(seen.Contacts),
            Disks = known.Disks.Observe(seen.DataProbe, seen.RaftProbe, world.NowMs, world.State.Settings.TtlMs),
            Slots = slots,
            FeedStandbys = FeedStandbys.Of(world, slots, known.FeedStandbys),
            Copies = known.Copies.Observe(world),
            Clients = known.Clients.Observe(world.State, world.NowMs),
            Consumed = world.State.Lease is { OwnRenewal: true } held && held.Holder != self ? held.Slots : known.Consumed,
            Found = found,
            PromotionOrdered = known.PromotionOrdered && found.Arming != ArmingChange.Disarm,
            StartTimeoutMs = !world.IsBusy && server is PrimaryServer or StandbyServer or ServerRefusing ? null : known.StartTimeoutMs,
        };
        return world with
        {
            Lease = known.Lease.Held,
            LeaseDoubtedSinceMs = known.Lease.DoubtedSinceMs,
            RenewedEpoch = known.Lease.RenewedEpoch,
            Released = known.Lease.Released,
            LeaseAtMs = seen.Clock.LeaseAtMs,
            FormerLeaseAtMs = seen.Clock.FormerLeaseAtMs,
            VacancyAtMs = seen.Clock.VacancyAtMs,
            SeenBeforeVacancy = seen.Clock.IsBeforeVacancy(world.State, seen.LookedMs),
            Server = server,
            MayBeWritable = known.Found.Arming switch { ArmingChange.Arm => true, ArmingChange.Disarm => false, _ => world.MayBeWritable },
            LastAction = known.LastAction,
            Attempts = known.Attempts,
            StartTimeoutMs = known.StartTimeoutMs,
            WalArrivedAtMs = known.WalArrived.AtMs,
            // As of the last look: what came since then is not known yet.
            WalArrivedAfterMs = known.WalArrived.AfterMs + world.NowMs - seen.LookedMs,
            BadRecord = known.Replay.Reason,
            MissingWal = missing,
            Stall = known.Stall,
            RemoteOutage = known.RemoteOutage,
            UnrenewedSinceMs = known.UnrenewedSinceMs,
            CandidateLag = known.CandidateLag,
            HasStreamedSinceStart = known.Continuity.HasStreamed,
            UnheardStandbys = known.Continuity.Unheard(world, seen.Clock),
            ReportedAtMs = seen.Clock.TouchAtMs(self),
            ReplayedAtMs = known.Replayed.AtMs,
            Disks = known.Disks,
            SlotWatch = known.Slots,
            FeedStandbys = known.FeedStandbys,
            Copies = known.Copies,
            ClientWatch = known.Clients,
            Consumed = known.Consumed,
            Sync = known.Sync,
            Contact = known.Contact,
            Pledged = known.Pledged,
            IsDetached = known.Upstream is { Name: null, IsBeingSet: false },
            HasReported = world.State.Members.TryGetValue(self, out Member? member) && member.LastTouch.Proposer == proposer,
            Report = NodeReport.Of(world, server, known, isReverted: missing is not null, seen.PortProbe),
        };
    }

    /// <summary>The proof of the lease after what the clocks, the log and the members say.</summary>
    private LeaseKeeper Prove(NodeState known, Observed seen)
    {
        NodeView world = seen.World;
        LeaseKeeper lease = known.Lease;
        DynamicConfiguration settings = world.State.Settings;
        // Without a proof too: one that was captured before may be heard of later.
        if (seen.Clocks is { } read && known.Clocks.HasJumped(read.BootMs, read.UnixMs, settings.TtlMs))
            lease = lease.Doubt(known.SeenMs + 1, world.NowMs + settings.RetryTimeoutMs);
        if (world.StateIsCurrent) lease = lease.Observe(self, world.State);
        foreach ((FailsafeRound round, long capturedMs) in seen.Promised)
        {
            if (FailsafeRules.Covers(round, self, world.State, known.Failsafe))
                lease = lease.Extend(round.Question.Epoch, capturedMs, round.Question.TtlMs, world.NowMs);
        }
        return lease;
    }

    /// <summary>Judges what was found running, by a look that nothing done here is newer than.</summary>
    private (ArmingChange Arming, ManagedMark Mark) Judge(NodeState known, HeldLease? lease, NodeView world, ServerView server)
    {
        ArmingChange arming = Arming.Decide(new()
        {
            Self = self,
            State = world.State,
            StateIsCurrent = world.StateIsCurrent,
            Lease = lease,
            Data = world.Data,
            IsManaged = world.IsManaged,
            Server = server,
            Mark = world.Mark,
            PromotionOrdered = known.PromotionOrdered,
        });
        return (arming, Arming.MarkOf(self, world.State, world.StateIsCurrent, lease, world.Data));
    }

    /// <summary>Says whether a configuration is taken now. What failed may succeed under another one, and nobody waits for the pause after it.</summary>
    private NodeOutput Configure(ConfigRead read)
    {
        ConfigurationWatch watch = read.HasCopies is { } hasCopies ? state.Configuration.Observe(hasCopies, read.CopiesSlots) : state.Configuration;
        ConfigurationStep step = read.IsBusy ? ConfigurationStep.Later : watch.Next(self, read.State, state.Lease.Held, read.Server, read.Data, read.NowMs);
        if (step == ConfigurationStep.Later || (step == ConfigurationStep.File && read.File == watch.Taken.File))
            return ReferenceEquals(watch, state.Configuration) ? NodeOutput.Nothing : Keep(state with { Configuration = watch });
        ConfigurationWatch next = step == ConfigurationStep.File
            ? watch with { Taken = (watch.Taken.Version, read.File) }
            : watch with { Taken = (read.State.Config.Version, read.File), Version = read.State.Config.Version };
        state = (next.Taken == watch.Taken ? state : state.Anew()) with { Configuration = next };
        return new() { Configuration = new(step, next.KeepsCopying(read.FollowsPrimary, read.State), UpstreamOf(read.State, read.Sender)) };
    }

    /// <summary>The member that the standby follows: the one it was pointed to, or the one that PostgreSQL names.</summary>
    /// <param name="cluster">The replicated state.</param>
    /// <param name="sender">Where its WAL receiver connects to; null when that is not known.</param>
    public NodeName? UpstreamOf(ClusterState cluster, SenderAddress? sender)
    {
        if (state.Upstream is { } pointed) return pointed.Name;
        if (sender is null) return null;
        foreach ((_, Member member) in cluster.Members)
            if (member.Report.Host == sender.Host && member.Report.Port == sender.Port) return member.Name;
        if (cluster.IsStandbyCluster && cluster.Leader == self) return RemotePrimary.Name;
        // Of no member: from there it receives nothing that anybody knows of, but it is not detached.
        return new($"{sender.Host}:{sender.Port}");
    }

    private NodeOutput Keep(NodeState next)
    {
        state = next;
        return NodeOutput.Nothing;
    }

    /// <summary>
    /// Declared intent: armed before the order that may make the instance writable. Without what must protect it nothing begins, and the next turn finds the
    /// reason to give leadership away.
    /// </summary>
    private NodeOutput Begin(NodeAction action, string? unprotected)
    {
        if (action.MayMakeWritable && unprotected is not null) return new() { IsVetoed = true };
        state = state.Before(action);
        return action.MayMakeWritable ? new() { First = [new SetArming(true)] } : NodeOutput.Nothing;
    }

    /// <summary>
    /// The one way in which leadership is given away. Told to the fence before it is sent: from then on there is no way back under this epoch. Nothing
    /// runs, so that a guard which did not hear of it has nothing to kill, and need not be asked twice.
    /// </summary>
    private NodeOutput GiveAway(ReleaseLeader release)
    {
        var outbox = new Outbox(proposer, state with { Lease = state.Lease.GiveUp(release) }, underWay);
        outbox.Post(release);
        LeaseKeeper given = outbox.State.Lease;
        return new() { First = Close(given, outbox.State, ArmingChange.Keep), Proposals = outbox.Proposals, Proven = given };
    }

    private NodeOutput Withhold(NodeOutput output)
    {
        state = state with { Lease = output.Proven, Told = output.Proven.Held };
        return output with { First = [], Proposals = output.Proposals.RemoveAll(static proposal => proposal.NeedsHold) };
    }

    /// <summary>
    /// Remembers, and says what must be known first. What is proven comes before the arming, so that nobody is fenced by a lease that was renewed since;
    /// what the proposals may shorten comes after it, so that its acknowledgement covers both.
    /// </summary>
    private ImmutableArray<Safeguard> Close(LeaseKeeper proven, NodeState next, ArmingChange arming)
    {
        ImmutableArray<Safeguard> first = proven.Held == next.Told ? [] : [new TellLease(proven.Held, false)];
        if (arming != ArmingChange.Keep) first = first.AddRange(arming == ArmingChange.Arm ? Armed : Disarmed);
        if (next.Lease.Held != proven.Held) first = first.Add(new TellLease(next.Lease.Held, true));
        state = next.Told == next.Lease.Held ? next : next with { Told = next.Lease.Held };
        return first;
    }
}
