using Patroni.Raft.StateMachine.Codecs;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Commands;

/// <summary>Claim (or, with <paramref name="ClaimIndex"/>, keep) the right to create the PostgreSQL cluster.</summary>
/// <param name="Node">Who claims.</param>
/// <param name="ClaimIndex">0 for a new claim; the claim's index to renew it.</param>
/// <param name="HasData">Whether the claimant has a data directory to adopt.</param>
/// <param name="ExpectedPeers">How many voters the initial group has; all must be registered, and all data members reported.</param>
/// <param name="TtlMs">Milliseconds after which an unrenewed claim may be expired.</param>
public sealed record ClaimInitialization(NodeName Node, long ClaimIndex, bool HasData, int ExpectedPeers, long TtlMs) : Command
{
    internal override CommandTag Tag => CommandTag.ClaimInitialization;

    internal override void Write(WireWriter w) => w.Node(Node).Int64(ClaimIndex).Bool(HasData).Int32(ExpectedPeers).Int64(TtlMs);

    internal static ClaimInitialization Read(ref WireReader r) => new(r.Node(), r.Int64(), r.Bool(), r.Int32(), r.Int64());
}

/// <summary>Give the claim back: the bootstrap failed.</summary>
/// <param name="ClaimIndex">The claim.</param>
/// <param name="Reason">Why.</param>
public sealed record AbandonInitialization(long ClaimIndex, string Reason) : Command
{
    internal override CommandTag Tag => CommandTag.AbandonInitialization;

    internal override void Write(WireWriter w) => w.Int64(ClaimIndex).Text(Reason);

    internal static AbandonInitialization Read(ref WireReader r) => new(r.Int64(), r.Text());
}

/// <summary>Expire a claim that was not renewed for its ttl on the Raft leader's clock.</summary>
/// <param name="ClaimIndex">The claim.</param>
/// <param name="LastRenewalIndex">Its last renewal as observed.</param>
public sealed record ExpireInitialization(long ClaimIndex, long LastRenewalIndex) : Command
{
    internal override CommandTag Tag => CommandTag.ExpireInitialization;

    internal override void Write(WireWriter w) => w.Int64(ClaimIndex).Int64(LastRenewalIndex);

    internal static ExpireInitialization Read(ref WireReader r) => new(r.Int64(), r.Int64());
}

/// <summary>The PostgreSQL cluster exists: record its identity.</summary>
/// <param name="ClaimIndex">The claim this completes.</param>
/// <param name="Node">The claimant.</param>
/// <param name="SystemIdentifier">Database system identifier.</param>
/// <param name="GrantLeadership">Whether the claimant becomes leader at once (it created the cluster or holds a primary's data), or an election opens (all
/// that exists is standbys).</param>
/// <param name="ConfigJson">Initial dynamic configuration.</param>
public sealed record CompleteInitialization(long ClaimIndex, NodeName Node, ulong SystemIdentifier, bool GrantLeadership, string ConfigJson) : Command
{
    internal override CommandTag Tag => CommandTag.CompleteInitialization;

    internal override void Write(WireWriter w) =>
        w.Int64(ClaimIndex).Node(Node).UInt64(SystemIdentifier).Bool(GrantLeadership).Text(ConfigJson);

    internal static CompleteInitialization Read(ref WireReader r) => new(r.Int64(), r.Node(), r.UInt64(), r.Bool(), r.Text());
}

/// <summary>Forget the PostgreSQL cluster (patronictl remove): everything but the voters.</summary>
/// <param name="Reason">Why.</param>
public sealed record WipeCluster(string Reason) : Command
{
    internal override CommandTag Tag => CommandTag.WipeCluster;

    internal override void Write(WireWriter w) => w.Text(Reason);

    internal static WipeCluster Read(ref WireReader r) => new(r.Text());
}
