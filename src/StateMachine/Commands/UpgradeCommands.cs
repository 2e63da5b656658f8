using Patroni.Raft.StateMachine.Codecs;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Commands;

/// <summary>Put the new major version into effect. The stopped primary keeps the leadership under a new epoch.</summary>
/// <param name="Epoch">The leadership under which the primary stopped.</param>
/// <param name="Upgrade">The upgrade.</param>
/// <param name="PatchJson">The translation of the dynamic configuration.</param>
public sealed record CommitUpgrade(Epoch Epoch, MajorUpgrade Upgrade, string PatchJson) : Command
{
    internal override CommandTag Tag => CommandTag.CommitUpgrade;

    internal override void Write(WireWriter w) => w.Epoch(Epoch)
        .Int64(Upgrade.Id).Int32(Upgrade.From).Int32(Upgrade.To).UInt64(Upgrade.OldSystem).UInt64(Upgrade.NewSystem)
        .UInt32(Upgrade.Shutdown.Timeline.Value).UInt64(Upgrade.Shutdown.Lsn.Value).UInt64(Upgrade.NewCheckpoint.Value)
        .List(Upgrade.Proven, static (w, member) => w.Node(member.Node).UInt64(member.Incarnation.Value))
        .OptionalNode(Upgrade.Reserve).OptionalText(Upgrade.BinDir).Text(Upgrade.UndoJson).Text(PatchJson);

    internal static CommitUpgrade Read(ref WireReader r) => new(r.Epoch(),
        new(r.Int64(), r.Int32(), r.Int32(), r.UInt64(), r.UInt64(), new(new(r.UInt32()), new(r.UInt64())), new(r.UInt64()),
            r.List(12, static (ref r) => new SyncMember(r.Node(), new(r.UInt64()))), r.OptionalNode(), r.OptionalText(), r.Text()),
        r.Text());
}

/// <summary>Return to the old major version, while the cluster has no leader.</summary>
/// <param name="Id">The upgrade.</param>
public sealed record RollBackUpgrade(long Id) : Command
{
    internal override CommandTag Tag => CommandTag.RollBackUpgrade;

    internal override void Write(WireWriter w) => w.Int64(Id);

    internal static RollBackUpgrade Read(ref WireReader r) => new(r.Int64());
}

/// <summary>Give up the data of the major version that is not in effect.</summary>
/// <param name="Id">The upgrade.</param>
public sealed record FinishUpgrade(long Id) : Command
{
    internal override CommandTag Tag => CommandTag.FinishUpgrade;

    internal override void Write(WireWriter w) => w.Int64(Id);

    internal static FinishUpgrade Read(ref WireReader r) => new(r.Int64());
}
