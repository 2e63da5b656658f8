using Patroni.Raft.StateMachine.Apply;
using Patroni.Raft.StateMachine.Codecs;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Operations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Simulation;

/// <summary>
/// Knows true time and every process, which no node does, and checks the invariants of the README beside it at every step.
/// Shares no logic with the code under test.
/// </summary>
internal sealed class Oracle(World world)
{
    private readonly Dictionary<CommandId, Wal> endAtStand = [];
    private readonly Dictionary<CommandId, long> committedAt = [];
    private readonly Dictionary<long, int> restarted = [];
    /// <summary>Whom operators have fenced, by what they were answered.</summary>
    private readonly HashSet<NodeName> fenced = [];
    private Epoch newest;
    private Branch? promotedTo;
    private Wal? beforeUpgrade;

    public int Elections { get; private set; }

    /// <summary>(a).</summary>
    public void CheckWriters()
    {
        SimNode? writer = null;
        foreach (SimNode node in world.Nodes)
        {
            if (!node.HasPostgres) continue;
            if (node.Pg.IsWritable && !node.HostIsFrozen)
            {
                if (writer is not null && (writer.JustThawed || node.JustThawed)) world.Thawed();
                else if (writer is not null && (writer.IsUnwatched | node.IsUnwatched)) world.LeftAlone();
                else if (writer is not null && (writer.IsHeldBack || node.IsHeldBack)) world.HeldBack();
                else if (writer is not null)
                    throw new InvariantViolation("a",
                        $"{writer.Name} ({writer.Pg.State}, {writer.Pg.Wal}) and {node.Name} ({node.Pg.State}, {node.Pg.Wal}) can both commit");
                writer = node;
            }
        }
    }

    /// <summary>(w): the addresses that follow the primary are up at one node at most.</summary>
    public void CheckAddresses()
    {
        SimNode? holder = null;
        foreach (SimNode node in world.Nodes)
        {
            if (!node.HasPostgres || !node.Guard.HasAddresses) continue;
            if (node.HostIsFrozen || node.JustThawed || node.IsHeldBack || node.Hypervisor.IsClockUnset) continue;
            if (holder is not null)
                throw new InvariantViolation("w", $"{holder.Name} ({holder.Guard.Lease}) and {node.Name} ({node.Guard.Lease}) both have the addresses");
            holder = node;
        }
    }

    /// <summary>(n): while the cluster follows another nothing of it can commit, but for what nobody has found yet, and what people do in pause.</summary>
    public void CheckFollower()
    {
        if (!world.Log.State.IsStandbyCluster || world.Log.State.Settings.Pause) return;
        foreach (SimNode node in world.Nodes)
        {
            if (!node.HasPostgres || !node.Pg.IsWritable || node.HostIsFrozen || node.JustThawed || node.IsUnwatched || node.IsHeldBack) continue;
            throw new InvariantViolation("n", $"{node.Name} is {node.Pg.State} with {node.Pg.Wal}, and the cluster follows a remote primary");
        }
    }

    /// <summary>(o): no data of a standby cluster are removed but by an operator's wish.</summary>
    public void CheckKept(SimNode node)
    {
        if (world.Remote is null || !node.Pg.HasData || !node.State.IsStandbyCluster || node.LastDecision?.Rule == NodeRule.All["operator.reinitialize"]) return;
        throw new InvariantViolation("o", $"{node.Name} loses {node.Pg.Wal} ({node.LastDecision?.Rule}: {node.LastDecision?.Reason})");
    }

