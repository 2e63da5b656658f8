using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Codecs;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Commands;

/// <summary>Renew the lease.</summary>
/// <param name="Epoch">The leadership.</param>
/// <param name="Node">The holder.</param>
/// <param name="TtlMs">The ttl to be in force from now on, in milliseconds.</param>
/// <param name="Unbounded">Whether the lease needs no renewals from now on, in a pause or a stopped cluster.</param>
/// <param name="KnownLsn">The primary's write position; of a holder that writes nothing, how far the cluster's WAL is known to go.</param>
/// <param name="Slots">Positions of replication slots, sorted by name.</param>
public sealed record RenewLeader(
    Epoch Epoch, NodeName Node, long TtlMs, bool Unbounded, Lsn KnownLsn, ImmutableArray<SlotPosition> Slots) : Command
{
    /// <summary>Equal when the positions are: an equal proposal that is under way is not made twice.</summary>
    public bool Equals(RenewLeader? other) =>
        other is not null && Epoch == other.Epoch && Node == other.Node && TtlMs == other.TtlMs && Unbounded == other.Unbounded && KnownLsn == other.KnownLsn
        && IsParked == other.IsParked && ServedUnixMs == other.ServedUnixMs
        && LastRenewalIndex == other.LastRenewalIndex && Slots.AsSpan().SequenceEqual(other.Slots.AsSpan());

    /// <inheritdoc/>
    public override int GetHashCode() => Epoch.GetHashCode();

    /// <summary>
    /// The last renewal as the holder saw it; 0 for any. A renewal that an earlier life of the agent left on its way names an older one, and must
    /// not put its ttl, or its lack of a bound, in the place of what the present life relies on.
    /// </summary>
    public long LastRenewalIndex { get; init; }

    /// <inheritdoc cref="LeaderLease.IsParked"/>
    public bool IsParked { get; init; }

    /// <summary>
    /// Null while the primary serves clients. Otherwise when it last did, in Unix milliseconds, or 0 if this agent has
    /// not seen it serve.
    /// </summary>
    public long? ServedUnixMs { get; init; }

    internal override CommandTag Tag => IsParked || ServedUnixMs is not null ? CommandTag.RenewIdleLeader : CommandTag.RenewLeader;

    internal override void Write(WireWriter w)
    {
        w.Epoch(Epoch).Node(Node).Int64(TtlMs).Bool(Unbounded).UInt64(KnownLsn.Value);
        w.List(Slots, static (w, slot) => w.Text(slot.Name).UInt64(slot.Position.Value));
        w.Int64(LastRenewalIndex);
        if (Tag == CommandTag.RenewIdleLeader) w.Bool(IsParked).OptionalInt64(ServedUnixMs);
    }

    internal static RenewLeader ReadIdle(ref WireReader r) =>
        Read(ref r) with { IsParked = r.Bool(), ServedUnixMs = r.OptionalInt64() };

    internal static RenewLeader Read(ref WireReader r) =>
        new(r.Epoch(), r.Node(), r.Int64(), r.Bool(), new(r.UInt64()), r.List(12, static (ref r) => new SlotPosition(r.Text(), new(r.UInt64()))))
        { LastRenewalIndex = r.Int64() };
}

/// <summary>Give leadership up after a verified stop.</summary>
/// <param name="Epoch">The leadership.</param>
/// <param name="Node">The holder.</param>
/// <param name="Reason">Why.</param>
/// <param name="Detail">The reason in words.</param>
/// <param name="ShutdownLsn">Location of the shutdown checkpoint; 0/0 when there was none.</param>
/// <param name="Candidate">Who may take over first, or null.</param>
public sealed record ReleaseLeader(
    Epoch Epoch, NodeName Node, VacancyReason Reason, string Detail, Lsn<CheckpointStart> ShutdownLsn, NodeName? Candidate) : Command
{
    internal override CommandTag Tag => CommandTag.ReleaseLeader;

    internal override void Write(WireWriter w) =>
        w.Epoch(Epoch).Node(Node).Byte((byte)Reason).Text(Detail).UInt64(ShutdownLsn.Value).OptionalNode(Candidate);

    internal static ReleaseLeader Read(ref WireReader r) =>
        new(r.Epoch(), r.Node(), r.Enum<VacancyReason>(), r.Text(), new(r.UInt64()), r.OptionalNode());
}

