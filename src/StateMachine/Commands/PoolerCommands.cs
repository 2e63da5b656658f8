using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Codecs;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Commands;

/// <summary>
/// Clients are about to wait in their poolers, because the primary stops for a switchover. From feature level
/// <see cref="FeatureLevels.ClientsHeldLevel"/> on.
/// </summary>
/// <param name="Node">The primary.</param>
/// <param name="RequestIndex">The switchover.</param>
/// <param name="Poolers">The poolers, host:port.</param>
/// <param name="Routes">Where they connect to, host:port.</param>
public sealed record HoldClients(NodeName Node, long RequestIndex, ImmutableArray<string> Poolers, ImmutableArray<string> Routes) : Command
{
    /// <summary>Equal when poolers and routes are: an equal proposal that is under way is not made twice.</summary>
    public bool Equals(HoldClients? other) => other is not null && Node == other.Node && RequestIndex == other.RequestIndex
        && Poolers.AsSpan().SequenceEqual(other.Poolers.AsSpan()) && Routes.AsSpan().SequenceEqual(other.Routes.AsSpan());

    /// <inheritdoc/>
    public override int GetHashCode() => (int)RequestIndex;

    internal override CommandTag Tag => CommandTag.HoldClients;

    internal override void Write(WireWriter w) => w.Node(Node).Int64(RequestIndex).Texts(Poolers).Texts(Routes);

    internal static HoldClients Read(ref WireReader r) => new(r.Node(), r.Int64(), r.Texts(), r.Texts());
}

/// <summary>A pooler lets its clients go on.</summary>
/// <param name="Node">Who told it to.</param>
/// <param name="HoldIndex">The order that made them wait, <see cref="ClientHold.Index"/>.</param>
/// <param name="Pooler">The pooler.</param>
public sealed record ReportResumed(NodeName Node, long HoldIndex, string Pooler) : Command
{
    internal override CommandTag Tag => CommandTag.ReportResumed;

    internal override void Write(WireWriter w) => w.Node(Node).Int64(HoldIndex).Text(Pooler);

    internal static ReportResumed Read(ref WireReader r) => new(r.Node(), r.Int64(), r.Text());
}