    /// <summary>
    /// (h): with a lease without end, or carried by promises, a node is alone: nobody else has a proof that permits to write. And (b): nothing writes and
    /// nothing says "primary" beyond the deadline.
    /// </summary>
    public void CheckHolders()
    {
        SimNode? special = null, answers = null;
        foreach (SimNode node in world.Nodes)
        {
            if (!node.HasPostgres || !node.HostUp || node.HostIsFrozen || node.JustThawed) continue;
            if (node.Pg.IsWritable && !node.IsUnwatched && !node.IsHeldBack && node.Guard.DeadlineTrueMs is { } deadline && world.Now > deadline)
                throw new InvariantViolation("b", $"{node.Name} is {node.Pg.State} at {world.Now} ms, after its deadline at {deadline} ms");
            if (node.Held is { Unbounded: true } or { ByPromises: true } && node.Pg.IsWritable && !node.IsHeldBack && Permits(node))
            {
                if (special is not null)
                    throw new InvariantViolation("h", $"{special.Name} ({special.Held}) and {node.Name} ({node.Held}) both write beyond renewals");
                special = node;
            }
            if (!node.AnswersAsPrimary || node.Hypervisor.IsClockUnset) continue;
            if (node.Held is not { } held
                || world.Now > node.Clock.TrueAt(held.FenceStartMs) && !(held.Unbounded && node.Clock.Local(world.Now) < held.FenceStartMs))
                throw new InvariantViolation("b", $"{node.Name} answers /primary at {world.Now} ms, beyond {node.Held}");
            if (answers is not null) throw new InvariantViolation("a", $"{answers.Name} and {node.Name} both answer /primary");
            answers = node;
        }
        if (special is null) return;
        foreach (SimNode node in world.Nodes)
        {
            if (node == special || !node.HasPostgres || !node.HostUp || node.HostIsFrozen || node.IsHeldBack || !Permits(node))
                continue;
            throw new InvariantViolation("h", $"{special.Name} writes by {special.Held}, and {node.Name} has acquired {node.Held}");
        }
    }

    private bool Permits(SimNode node) => node.Held is { } held && held.Permits(node.Clock.Local(world.Now));

    /// <summary>(h): everybody who could win by what is committed has promised, on disk, for longer than the deadline.</summary>
    public void Extended(SimNode node, HeldLease held)
    {
        if (!held.ByPromises) return;
        ClusterState state = world.Log.State;
        long deadline = node.Clock.TrueAt(held.DeadlineMs);
        foreach (SimNode other in world.Nodes)
        {
            if (other == node || !other.HasPostgres) continue;
            bool mayWin = state.FailsafeTopology.IsEmpty || state.FailsafeTopology.ContainsKey(other.Name);
            if (mayWin && other.Promises.BindsUntilTrueMs(held.Epoch) < deadline)
                throw new InvariantViolation("h",
                    $"{node.Name} goes on until {deadline} ms by promises, and {other.Name} promised until {other.Promises.BindsUntilTrueMs(held.Epoch)} ms "
                        + $"only");
        }
    }

    /// <summary>(b): a bounded deadline lies before the moment at which the fastest clock shows ttl since the renewal was committed.</summary>
    public void LeaseHeld(SimNode node, HeldLease held, long ttlMs, CommandId renewedBy)
    {
        if (held.Unbounded || held.ByPromises || node.IsHeldBack) return;
        long deadline = node.Clock.TrueAt(held.DeadlineMs);
        double earliestExpiry = committedAt[renewedBy] + (ttlMs / (1 + VirtualClock.MaxDrift));
        if (deadline > earliestExpiry)
            throw new InvariantViolation("b",
                $"{node.Name} may write until {deadline} ms (deadline, kill budget included), and its lease may be expired at {earliestExpiry:0} ms");
    }

    public void Standing(SimNode node, CommandId id, StandForElection stand)
    {
        if (stand.EndOfWal > node.Pg.Wal.End)
            throw new InvariantViolation("e", $"{node.Name} stands with {stand.EndOfWal} and has {node.Pg.Wal.End}");
        endAtStand[id] = node.Pg.Wal.Whole;
    }

    /// <summary>(c).</summary>
    public void CheckNoProcesses(SimNode node, string what)
    {
        if (node.Pg.HasProcesses) throw new InvariantViolation("c", $"{what} on {node.Name} while its instance is {node.Pg.State}");
    }