/// <summary>Expire a lease that was not renewed for its ttl on the Raft leader's clock.</summary>
/// <param name="Epoch">The leadership.</param>
/// <param name="LastRenewalIndex">Its last renewal as observed.</param>
/// <param name="Force">An operator's explicit order to expire an unbounded lease whose holder does not report any more.</param>
/// <param name="By">The Raft leader that noticed it, for the record; null when nobody says.</param>
public sealed record ExpireLeader(Epoch Epoch, long LastRenewalIndex, bool Force, NodeName? By = null) : Command
{
    internal override CommandTag Tag => CommandTag.ExpireLeader;

    internal override void Write(WireWriter w) => w.Epoch(Epoch).Int64(LastRenewalIndex).Bool(Force).OptionalNode(By);

    internal static ExpireLeader Read(ref WireReader r) => new(r.Epoch(), r.Int64(), r.Bool(), r.OptionalNode());
}

/// <summary>The holder's PostgreSQL is primary now.</summary>
/// <param name="Epoch">The leadership.</param>
/// <param name="Node">The holder.</param>
/// <param name="Timeline">The timeline it writes.</param>
/// <param name="ParentTimeline">The timeline it came from; 0 for a new or adopted cluster.</param>
/// <param name="ForkLsn">Where it branched off.</param>
public sealed record ReportPromoted(Epoch Epoch, NodeName Node, TimelineId Timeline, TimelineId ParentTimeline, Lsn ForkLsn) : Command
{
    /// <summary>The history of the timeline, if the lease has a <see cref="LeaderLease.SupersedingTimeline"/>; otherwise empty.</summary>
    public ImmutableArray<TimelineFork> History { get; init; } = [];

    internal override CommandTag Tag => History.IsEmpty ? CommandTag.ReportPromoted : CommandTag.ReportPromotedWithHistory;

    internal override void Write(WireWriter w)
    {
        w.Epoch(Epoch).Node(Node).UInt32(Timeline.Value).UInt32(ParentTimeline.Value).UInt64(ForkLsn.Value);
        if (!History.IsEmpty) w.Forks(History);
    }

    internal static ReportPromoted Read(ref WireReader r) => new(r.Epoch(), r.Node(), new(r.UInt32()), new(r.UInt32()), new(r.UInt64()));

    internal static ReportPromoted ReadWithHistory(ref WireReader r) => Read(ref r) with
    {
        History = r.Forks() is { IsEmpty: false } history ? history : throw new UndecodableException("A promotion lacks the history that its kind announces."),
    };
}

/// <summary>The holder's PostgreSQL, the cluster's own primary, has stopped cleanly: the cluster follows a primary outside of it from now on.</summary>
/// <param name="Epoch">The leadership.</param>
/// <param name="Node">The holder.</param>
/// <param name="RequestIndex">The wish that it fulfils, <see cref="Following.RequestIndex"/>.</param>
/// <param name="Timeline">The timeline that it wrote.</param>
/// <param name="ShutdownLsn">Where its shutdown checkpoint begins.</param>
public sealed record FollowRemote(Epoch Epoch, NodeName Node, long RequestIndex, TimelineId Timeline, Lsn<CheckpointStart> ShutdownLsn) : Command
{
    internal override CommandTag Tag => CommandTag.FollowRemote;

    internal override void Write(WireWriter w) =>
        w.Epoch(Epoch).Node(Node).Int64(RequestIndex).UInt32(Timeline.Value).UInt64(ShutdownLsn.Value);

    internal static FollowRemote Read(ref WireReader r) => new(r.Epoch(), r.Node(), r.Int64(), new(r.UInt32()), new(r.UInt64()));
}

