using Patroni.Raft.StateMachine.Codecs;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Commands;

/// <summary>Merge into the dynamic configuration (RFC 7396; null removes).</summary>
/// <param name="PatchJson">The patch.</param>
/// <param name="ExpectedVersion">Version seen, or 0 for any.</param>
public sealed record PatchConfig(string PatchJson, long ExpectedVersion) : Command
{
    internal override CommandTag Tag => CommandTag.PatchConfig;

    internal override void Write(WireWriter w) => w.Text(PatchJson).Int64(ExpectedVersion);

    internal static PatchConfig Read(ref WireReader r) => new(r.Text(), r.Int64());
}

/// <summary>Replace the dynamic configuration.</summary>
/// <param name="ConfigJson">The new configuration.</param>
/// <param name="ExpectedVersion">Version seen, or 0 for any.</param>
public sealed record ReplaceConfig(string ConfigJson, long ExpectedVersion) : Command
{
    internal override CommandTag Tag => CommandTag.ReplaceConfig;

    internal override void Write(WireWriter w) => w.Text(ConfigJson).Int64(ExpectedVersion);

    internal static ReplaceConfig Read(ref WireReader r) => new(r.Text(), r.Int64());
}

/// <summary>Request a switchover or failover.</summary>
/// <param name="Kind">Which of the two.</param>
/// <param name="Leader">The leader it is meant for, or null.</param>
/// <param name="Candidate">The node to promote, or null.</param>
/// <param name="ScheduledAtUnixMs">When, in Unix milliseconds; null for at once.</param>
/// <param name="ScheduledAtText">The time as written; null for at once.</param>
public sealed record RequestHandover(
    HandoverKind Kind, NodeName? Leader, NodeName? Candidate, long? ScheduledAtUnixMs, string? ScheduledAtText) : Command
{
    /// <summary>
    /// Whether a failover may go to a node that misses acknowledged commits (not in the synchronous set). From feature level
    /// <see cref="FeatureLevels.SynchronousLevel"/> on.
    /// </summary>
    public bool AcceptsDataLoss { get; init; }

    internal override CommandTag Tag => AcceptsDataLoss ? CommandTag.RequestLossyFailover : CommandTag.RequestFailover;

    internal override void Write(WireWriter w)
    {
        w.Byte((byte)Kind).OptionalNode(Leader).OptionalNode(Candidate).OptionalInt64(ScheduledAtUnixMs);
        w.OptionalText(ScheduledAtText);
    }

    internal static RequestHandover Read(ref WireReader r) =>
        new(r.Enum<HandoverKind>(), r.OptionalNode(), r.OptionalNode(), r.OptionalInt64(), r.OptionalText());
}

/// <summary>Drop a requested switchover or failover.</summary>
/// <param name="RequestIndex">The request, or 0 for whichever is pending.</param>
/// <param name="Reason">Why.</param>
public sealed record ClearHandover(long RequestIndex, string Reason) : Command
{
    internal override CommandTag Tag => CommandTag.ClearFailover;

    internal override void Write(WireWriter w) => w.Int64(RequestIndex).Text(Reason);

    internal static ClearHandover Read(ref WireReader r) => new(r.Int64(), r.Text());
}