    /// <summary>(c), of a release that travelled: what an init system started meanwhile nobody could know of.</summary>
    private void CheckReleased(SimNode node)
    {
        if (!node.Pg.IsLeftAlone) CheckNoProcesses(node, "leadership is released");
    }

    /// <summary>A scheduled restart meets one life of the server only, whatever dies between, and never before its time.</summary>
    public void RestartsBySchedule(SimNode node, ScheduledRestart restart)
    {
        if (node.WallClock < restart.AtUnixMs) throw new InvariantViolation("core", $"{node.Name} restarts by schedule before {restart.AtUnixMs}");
        if (!restarted.TryAdd(restart.RequestIndex, node.Pg.Life) && restarted[restart.RequestIndex] != node.Pg.Life)
            throw new InvariantViolation("core", $"{node.Name} restarts again by the schedule of {restart.RequestIndex}");
    }

    /// <summary>(g), of a stream. What PostgreSQL does while nobody watches it must be found as soon as somebody does.</summary>
    public void CheckStreams(SimHost standby, SimHost upstream)
    {
        if (standby.IsWatched) CheckFollows(standby, upstream);
    }

    /// <summary>(g).</summary>
    private static void CheckFollows(SimHost standby, SimHost upstream)
    {
        if (!standby.Pg.Wal.IsPrefixOf(upstream.Pg.Wal))
            throw new InvariantViolation("g", $"{standby.Name} streams from {upstream.Name} and its {standby.Pg.Wal} is no prefix of {upstream.Pg.Wal}");
    }

    public void Committed(LogEntry entry)
    {
        committedAt.TryAdd(entry.Envelope.Id, entry.CommittedAt);
        // A duplicate finds the outcome of the first.
        if (!entry.Result.Outcome.IsAccepted || entry.Result.Outcome.Index != entry.Index) return;
        if (entry.Envelope.Command is ReleaseLeader release && entry.Before.Lease is not null && entry.Result.State.Lease is null)
            CheckReleased(world.NodeOf(release.Node)!);
        if (entry.Envelope.Command is RenewLeader renewal) Renewed(entry, renewal);
        if (entry.Envelope.Command is FollowRemote demoted)
        {
            // From now on the other site may lose what it likes.
            promotedTo = null;
            world.Remote!.TheirEnd = world.NodeOf(demoted.Node)!.Pg.Wal;
        }
        if (entry.Envelope.Command is ReportPromoted report && world.NodeOf(report.Node)!.Pg is { HasData: true } pg && pg.Wal.Timeline == report.Timeline)
            promotedTo = pg.Wal.Branch;
        if (entry.Envelope.Command is ExpireLeader && entry.Before.Lease is { } lease && entry.Result.State.Lease?.Epoch != lease.Epoch)
            Expired(entry, lease);
        if (entry.Before.Upgrade is { IsRolledBack: false } && entry.Result.State.Upgrade is { IsRolledBack: true } undone) RolledBack(undone);
        if (entry.Result.State.Upgrade?.Id != entry.Before.Upgrade?.Id) beforeUpgrade = world.Commits.Acknowledged;
        NoteFence(entry.Envelope.Command);
        world.Data.Committed(entry);
        foreach (EventRecord happened in entry.Result.Events)
        {
            if (happened.Event is LeaderElected elected) Elected(entry, elected);
            if (happened.Event is LeaderPromoted promoted) world.Nemesis.Recorded(promoted.Promotion.Node);
        }
        CheckElectable(entry.Result.State);
    }