/// <summary>The holder's PostgreSQL leads the standby cluster: it is a standby, and the others follow it.</summary>
/// <param name="Epoch">The leadership.</param>
/// <param name="Node">The holder.</param>
/// <param name="Timeline">Its timeline, made elsewhere.</param>
/// <param name="History">Where the timelines before were left, oldest first, bounded to the newest.</param>
public sealed record ReportStandbyLeader(Epoch Epoch, NodeName Node, TimelineId Timeline, ImmutableArray<TimelineFork> History) : Command
{
    internal override CommandTag Tag => CommandTag.ReportStandbyLeader;

    internal override void Write(WireWriter w) => w.Epoch(Epoch).Node(Node).UInt32(Timeline.Value).Forks(History);

    internal static ReportStandbyLeader Read(ref WireReader r) => new(r.Epoch(), r.Node(), new(r.UInt32()), r.Forks());
}

/// <summary>The first checkpoint after the promotion is on disk.</summary>
/// <param name="Epoch">The leadership.</param>
/// <param name="Node">The holder.</param>
/// <param name="CheckpointLsn">Its location.</param>
public sealed record ReportCheckpointed(Epoch Epoch, NodeName Node, Lsn<CheckpointStart> CheckpointLsn) : Command
{
    internal override CommandTag Tag => CommandTag.ReportCheckpointed;

    internal override void Write(WireWriter w) => w.Epoch(Epoch).Node(Node).UInt64(CheckpointLsn.Value);

    internal static ReportCheckpointed Read(ref WireReader r) => new(r.Epoch(), r.Node(), new(r.UInt64()));
}

/// <summary>Record earlier switches of timeline of an adopted cluster.</summary>
/// <param name="Epoch">The leadership.</param>
/// <param name="Entries">Rows, oldest first.</param>
public sealed record AppendHistory(Epoch Epoch, ImmutableArray<HistoryEntry> Entries) : Command
{
    /// <summary>Equal when the rows are: an equal proposal that is under way is not made twice.</summary>
    public bool Equals(AppendHistory? other) => other is not null && Epoch == other.Epoch && Entries.AsSpan().SequenceEqual(other.Entries.AsSpan());

    /// <inheritdoc/>
    public override int GetHashCode() => Epoch.GetHashCode();

    internal override CommandTag Tag => CommandTag.AppendHistory;

    internal override void Write(WireWriter w)
    {
        w.Epoch(Epoch);
        w.List(Entries, static (w, row) => w.UInt32(row.Timeline.Value).UInt64(row.SwitchLsn.Value).Text(row.Reason).Int64(row.UnixMs).Node(row.NewLeader));
    }

    internal static AppendHistory Read(ref WireReader r) =>
        new(r.Epoch(), r.List(28, static (ref r) => new HistoryEntry(new(r.UInt32()), new(r.UInt64()), r.Text(), r.Int64(), r.Node())));
}

/// <summary>Record the topology of failsafe mode.</summary>
/// <param name="Epoch">The leadership.</param>
/// <param name="ExpectedVersion">Version seen: of all changes that name one version at most one is ever accepted, so the holder knows which may be in
/// force.</param>
/// <param name="Topology">Member names and API URLs; empty turns failsafe mode off.</param>
public sealed record SetFailsafeTopology(Epoch Epoch, long ExpectedVersion, ImmutableSortedDictionary<NodeName, string> Topology) : Command
{
    /// <summary>Equal when the members are: an equal proposal that is under way is not made twice.</summary>
    public bool Equals(SetFailsafeTopology? other) =>
        other is not null && Epoch == other.Epoch && ExpectedVersion == other.ExpectedVersion && Topology.SequenceEqual(other.Topology);

    /// <inheritdoc/>
    public override int GetHashCode() => Epoch.GetHashCode();

    internal override CommandTag Tag => CommandTag.SetFailsafeTopology;

    internal override void Write(WireWriter w)
    {
        w.Epoch(Epoch).Int64(ExpectedVersion);
        w.List(Topology, static (w, member) => w.Node(member.Key).Text(member.Value));
    }

    internal static SetFailsafeTopology Read(ref WireReader r) => new(r.Epoch(), r.Int64(),
        ImmutableSortedDictionary<NodeName, string>.Empty.SetItems(r.List(8, static (ref r) => KeyValuePair.Create(r.Node(), r.Text()))));
}
