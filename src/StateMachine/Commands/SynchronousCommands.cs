using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Codecs;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Commands;

/// <summary>Change the synchronous set.</summary>
/// <param name="Epoch">The leadership.</param>
/// <param name="ExpectedVersion">Version seen.</param>
/// <param name="Leader">The primary, or null to turn it off.</param>
/// <param name="Standbys">Synchronous standbys, sorted by name.</param>
/// <param name="Quorum">Quorum number.</param>
public sealed record SetSyncState(Epoch Epoch, long ExpectedVersion, NodeName? Leader, ImmutableArray<SyncMember> Standbys, int Quorum) : Command
{
    /// <summary>Why standbys leave the set, for its history. From feature level <see cref="FeatureLevels.SyncReasonsLevel"/> on.</summary>
    public ImmutableArray<SyncDeparture> Departures { get; init; } = [];

    /// <summary>Equal when the set is: an equal proposal that is under way is not made twice.</summary>
    public bool Equals(SetSyncState? other) => other is not null && Epoch == other.Epoch && ExpectedVersion == other.ExpectedVersion && Leader == other.Leader
        && Quorum == other.Quorum && Standbys.AsSpan().SequenceEqual(other.Standbys.AsSpan());

    /// <inheritdoc/>
    public override int GetHashCode() => ((int)ExpectedVersion * 31) + Standbys.Length;

    internal override CommandTag Tag => Departures.IsEmpty ? CommandTag.SetSyncState : CommandTag.SetSyncStateWithReasons;

    internal override void Write(WireWriter w)
    {
        w.Epoch(Epoch).Int64(ExpectedVersion).OptionalNode(Leader);
        w.List(Standbys, static (w, member) => w.Node(member.Node).UInt64(member.Incarnation.Value));
        w.Int32(Quorum);
        if (!Departures.IsEmpty) w.List(Departures, static (w, departure) => w.Node(departure.Node).Byte((byte)departure.Reason));
    }

    internal static SetSyncState Read(ref WireReader r) =>
        new(r.Epoch(), r.Int64(), r.OptionalNode(), r.List(12, static (ref r) => new SyncMember(r.Node(), new(r.UInt64()))), r.Int32());

    internal static SetSyncState ReadWithReasons(ref WireReader r) => Read(ref r) with
    {
        Departures = r.List(5, static (ref r) => new SyncDeparture(r.Node(), r.Enum<SyncReason>())) is { IsEmpty: false } departures
            ? departures
            : throw new UndecodableException("A change of the synchronous set has none of its reasons."),
    };
}

/// <summary>
/// Commits wait because no standby is there and strict mode forbids to go on; or they do so no more. From feature level
/// <see cref="FeatureLevels.SyncReasonsLevel"/> on.
/// </summary>
/// <param name="Epoch">The leadership.</param>
/// <param name="IsBlocked">Whether they wait.</param>
public sealed record ReportBlocked(Epoch Epoch, bool IsBlocked) : Command
{
    /// <summary>
    /// How long they have waited when it is told, in milliseconds: after a change of the primary they do so for a moment. Apply counts with it.
    /// </summary>
    public const long AfterMs = 5_000;

    internal override CommandTag Tag => CommandTag.ReportBlocked;

    internal override void Write(WireWriter w) => w.Epoch(Epoch).Bool(IsBlocked);

    internal static ReportBlocked Read(ref WireReader r) => new(r.Epoch(), r.Bool());
}

/// <summary>
/// A synchronous standby that finds the primary gone has disconnected from it, and does not connect again before this is withdrawn; or it withdraws that.
/// Only agents up to 0.6.0 propose this command. Their logs must replay to the same state.
/// </summary>
/// <param name="Epoch">The leadership.</param>
/// <param name="Node">The standby.</param>
/// <param name="Incarnation">The life of its data directory.</param>
/// <param name="LastSignIndex">The last sign of life of the primary as observed (<see cref="LeaderLease.LastSignIndex"/>).</param>
/// <param name="IsWithdrawn">Whether the primary is there after all.</param>
public sealed record PledgeDetached(Epoch Epoch, NodeName Node, Incarnation Incarnation, long LastSignIndex, bool IsWithdrawn) : Command
{
    internal override CommandTag Tag => CommandTag.PledgeDetached;

    internal override void Write(WireWriter w) =>
        w.Epoch(Epoch).Node(Node).UInt64(Incarnation.Value).Int64(LastSignIndex).Bool(IsWithdrawn);

    internal static PledgeDetached Read(ref WireReader r) => new(r.Epoch(), r.Node(), new(r.UInt64()), r.Int64(), r.Bool());
}