    /// <summary>(up): the operator gives up the commits since the upgrade, and no others.</summary>
    private void RolledBack(MajorUpgrade upgrade)
    {
        PgModel reserve = world.NodeOf(upgrade.Reserve!.Value)!.Pg;
        if (!reserve.HasData || beforeUpgrade?.IsPrefixOf(reserve.Wal) == false || reserve.Wal.End <= upgrade.Shutdown.Lsn)
            throw new InvariantViolation("up", $"the reserve has {reserve.Wal}, which lacks commits from before the upgrade");
        promotedTo = null;
        world.Commits.Forget();
    }

    private void NoteFence(Command accepted)
    {
        if (accepted is SetNodeMode { Mode: NodeMode.Fence } order) fenced.Add(order.Node);
        else if (accepted is EndNodeMode { Mode: NodeMode.Fence } end) fenced.Remove(end.Node);
        else if (accepted is RemovePeer removed) fenced.Remove(removed.Node);
    }

    private void Expired(LogEntry entry, LeaderLease lease)
    {
        SimNode holder = world.NodeOf(lease.Holder)!;
        // By promises it goes on beyond its lease, and whoever wins the vacancy waits for them: (h).
        if (holder.Held is not { } held || held.Epoch != lease.Epoch || held.ByPromises || holder.IsHeldBack) return;
        if (entry.Envelope.Command is ExpireLeader { Force: true }) return;
        if (held.Unbounded)
            throw new InvariantViolation("b", $"the lease of {lease.Holder} is expired at {entry.CommittedAt} ms, and it holds it without bound");
        if (holder.Clock.TrueAt(held.DeadlineMs) is var deadline && deadline > entry.CommittedAt)
            throw new InvariantViolation("b", $"the lease of {lease.Holder} is expired at {entry.CommittedAt} ms, before its deadline at {deadline} ms");
    }

    /// <summary>
    /// A renewal must not shorten, behind the holder's back, what the holder still relies on: from now on the lease can be expired by its terms.
    /// </summary>
    private void Renewed(LogEntry entry, RenewLeader renewal)
    {
        SimNode holder = world.NodeOf(renewal.Node)!;
        if (renewal is { Unbounded: true, IsParked: false } || holder.Held is not { } held
            || held.Epoch != renewal.Epoch || held.ByPromises || holder.IsHeldBack) return;
        if (held.Unbounded) throw new InvariantViolation("b", $"{holder.Name} holds its lease without bound, and its bounded renewal was accepted");
        double earliestExpiry = entry.CommittedAt + (renewal.TtlMs / (1 + VirtualClock.MaxDrift));
        if (holder.Clock.TrueAt(held.DeadlineMs) is var deadline && deadline > earliestExpiry)
            throw new InvariantViolation("b",
                $"{holder.Name} relies on its lease until {deadline} ms, and the renewal just accepted lets it expire at {earliestExpiry:0} ms");
    }