/// <summary>Schedule a restart of a member's PostgreSQL.</summary>
/// <param name="Node">The member.</param>
/// <param name="AtUnixMs">When, in Unix milliseconds.</param>
/// <param name="AtText">The time as written.</param>
/// <param name="Conditions">What must hold then.</param>
/// <param name="TimeoutMs">How long PostgreSQL may take to start, in milliseconds; null for the configured time.</param>
/// <param name="PostmasterStartUnixUs">Start of the postmaster that is to be restarted, in Unix microseconds; 0 when it is not known.</param>
public sealed record ScheduleRestart(
    NodeName Node, long AtUnixMs, string AtText, RestartConditions Conditions, long? TimeoutMs, long PostmasterStartUnixUs) : Command
{
    internal override CommandTag Tag => CommandTag.ScheduleRestart;

    internal override void Write(WireWriter w)
    {
        w.Node(Node).Int64(AtUnixMs).Text(AtText).Bool(Conditions.Role is not null);
        if (Conditions.Role is { } role) w.Byte((byte)role);
        w.OptionalText(Conditions.PostgresVersion).Bool(Conditions.PendingOnly).OptionalInt64(TimeoutMs);
        w.Int64(PostmasterStartUnixUs);
    }

    internal static ScheduleRestart Read(ref WireReader r) =>
        new(r.Node(), r.Int64(), r.Text(), new(r.Bool() ? r.Enum<PostgresRole>() : null, r.OptionalText(), r.Bool()), r.OptionalInt64(), r.Int64());
}

/// <summary>Drop a member's scheduled restart.</summary>
/// <param name="Node">The member.</param>
/// <param name="RequestIndex">The request, or 0 for whichever is scheduled.</param>
/// <param name="Reason">Why.</param>
public sealed record ClearRestart(NodeName Node, long RequestIndex, string Reason) : Command
{
    internal override CommandTag Tag => CommandTag.ClearRestart;

    internal override void Write(WireWriter w) => w.Node(Node).Int64(RequestIndex).Text(Reason);

    internal static ClearRestart Read(ref WireReader r) => new(r.Node(), r.Int64(), r.Text());
}

/// <summary>
/// Take a node into maintenance, or fence it; given anew the later order counts. Who ordered it and why comes with the envelope. From feature level
/// <see cref="FeatureLevels.ModesLevel"/> on.
/// </summary>
/// <param name="Node">The node.</param>
/// <param name="Mode">Which of the two.</param>
/// <param name="UntilUnixMs">When it ends by itself, in Unix milliseconds; null for never.</param>
public sealed record SetNodeMode(NodeName Node, NodeMode Mode, long? UntilUnixMs) : Command
{
    internal override CommandTag Tag => CommandTag.SetNodeMode;

    internal override void Write(WireWriter w) => w.Node(Node).Byte((byte)Mode).OptionalInt64(UntilUnixMs);

    internal static SetNodeMode Read(ref WireReader r) => new(r.Node(), r.Enum<NodeMode>(), r.OptionalInt64());
}

/// <summary>End maintenance or a fence of a node.</summary>
/// <param name="Node">The node.</param>
/// <param name="Mode">Which of the two.</param>
/// <param name="RequestIndex">The order, or 0 for whichever is in force.</param>
/// <param name="IsExpiry">Whether its time is over, by the wall clock of the Raft leader that proposes it; else an operator takes it back.</param>
public sealed record EndNodeMode(NodeName Node, NodeMode Mode, long RequestIndex, bool IsExpiry) : Command
{
    internal override CommandTag Tag => CommandTag.EndNodeMode;

    internal override void Write(WireWriter w) => w.Node(Node).Byte((byte)Mode).Int64(RequestIndex).Bool(IsExpiry);

    internal static EndNodeMode Read(ref WireReader r) => new(r.Node(), r.Enum<NodeMode>(), r.Int64(), r.Bool());
}

/// <summary>
/// Record an operator's request that leaves no trace in the log by itself, as a restart does. Nothing depends on it. From feature level
/// <see cref="FeatureLevels.AuditLevel"/> on.
/// </summary>
/// <param name="Node">The node that was asked.</param>
/// <param name="Request">Method and path, without the query.</param>
/// <param name="Status">HTTP status of the answer.</param>
public sealed record NoteRequest(NodeName Node, string Request, int Status) : Command
{
    internal override CommandTag Tag => CommandTag.NoteRequest;

    internal override void Write(WireWriter w) => w.Node(Node).Text(Request).Int32(Status);

    internal static NoteRequest Read(ref WireReader r) => new(r.Node(), r.Text(), r.Int32());
}