    /// <summary>(d) and (e).</summary>
    private void Elected(LogEntry entry, LeaderElected elected)
    {
        Elections++;
        if (entry.Before.IsNonVoter(elected.Winner)) throw new InvariantViolation("t", $"{elected.Winner} has no vote, and was elected");
        if (fenced.Contains(elected.Winner)) throw new InvariantViolation("t", $"{elected.Winner} is fenced, and was elected");
        if (elected.Epoch.CompareTo(newest) <= 0) throw new InvariantViolation("d", $"epoch {elected.Epoch} follows {newest}");
        newest = elected.Epoch;
        foreach (SimNode other in world.Nodes)
        {
            if (other.Name != elected.Winner && other.Held is { ByPromises: true } && other.Pg.IsWritable && other.HostUp && !other.HostIsFrozen
                && !other.JustThawed && !other.IsHeldBack && Permits(other))
                throw new InvariantViolation("h", $"{elected.Winner} acquires epoch {elected.Epoch} while {other.Name} writes by promises: {other.Held}");
        }
        world.Nemesis.Moment(world.NodeOf(elected.Winner)!, "an election");
        world.Nemesis.Elected(elected.Winner);
        // An operator took the loss for it.
        if (entry.Before.Sync.Leader is null || !entry.Before.Sync.Covers(elected.Winner, world.NodeOf(elected.Winner)!.Pg.Incarnation)) world.Feed.Forget();
        if (entry.Before.Sync.Leader is not null && !entry.Before.Sync.Covers(elected.Winner, world.NodeOf(elected.Winner)!.Pg.Incarnation)
            && (entry.Before.Handover is { AcceptsDataLoss: true } || entry.Envelope.Command is RequestHandover { AcceptsDataLoss: true }))
            world.Commits.Forget();
        if (entry.Before.Vacancy is not { } vacancy) return;
        CommandId id = StandOf(entry, vacancy, elected.Winner);
        SimNode winner = world.NodeOf(elected.Winner)!;
        if (promotedTo is { } line && winner.Pg.HasData && !line.IsPartOf(winner.Pg.Wal) && !MayAbandon(entry, vacancy, winner, line))
            throw new InvariantViolation("e", $"{winner.Name} won with {winner.Pg.Wal}, which lacks the recorded promotion to branch {line.Id}");
        if (!winner.Pg.HasData || !endAtStand.TryGetValue(id, out Wal end) || !end.IsPrefixOf(winner.Pg.Wal))
            throw new InvariantViolation("e", $"{winner.Name} won and no longer has what it stood with: now {winner.Pg.Wal}");
        CandidateVerdict won = elected.Candidates.First(verdict => verdict.Node == elected.Winner);
        foreach (CandidateVerdict other in elected.Candidates)
        {
            if (!other.Eligible || other.Node == elected.Winner || other.Timeline != won.Timeline) continue;
            if (!endAtStand.TryGetValue(StandOf(entry, vacancy, other.Node), out Wal its)) continue;
            // A substitute has to fetch the WAL of the best candidate before its promotion.
            if (its.Length > end.Length && !(its.End <= entry.Result.State.Lease!.ElectedWal?.End.Lsn && DataOracle.ReplacedIn(elected) is not null))
                throw new InvariantViolation("e", $"{winner.Name} won with {end}, and {other.Node} stood for as eligible with more: {its}");
        }
    }

    /// <summary>
    /// (e): an operator accepts the loss, no acknowledged synchronous commit is lost, or the loss is within the limit of
    /// asynchronous replication.
    /// </summary>
    private bool MayAbandon(LogEntry entry, Vacancy vacancy, SimNode winner, Branch recorded) =>
        entry.Before.Handover is { AcceptsDataLoss: true } || entry.Envelope.Command is RequestHandover { AcceptsDataLoss: true }
        || (entry.Before is { Sync.Leader: not null, Settings.CheckTimeline: false }
            && world.Commits.Acknowledged?.IsPrefixOf(winner.Pg.Wal) != false)
        || (entry.Before is { Sync.Leader: null, Settings: { SynchronousMode: SynchronousMode.Off, CheckTimeline: false } settings }
            && Lsn.Lag(winner.Pg.Wal.CommonWith(new(recorded, recorded.End)).End, vacancy.LastLeaderLsn) <= settings.MaximumLagOnFailover);

    /// <summary>The log was cut at its end: what only the lost entries said is not recorded.</summary>
    public void FormedAnew()
    {
        promotedTo = null;
        fenced.Clear();
        foreach (LogEntry entry in world.Log.Entries)
            if (entry.Result.Outcome.IsAccepted) NoteFence(entry.Envelope.Command);
    }

    /// <summary>The closing entry may itself be a stand.</summary>
    private static CommandId StandOf(LogEntry entry, Vacancy vacancy, NodeName node) =>
        entry.Envelope.Command is StandForElection closing && closing.Node == node ? entry.Envelope.Id
        : vacancy.Stands.TryGetValue(node, out Stand? stand) ? stand.Id : default;

    /// <summary>(f): whoever the synchronous set makes electable holds every acknowledged synchronous commit.</summary>
    public void CheckElectable(ClusterState state)
    {
        if (world.Commits.Acknowledged is not { } acknowledged || state.Sync.Leader is null || world.Copy.IsNew) return;
        int lacking = 0;
        foreach (SimNode node in world.Nodes)
        {
            if (!node.HasPostgres || !node.Pg.HasData || node.Pg.IsReverted || node.Pg.HasLostWal
                || acknowledged.IsPrefixOf(node.Pg.Wal)) continue;
            bool isLeader = state.Sync.Leader == node.Name && state.Sync.LeaderIncarnation == node.Pg.Incarnation;
            if (isLeader || (state.Sync.Contains(node.Name, node.Pg.Incarnation) && ++lacking > state.Sync.Quorum))
                throw new InvariantViolation("f",
                    $"{node.Name} is electable with {node.Pg.Wal}, without the acknowledged {acknowledged}; {lacking} lack it, the quorum is "
                        + $"{state.Sync.Quorum}");
        }
    }

    /// <summary>(i): the bytes of the whole log, applied from nothing and from a snapshot on the way, give the same state.</summary>
    public void CheckReplay()
    {
        IReadOnlyList<LogEntry> entries = world.Log.Entries;
        int cut = world.Rng.Between(0, entries.Count - 1);
        ClusterState state = ClusterState.Empty;
        for (int i = 0; i < entries.Count; i++)
        {
            if (i == cut) state = SnapshotCodec.Decode(SnapshotCodec.Encode(state));
            state = ClusterStateMachine.Apply(state, CommandCodec.Decode(CommandCodec.Encode(entries[i].Envelope)), entries[i].Index).State;
        }
        CheckSame(state, entries.Count, "a replay with a snapshot on the way");
        foreach (SimNode node in world.Nodes)
            if (node.AgentUp) CheckSame(node.State, node.Log.Applied, $"node {node.Name}");
    }

    public void CheckSame(ClusterState state, int count, string who)
    {
        ClusterState expected = world.Log.StateAt(count);
        if (ReferenceEquals(state, expected)) return;
        if (SnapshotCodec.Hash(state) != SnapshotCodec.Hash(expected))
            throw new InvariantViolation("i", $"{who} has another state at index {expected.AppliedIndex}");
    }

    public bool IsWhole() => WhyNotWhole() is null;

    /// <summary>(j): what is not whole yet, or null.</summary>
    public string? WhyNotWhole()
    {
        ClusterState state = world.Log.State;
        if (state.Leadership is not Led led) return $"the cluster is {state.Leadership.Phase}";
        if (world.Remote is { } remote && remote.IsWritable != state.IsStandbyCluster)
            return $"the remote site {(remote.IsWritable ? "writes" : "does not write")}, and the cluster "
                + $"{(state.IsStandbyCluster ? "follows" : "does not follow")} it";
        if (!led.Checkpointed) return "the leader's checkpoint is not recorded";
        if (state.Handover is not null) return "a switchover is pending";
        if (world.IsPoolerPaused || state.HeldClients is not null) return $"the pooler is {(world.IsPoolerPaused ? "paused" : "recorded as paused")}";
        if (state.Operation is { } operation)
            return $"{operation.Kind} waits in step {operation.Step.Name} for {OperationRules.WaitsFor(operation, new(state, 1_700_000_000_000 + world.Now))}";
        if (state.Upgrade is { IsFinished: false }) return "the major upgrade is not finished";
        if (world.Nodes.Find(node => node.HasPostgres && (node.Upgrade.Seen is not { Stage: UpgradeStage.None, AwaitsHook: false, HasOldData: false }
            || node.Upgrade.Seen.Major != (state.Upgrade?.Major ?? node.Upgrade.Seen.Major))) is { } behind)
            return $"{behind.Name} has not completed the major upgrade: {behind.Upgrade.Seen} ({behind.LastDecision?.Rule}: {behind.LastDecision?.Reason})";
        if (WhyNotSynchronous(state) is { } missing) return missing;
        foreach (Member member in state.Members.Values)
            if (member.ScheduledRestart is { } restart) return $"the restart of {member.Name} scheduled for {restart.AtUnixMs - 1_700_000_000_000} is pending";
        SimNode leader = world.NodeOf(led.Lease.Holder)!;
        bool isSteady = leader.LastDecision?.Rule == NodeRule.All["standby.steady"];
        if (state.IsStandbyCluster && !(isSteady && leader is { AgentUp: true, Pg: { State: Processes.Standby, IsStreaming: true } }))
            return $"the standby leader {leader.Name} is {leader.Pg.State} ({leader.LastDecision?.Rule}: {leader.LastDecision?.Reason})";
        if (!state.IsStandbyCluster && (leader.Pg.State != Processes.Primary || !leader.AgentUp)) return $"the leader {leader.Name} is {leader.Pg.State}";
        foreach (SimNode node in world.Nodes)
        {
            if (!node.HasPostgres || node == leader || node.IsOutside) continue;
            if (!node.AgentUp) return $"the agent of {node.Name} is down";
            if (StatesItsReason(node) || (node.Traits.NoStream && node.LastDecision?.Rule == NodeRule.All["follow.no-archive"])) continue;
            if (node.Pg is not { State: Processes.Standby, IsStreaming: true })
                return $"{node.Name} does not stream ({node.LastDecision?.Rule}: {node.LastDecision?.Reason})";
            if (node.LastDecision?.Rule != NodeRule.All["follow.steady"])
                return $"{node.Name} is not settled ({node.LastDecision?.Rule}: {node.LastDecision?.Reason})";
            // Cut off together with the former primary, it is at rest as far as it knows.
            if (node.State.Lease?.Epoch != led.Lease.Epoch) return $"{node.Name} has not heard that {leader.Name} leads";
            CheckFollows(node, leader);
        }
        return world.Nodes.Where(node => node.HasPostgres && node.AgentUp && !StatesItsReason(node) && !node.Traits.NoStream)
            .Select(node => node.Pg.Slots.WhyNotWhole(state))
            .FirstOrDefault(static trouble => trouble is not null);
    }

    /// <summary>(l): with enough standbys commits are confirmed by as many as are wanted.</summary>
    private string? WhyNotSynchronous(ClusterState state)
    {
        if (!world.Options.Synchronous || state.Settings.SynchronousMode == SynchronousMode.Off) return null;
        SimNode leader = world.NodeOf(state.Leader!.Value)!;
        int wanted = Math.Min(state.Settings.SynchronousNodeCount,
            world.Nodes.Count(node => leader.Pg.Serves(node) && !node.File.TagsJson.Contains("nosync", StringComparison.Ordinal)
                && SiteChoice.Of(state, leader.Name).Allows(SiteChoice.SiteOf(state, node.Name))));
        SyncNames names = leader.Pg.Sync.Names;
        SyncMemory memory = leader.Core.State.Sync;
        // The last standby waits for people, and commits wait for one, whatever it is called.
        if (wanted == 0 && StrictRules.IsStrict(state)) return null;
        return state.Sync.Standbys.Length - state.Sync.Quorum >= wanted && names.Count == wanted && !names.IsBlocked ? null
            : $"{wanted} standbys could be synchronous; the set is {string.Join(',', state.Sync.Standbys)} with quorum {state.Sync.Quorum}, the names are "
                + $"{names} ({memory.Progress}, {memory.Ordered}, {memory.Proof}, {memory.Failure})";
    }

    /// <summary>A node that waits for a human and says so is whole enough: its configuration forbids to repair it.</summary>
    private static bool StatesItsReason(SimNode node) =>
        node.LastDecision?.Rule == NodeRule.All["rejoin.diverged"] && !node.Traits.UsePgRewind && !node.Traits.RemoveDataOnDivergedTimelines;
}
